import { hasRestoreMark, restoreIdOf } from "../marks/marks.ts";
import type { TopicSettings } from "./cluster-reads.ts";
import type { Manifest, TopicCopy } from "./format/manifest.ts";

/** What a restore leaves in a cluster, by which later restores and backups recognize its work. */

/** The same in every restore of this copy. */
export function producerIdOf({ id }: Manifest, { number }: TopicCopy): number {
  return restoreIdOf(`${id} ${number}`);
}

export function refillMarkOf({ id }: Manifest, topic: string): number {
  return restoreIdOf(`${id} refill ${topic}`);
}

/**
 * Whether a restore of this copy has begun and not finished. The mark is a `retention.bytes` of petabytes, which comes
 * and goes in one step with the other temporary configs. It also says whether the restore created the topic.
 */
export function markOf(
  { producerId }: { readonly producerId: number },
  { overrides }: Pick<TopicSettings, "overrides">,
): "created" | "existing" | undefined {
  return (["created", "existing"] as const)[Number(overrides["retention.bytes"]) - producerId];
}

/** Whether every run that copied the topic found a restore still filling it. */
export function isFragment(manifest: Manifest, { name, configs }: TopicCopy): boolean {
  if (!hasRestoreMark(configs)) return false;
  return markOf({ producerId: refillMarkOf(manifest, name) }, { overrides: configs }) === undefined;
}

/** The copies from which an unfinished restore or refill is filling one of these topics. */
export function copiesBeingRestored(
  manifest: Manifest,
  topics: Iterable<Pick<TopicSettings, "overrides">>,
): TopicCopy[] {
  const marked = [...topics].filter(({ overrides }) => hasRestoreMark(overrides));
  if (marked.length === 0) return [];
  const hasMarked = (producerId: number): boolean =>
    marked.some((topic) => markOf({ producerId }, topic) !== undefined);
  return manifest.topics.filter((copy) =>
    [producerIdOf(manifest, copy), refillMarkOf(manifest, copy.name)].some(hasMarked),
  );
}

/** Each fragment that is its topic's newest copy, and the copy that a restore takes instead, if there is one. */
export function newestFragments(manifest: Manifest): { fragment: TopicCopy; substitute: TopicCopy | undefined }[] {
  const fragments = new Map<string, TopicCopy>();
  const substitutes = new Map<string, TopicCopy | undefined>();
  for (const copy of manifest.topics) {
    if (isFragment(manifest, copy)) fragments.set(copy.name, copy);
    else {
      fragments.delete(copy.name);
      substitutes.set(copy.name, copy.prunedMs === undefined ? copy : undefined);
    }
  }
  return Array.from(fragments, ([name, fragment]) => ({ fragment, substitute: substitutes.get(name) }));
}

/** The copies of topics that are still half restored. They make a backup incomplete. */
export function currentFragments(manifest: Manifest): TopicCopy[] {
  return manifest.topics.filter((copy) => copy.retiredMs === undefined && isFragment(manifest, copy));
}
