import { copyRestoreId, hasRestoreMark, topicRefillId, unfinishedBy } from "../../kafka/marks/marks.ts";
import type { TopicSettings } from "./cluster-reads.ts";
import type { Manifest, TopicCopy } from "./format/manifest.ts";

/** How a backup recognizes the topics and copies that a restore has not finished. */

/** Whether every run that copied the topic found a restore still filling it. */
export function isFragment(manifest: Manifest, { name, configs }: TopicCopy): boolean {
  if (!hasRestoreMark(configs)) return false;
  return unfinishedBy(topicRefillId(manifest, name), configs) === undefined;
}

/** The copies from which an unfinished restore or refill is filling one of these topics. */
export function copiesBeingRestored(
  manifest: Manifest,
  topics: Iterable<Pick<TopicSettings, "overrides">>,
): TopicCopy[] {
  const marked = [...topics].filter(({ overrides }) => hasRestoreMark(overrides));
  if (marked.length === 0) return [];
  const hasMarked = (restoreId: number): boolean =>
    marked.some((topic) => unfinishedBy(restoreId, topic.overrides) !== undefined);
  return manifest.topics.filter((copy) =>
    [copyRestoreId(manifest, copy), topicRefillId(manifest, copy.name)].some(hasMarked),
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
