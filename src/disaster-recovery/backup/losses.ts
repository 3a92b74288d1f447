import { isRepartitionTopic } from "../../kafka/protocol/streams-topics.ts";
import { GAP_SHOWN_DAYS } from "../../kafka/znodes/backup.ts";
import { assertNever } from "../../lib/assert.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { counted, lineIf, someOf } from "../../lib/text/wording.ts";
import type { Manifest, OffsetSpan, PartitionCopy, TopicCopy } from "./format/manifest.ts";
import { decodeHolds, missingValuesOf, type Hold } from "./prune/holds.ts";
import { hasReliableConfigs } from "./prune/plan.ts";
import { mayHaveDeletedKeys } from "./prune/snapshot-rules.ts";

/** What a manifest records about possible loss, in the words that a backup, a check and a restore share. */

export function possibleLosses({ reports }: Manifest, copies: readonly TopicCopy[]): string[] {
  const gaps = copies.flatMap(({ name, partitions }) =>
    partitions.flatMap(({ missed }, index) => (missed === undefined ? [] : missedLine(name, index, missed))),
  );
  const missing = copies.flatMap((copy) => missingValuesOf(copy).map((hold) => holdLine(copy, hold)));
  return [
    ...new Set([...reports.flatMap(({ warnings }) => warnings), ...gaps, ...tombstonesLines(copies), ...missing]),
  ];
}

/** The topics of which runs have lately missed records. Kafka Streams deletes those of a repartition topic once it has read them. */
export function topicsWithGaps({ topics, startedMs }: Manifest): string[] {
  const isRecent = ({ missedMs = -Infinity }: PartitionCopy): boolean =>
    startedMs - missedMs < GAP_SHOWN_DAYS * 86_400_000;
  const current = topics.filter(({ name, retiredMs }) => retiredMs === undefined && !isRepartitionTopic(name));
  return current.filter(({ partitions }) => partitions.some(isRecent)).map(({ name }) => name);
}

/** Ends the report of these topics' gaps so far. Returns the names of those that had any. */
export function acceptGaps(manifest: Manifest, names: readonly string[]): string[] {
  const accepted = topicsWithGaps(manifest).filter((name) => names.includes(name));
  for (const { name, partitions } of manifest.topics)
    if (accepted.includes(name)) for (const partition of partitions) partition.missedMs = undefined;
  return accepted;
}

interface HeldCopy {
  readonly copy: TopicCopy;
  readonly holds: readonly Hold[];
}

/** The holds to report, of these topics or of all. A policy that a recovery has set is not the operator's mistake. */
export function heldCopies(manifest: Manifest, topics: readonly string[] | undefined): HeldCopy[] {
  return [...decodeHolds(manifest)].flatMap(([copy, all]) => {
    const holds = all.filter(({ kind }) => kind !== "changed-policy" || hasReliableConfigs(copy));
    return holds.length === 0 || topics?.includes(copy.name) === false ? [] : { copy, holds };
  });
}

/** What is held, and how to release it. */
export function holdLines({ copy, holds }: HeldCopy, root: string): string[] {
  const advice =
    `To read these records, restore with --topic ${copy.name} --copy ${copy.number} --as NAME --no-skip-deleted. To release their ` +
    `space, run odradek backup ${shellWord(root)} --release --topic ${copy.name}`;
  return [...holds.map((hold) => holdLine(copy, hold)), advice];
}

/** One line for all topics with held records, or none. */
export function heldTopicsLine(manifest: Manifest, root: string): string[] {
  const names = [...new Set(heldCopies(manifest, undefined).map(({ copy }) => copy.name))];
  return lineIf(
    names.length > 0,
    `The directory holds records of ${someOf(names)} that the source may have lost or purged. It may have their only copy, and ` +
      `keeps them until you run odradek backup ${shellWord(root)} --release --topic NAME`,
  );
}

function holdLine({ name, number }: TopicCopy, hold: Hold): string {
  switch (hold.kind) {
    case "truncated-copy":
      return `Copy ${number} of topic ${name} is not pruned, because it may have records that the cluster has lost.`;
    case "changed-policy":
      return (
        `The cleanup.policy of the compacted topic ${name} has changed. ` +
        "That may be a mistake, so the backup keeps what retention deletes."
      );
    case "missing-values": {
      const { offsets, first, last } = hold.span;
      const cause = hold.mayLackTombstones
        ? "Their tombstones may have been missed, so a restore leaves them out, but"
        : "They may have been lost, and";
      return (
        `${name}-${hold.partition}: the source lacked ${counted(offsets, "record")} at offsets ${first} to ${last} ` +
        `that no later record or tombstone replaces. ${cause} the backup keeps them.`
      );
    }
    default:
      return assertNever(hold);
  }
}

export function missedLine(topic: string, partition: number, missed: OffsetSpan): string {
  const { offsets, first, last } = missed;
  return (
    `${topic}-${partition}: ${offsets > last - first ? "" : `${offsets} of the `}offsets ${first} to ${last} were ` +
    "deleted before they were backed up. Back up more often, or raise the topic's retention."
  );
}

export function tombstonesLines(copies: readonly TopicCopy[]): string[] {
  return copies
    .filter(({ partitions }) => partitions.some(mayHaveDeletedKeys))
    .map(
      ({ name }) =>
        `Topic ${name}: more than delete.retention.ms passed between two runs, so tombstones may have been missed. ` +
        "Until a complete run has taken a snapshot, a restore could bring back deleted keys.",
    );
}

export function fragmentLine({ name, number }: TopicCopy): string {
  return (
    `Copy ${number} of topic ${name} was taken during an unfinished restore, so it may lack records and the topic's own ` +
    "configs. Finish that restore or give it up, and then back up again. See docs/reference/backup.md#topic-configs"
  );
}

/** Empty if every group has the newest offsets that a run has read. */
export function deferredOffsetsLine(copies: readonly TopicCopy[], omitsRestoreAdvice = false): string[] {
  const deferred = new Set<string>();
  for (const { groups } of copies) for (const { group, newer } of groups) if (newer !== undefined) deferred.add(group);
  if (deferred.size === 0) return [];
  const advice =
    " After a restore they read records again, unless it has --newest-offsets. A group without earlier offsets starts " +
    "at the beginning.";
  return [
    `The earlier offsets of ${counted(deferred.size, "group")} (${someOf([...deferred].toSorted())}) are kept, because the ` +
      `backup may lack what they have written since.${omitsRestoreAdvice ? "" : advice}`,
  ];
}
