import type { Disk } from "../../../host/disk.ts";
import { ignoreCodes } from "../../../lib/error.ts";
import { VERSIONS } from "../format/manifest.ts";
import type { Store } from "../save/store.ts";

/** Drops the versions of the metadata that were replaced more than `keepMs` ago. */
export async function pruneVersions(disk: Disk, store: Store, keepMs: number): Promise<void> {
  const { root, manifest } = store;
  const { versions, startedMs } = manifest;
  const oldestMs = versions.findLast((sinceMs) => sinceMs < startedMs - keepMs);
  if (oldestMs === undefined) return;
  if (oldestMs !== versions[0]) {
    manifest.versions = versions.filter((sinceMs) => sinceMs >= oldestMs);
    manifest.prunedVersionsMs = oldestMs;
    await store.checkpoint();
  }
  const directory = `${root}/${VERSIONS}`;
  for (const { name } of (await disk.readDirectory(directory).catch(ignoreCodes("ENOENT"))) ?? [])
    if (Number.parseInt(name, 10) < oldestMs) await disk.remove(`${directory}/${name}`);
}
