import { saysProtected } from "../../../kafka/config/protection.ts";
import { wasRestored } from "../../../kafka/loss/earlier-epochs.ts";
import { NO_LOSSES } from "../../../kafka/loss/loss.ts";
import { PROTECTED_CONFIG } from "../../../kafka/protocol/extensions.ts";
import { maxOf } from "../../../lib/collections/lists.ts";
import { SCHEMAS_TOPIC } from "../../../schemas/topic.ts";
import { storedRecordsOf } from "../../backup/copies.ts";
import type { Manifest, PartitionCopy, TopicCopy } from "../../backup/format/manifest.ts";
import { effectiveConfigs, hasCompaction, hasDeletion, type Configs } from "../../backup/topic-configs.ts";
import { isFragment } from "../../backup/unfinished-restores.ts";
import { mayDeleteMore } from "../../rules/defaults.ts";
import type { LiveTopic } from "./survey.ts";
import { SelectedRecords } from "../select/selected-records.ts";
import type { SelectedTopic } from "../select/selection.ts";
import type { Replacement } from "../survey/reservations.ts";

/** Decides, without I/O, what takes the place of a topic that exists. */

/** The topic that is replaced, as a survey has found it, or as it was saved. */
export interface PresentTopic extends Pick<
  TopicCopy,
  "name" | "topicId" | "replicationFactor" | "configs" | "inherited" | "groups" | "zookeeperGroups"
> {
  readonly partitions: readonly Pick<PartitionCopy, "sourceStart" | "next">[];
}

const LIMITS = ["retention.ms", "retention.bytes"];
const EMPTY_PARTITION: PartitionCopy = { next: 0, complete: true, files: [], sourceStart: 0 };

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

/** A registry that began anew has given out the restored schemas' ids again, so its records must not follow theirs. */
export function hasConflictingIds({ kind, topic }: Replacement): boolean {
  return kind === "recreated" && topic === SCHEMAS_TOPIC;
}

export function isStricter(configs: Configs, earlier: Configs): boolean {
  if (!hasDeletion(configs)) return false;
  return !hasDeletion(earlier) || LIMITS.some((key) => mayDeleteMore(key, configs[key] ?? "-1", earlier[key] ?? "-1"));
}

/** Whether retention under the `usual` configs may have deleted a record of that age, from a partition that has that size now. */
export function explainsDeletion(
  usual: Configs,
  { ageMs, bytes }: { readonly ageMs: number; readonly bytes: number },
): boolean {
  if (!hasDeletion(usual)) return false;
  const [retentionMs = -1, retentionBytes = -1] = LIMITS.map((key) => Number(usual[key] ?? -1));
  if (retentionMs >= 0 && ageMs > retentionMs) return true;
  // Retention by size never leaves less than its limit, but compaction may.
  return retentionBytes >= 0 && (bytes >= retentionBytes || (bytes > 0 && hasCompaction(usual)));
}

/** An emptied topic gets the configs from before the mistake, but keeps its partitions, and any limit that has been raised since. */
export function refilledCopy(before: TopicCopy, present: PresentTopic): TopicCopy {
  const usual = effectiveConfigs(before);
  const raised = Object.entries(present.configs).filter(
    ([key, value]) => LIMITS.includes(key) && mayDeleteMore(key, usual[key] ?? "-1", value),
  );
  const partitions = present.partitions.map((_, index) => before.partitions[index] ?? EMPTY_PARTITION);
  return { ...before, configs: { ...before.configs, ...Object.fromEntries(raised) }, partitions };
}

/**
 * A topic keeps its protection and its replicas, also if the backup is older than those. If it keeps records that the backup
 * lacks, it also keeps the partitions that have been added since.
 */
export function withPresentParts(replacement: Replacement, topic: SelectedTopic, present: PresentTopic): SelectedTopic {
  const { copy, partitions } = topic;
  const added = lacksRecordsUntil(replacement, copy) ? present.partitions.slice(copy.partitions.length) : [];
  const protection = saysProtected(present.configs[PROTECTED_CONFIG]) && { [PROTECTED_CONFIG]: "true" };
  return {
    ...topic,
    partitions: [...partitions, ...added.map(() => new SelectedRecords([]))],
    copy: {
      ...copy,
      configs: { ...copy.configs, ...protection },
      replicationFactor: Math.max(copy.replicationFactor, present.replicationFactor),
      partitions: [...copy.partitions, ...added.map(() => EMPTY_PARTITION)],
    },
  };
}

