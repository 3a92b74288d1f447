import { partitionName } from "../../../admin/partitions.ts";
import { deletedEndOf, type DeletedTopic } from "../../../kafka/loss/deleted-topic.ts";
import { highestEnd, NO_LOSSES, witnessesOf, type Witness } from "../../../kafka/loss/loss.ts";
import {
  estimateMargin,
  marginText,
  UNBOUNDED_MARGIN,
  type Margin,
  type Rate,
} from "../../../kafka/loss/resume-offset.ts";
import type { TopicLosses } from "../../../kafka/znodes/loss-orders.ts";
import { minOf } from "../../../lib/collections/lists.ts";
import { lineIf, someOf } from "../../../lib/text/wording.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import { positionsOf, type SelectedTopic } from "../select/selection.ts";
import { layoutOf } from "./layout.ts";

/** Decides, without I/O, how far a restored topic's partitions had come. docs/internals/losses.md has the rules. */

/** The topic that a restore closes, saves and deletes. */
export interface ReplacedTopic {
  readonly topicId: string;
  /** By partition. */
  readonly ends: readonly number[];
  /** It began at 0 again, so its records move behind the old end. */
  readonly isRecreated: boolean;
}

/** What is known about the topics of one name. */
export interface Evidence {
  /** The copy that is restored, as the backup's last run has left it. */
  readonly copy: TopicCopy;
  /** All copies of the name. */
  readonly copies: readonly TopicCopy[];
  /** Whether this is the backup's own cluster. */
  readonly isSource: boolean;
  readonly losses: TopicLosses | undefined;
  readonly presentId: string | undefined;
  readonly replaced: ReplacedTopic | undefined;
  /** For each earlier restore, where it has let the partitions go on. */
  readonly notes: readonly (readonly number[])[];
}

/** Without `isKnown`, the time is that of the last run that reached the partition's end. */
export interface FoundEnd extends Witness {
  readonly isKnown: boolean;
}

export function findOldEnds(evidence: Evidence, partitions: number): FoundEnd[] {
  const { copy, copies, losses, presentId, replaced, notes } = evidence;
  const lineage = lineageOf(evidence);
  const groupEnds = groupEndsOf(copies);
  const records = presentId === replaced?.topicId ? losses?.records : undefined;
  return Array.from({ length: partitions }, (_, partition): FoundEnd => {
    const { next = 0, complete = true, completedMs } = copy.partitions[partition] ?? {};
    const reported = lineage?.map((topic) => deletedEndOf(topic, partition));
    // A topic that ends before its copy has lost records without a gap.
    const isKnown = reported?.every((end) => end.isKnown) === true && highestEnd(reported) >= next;
    if (isKnown) return { end: highestEnd(reported), isKnown };
    const ends = [
      ...copies.map((other) => other.partitions[partition]?.next),
      ...notes.map((offsets) => offsets[partition]),
      groupEnds.get(partition),
      replaced?.ends[partition],
    ];
    const witnesses = [
      ...ends.map((end = 0) => ({ end })),
      ...(losses?.deleted ?? []).map((topic) => deletedEndOf(topic, partition)),
      ...witnessesOf(records?.get(partition) ?? NO_LOSSES),
    ];
    // The times of later topics say nothing about how far the copied one has come.
    return { end: highestEnd(witnesses), timeMs: complete ? copy.seenMs : completedMs, isKnown };
  });
}

/** The copied topic, and the later ones whose offsets count. Undefined unless this cluster can account for all of them. */
function lineageOf({ copy, isSource, losses, presentId, replaced }: Evidence): DeletedTopic[] | undefined {
  if (!isSource) return undefined;
  const topics = (losses?.deleted ?? []).filter(({ topicId }) => topicId !== replaced?.topicId);
  // A restore fills a topic without replacing it only if that is empty.
  const present = replaced ?? (presentId === undefined ? undefined : { topicId: presentId, ends: [] });
  if (present !== undefined && replaced?.isRecreated !== true) {
    const ends = present.ends.map((end) => ({ end, isKnown: true }));
    topics.push({ topicId: present.topicId, partitions: ends.length, ends });
  }
  const first = topics.findIndex(({ topicId }) => topicId === copy.topicId);
  return first < 0 ? undefined : topics.slice(first);
}

function groupEndsOf(copies: readonly TopicCopy[]): Map<number, number> {
  const ends = new Map<number, number>();
  for (const { partition, offset, newer = 0 } of copies.flatMap((copy) => positionsOf(copy)))
    ends.set(partition, Math.max(ends.get(partition) ?? 0, offset, newer));
  return ends;
}

/** One margin serves a run, so it covers the partition that was witnessed least recently. */
export function marginFor(unknown: readonly FoundEnd[], rates: readonly Rate[], nowMs: number): Margin {
  const times = unknown.flatMap(({ timeMs }) => timeMs ?? []);
  if (times.length < unknown.length) return UNBOUNDED_MARGIN;
  return estimateMargin([{ end: 0, timeMs: minOf(times) }], rates, nowMs);
}

/** For a plan. It is empty if these topics skip nothing. */
export function describeGaps(topics: readonly SelectedTopic[]): string[] {
  const exact = topics.flatMap((topic) =>
    layoutOf(topic).flatMap(({ end, to }, partition) => {
      const isExact = end < to && topic.oldEnds?.[partition]?.margin === 0;
      return isExact ? `${partitionName({ topic: topic.name, partition })} at offset ${to}` : [];
    }),
  );
  return [
    ...lineIf(
      exact.length > 0,
      `These partitions go on at their old ends, and skip the offsets of the records that are not restored: ${someOf(exact)}.`,
    ),
    ...describeMargin(topics),
  ];
}

export function describeMargin(topics: readonly SelectedTopic[]): string[] {
  const names = topics.filter(hasMargin).map(({ name }) => name);
  const margin = topics.find(hasMargin)?.margin;
  if (margin === undefined) return [];
  return [
    `It is unknown where ${someOf(names)} ended, so each partition skips a margin beyond its highest known offset. ` +
      `${marginText(margin)} A restore assumes that its source takes no more writes.`,
  ];
}

export function hasMargin({ oldEnds = [] }: SelectedTopic): boolean {
  return oldEnds.some(({ margin }) => margin > 0);
}
