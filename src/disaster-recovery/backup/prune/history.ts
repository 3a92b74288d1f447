import { maxOf } from "../../../lib/collections/lists.ts";
import type { Manifest } from "../format/manifest.ts";

/**
 * Takes the files that only a restore to a time before `horizonMs` would need out of the manifest. Returns whether there
 * were any.
 */
export function dropOldHistory(manifest: Manifest, horizonMs: number): boolean {
  const { history = [] } = manifest;
  const neededMs = maxOf(history.map(({ offset }) => offset).filter((ms) => ms <= horizonMs));
  const kept = history.filter(({ offset }) => offset >= neededMs);
  if (kept.length === history.length) return false;
  manifest.history = kept;
  return true;
}