interface Position {
  readonly group: string;
  readonly partition: number;
  readonly offset: number;
}

/** The restored copy with the offsets that the groups get. None of them skips a record that it may not have read. */
export function withMergedGroups(replacement: Replacement, copy: TopicCopy, present: PresentTopic): TopicCopy {
  const merge = <T extends Position>(stored: readonly T[] = [], found: readonly T[] = []): T[] =>
    mergePositions(replacement, { copy, present }, stored, found);
  const zookeeperGroups = merge(copy.zookeeperGroups, present.zookeeperGroups);
  // A name may have passed to a group of the other type.
  const types = new Map(present.groups.map(({ group, share }) => [group, share]));
  const stored = copy.groups.filter(({ group, share }) => !types.has(group) || types.get(group) === share);
  const groups = merge(stored, present.groups).map((one) => ({ ...one, newer: undefined }));
  return { ...copy, groups, zookeeperGroups: zookeeperGroups.length === 0 ? undefined : zookeeperGroups };
}

function mergePositions<T extends Position>(
  { kind, continuesCopy }: Replacement,
  { copy, present }: { readonly copy: TopicCopy; readonly present: PresentTopic },
  stored: readonly T[],
  found: readonly T[],
): T[] {
  const keyOf = ({ group, partition }: Position): string => `${partition} ${group}`;
  const known = new Map(stored.map((one) => [keyOf(one), one]));
  const atStart = (one: T, partition: number): T => {
    const offset = copy.partitions[partition]?.sourceStart ?? 0;
    return { ...one, partition, offset, ...("metadata" in one && { metadata: "" }) };
  };
  if (!continuesCopy) {
    // The present offsets mean other records. A recreated topic's newer records may go to any partition.
    const all = kind === "recreated" ? [...stored, ...found] : found;
    for (const one of new Map(all.map((position) => [position.group, position])).values())
      for (const partition of copy.partitions.keys())
        if (!known.has(keyOf({ ...one, partition }))) known.set(keyOf({ ...one, partition }), atStart(one, partition));
    return [...known.values()];
  }
  const merged = new Map(kind === "rewound" ? known : []);
  for (const one of found.filter(({ partition }) => partition < copy.partitions.length)) {
    const earlier = known.get(keyOf(one)) ?? atStart(one, one.partition);
    const presentStart = present.partitions[one.partition]?.sourceStart ?? 0;
    // A group that had already passed the deleted records has missed none of them.
    const restoredStart = copy.partitions[one.partition]?.sourceStart ?? 0;
    const hasMissedNothing = kind === "emptied" && Math.max(earlier.offset, restoredStart) >= presentStart;
    merged.set(keyOf(one), hasMissedNothing || one.offset < earlier.offset ? one : earlier);
  }
  return [...merged.values()];
}

/** Clients remember the replaced topic's leader epochs too, and ignore a leader with a lower one. */
export function withEpochsOf(saved: TopicCopy, copy: TopicCopy): TopicCopy {
  const partitions = copy.partitions.map((partition, index) => {
    const epochs = [partition, saved.partitions[index]].map((one) => one?.compared?.leaderEpoch ?? 0);
    return { ...partition, compared: { leaderEpoch: maxOf(epochs), atMs: 0 } };
  });
  return { ...copy, partitions };
}

/** Whether the backup lacks records that the topic had at the time to which it returns. */
export function lacksRecordsUntil(replacement: Replacement, copy: TopicCopy): boolean {
  const { kind, continuesCopy, timeMs, hasTransactions, wholeTransactions } = replacement;
  if (kind !== "rewound" || !continuesCopy || timeMs === undefined) return false;
  return copy.seenMs <= timeMs && !(wholeTransactions && hasTransactions);
}
