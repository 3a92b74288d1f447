import { wasRestored } from "../../../kafka/loss/earlier-epochs.ts";
import { NO_LOSSES } from "../../../kafka/loss/loss.ts";
import { storedRecordsOf } from "../../backup/copies.ts";
import type { Manifest, TopicCopy } from "../../backup/format/manifest.ts";
import { hasCompaction, hasDeletion, type Configs } from "../../backup/topic-configs.ts";
import { isFragment } from "../../backup/unfinished-restores.ts";
import { mayDeleteMore } from "../../rules/defaults.ts";
import type { LiveTopic, PresentTopic } from "./survey.ts";

/** Judges, without I/O, what has happened to a topic that exists. */

export const RETENTION_LIMITS = ["retention.ms", "retention.bytes"];

/**
 * The copy of the topic that was deleted before this one was created. Once a backup has copied the present topic too, only
 * its lack of configs suggests that a producer has created it by accident.
 */
export function deletedCopyOf(
  manifest: Manifest,
  present: PresentTopic,
  live: LiveTopic | undefined,
): TopicCopy | undefined {
  const own = live?.copies ?? [];
  const hasChangedId = own.some(({ topicId }) => topicId !== present.topicId);
  if (hasChangedId || (live !== undefined && Object.keys(present.configs).length > 0)) return undefined;
  return manifest.topics.findLast((copy) => {
    const isEarlierTopic = copy.name === present.name && copy.topicId !== present.topicId;
    return isEarlierTopic && storedRecordsOf(copy) > 0 && !isFragment(manifest, copy);
  });
}

/** The copy before this one, if this one looks like a topic that a producer has created in its place. */
export function displacedCopyOf(manifest: Manifest, copy: TopicCopy): TopicCopy | undefined {
  // The topic may be gone, with its record, but a backup knows its leader epoch.
  const isRestored = wasRestored(NO_LOSSES, copy.partitions[0]?.compared?.leaderEpoch ?? 0);
  if (Object.keys(copy.configs).length > 0 || isRestored) return undefined;
  return manifest.topics.slice(0, copy.number - 1).findLast((earlier) => {
    const isOtherTopic = earlier.name === copy.name && earlier.topicId !== copy.topicId;
    if (!isOtherTopic || storedRecordsOf(earlier) === 0 || isFragment(manifest, earlier)) return false;
    const wasSetUp = Object.keys(earlier.configs).length > 0 || earlier.partitions.length > copy.partitions.length;
    return wasSetUp || storedRecordsOf(copy) === 0;
  });
}

export function isStricter(configs: Configs, earlier: Configs): boolean {
  if (!hasDeletion(configs)) return false;
  return (
    !hasDeletion(earlier) ||
    RETENTION_LIMITS.some((key) => mayDeleteMore(key, configs[key] ?? "-1", earlier[key] ?? "-1"))
  );
}

/** Whether retention under the `usual` configs may have deleted a record of that age, from a partition that has that size now. */
export function explainsDeletion(
  usual: Configs,
  { ageMs, bytes }: { readonly ageMs: number; readonly bytes: number },
): boolean {
  if (!hasDeletion(usual)) return false;
  const [retentionMs = -1, retentionBytes = -1] = RETENTION_LIMITS.map((key) => Number(usual[key] ?? -1));
  if (retentionMs >= 0 && ageMs > retentionMs) return true;
  // Retention by size never leaves less than its limit, but compaction may.
  return retentionBytes >= 0 && (bytes >= retentionBytes || (bytes > 0 && hasCompaction(usual)));
}
