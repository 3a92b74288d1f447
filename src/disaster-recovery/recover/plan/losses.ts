import {
  highestEnd,
  NO_LOSSES,
  witnessesOf,
  type LossRecord,
  type PendingLoss,
  type Witness,
} from "../../../kafka/loss/loss.ts";
import { estimateMargin, marginText, resumeOffset, type Margin, type Rate } from "../../../kafka/loss/resume-offset.ts";
import { isInternalTopic } from "../../../kafka/protocol/internal-topics.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { decodeLossRecord } from "../../../kafka/znodes/loss.ts";
import { lineIf } from "../../../lib/text/wording.ts";
import { nameOf } from "../elections.ts";
import { HighestOffsets } from "../group-offsets.ts";
import type { Situation } from "../orders.ts";
import { listing } from "./text.ts";

/** Gathers the witnesses of the partitions that may have lost records, and says where they go on. See docs/internals/losses.md. */

/** What is known of one partition. */
export interface Remains extends TopicPartition {
  readonly logs: readonly { readonly offset: number; readonly witnessedMs?: number | undefined }[];
  /** Of its topic. */
  readonly createdMs?: number | undefined;
  /** Its znode `loss`. */
  readonly losses?: string | undefined;
  readonly gapEnd?: number | undefined;
}

export interface Skip extends TopicPartition {
  readonly knownEnd: number;
  readonly margin: Margin;
}

/** Undefined if the partition takes no gap. */
export type SkipOf = (remains: Remains) => Skip | undefined;

export function skipsFor(
  { offsetGap, backup, wallMs }: Pick<Situation, "offsetGap" | "backup" | "wallMs">,
  groupOffsets: readonly (Readonly<Record<string, number>> | undefined)[],
  fastestRate: Rate | undefined,
): SkipOf {
  const copies = new Map(backup?.manifest.topics.map((copy) => [copy.name, copy]));
  const inBackup = new HighestOffsets();
  for (const { name: topic, groups, zookeeperGroups = [] } of copies.values())
    for (const { partition, offset, newer = offset } of [...groups, ...zookeeperGroups])
      inBackup.add({ topic, partition }, newer);
  const witnessesInBackup = ({ topic, partition }: TopicPartition): Witness[] => {
    const copy = copies.get(topic);
    const copied = copy?.partitions[partition];
    if (copy === undefined || copied === undefined) return [];
    return [{ end: copied.next, timeMs: copied.complete ? copy.seenMs : copied.completedMs }];
  };
  const rates = [...(backup?.rates ?? []), ...(fastestRate === undefined ? [] : [fastestRate])];
  return (remains) => {
    const { topic, partition, logs, createdMs, gapEnd = 0 } = remains;
    if (offsetGap === 0 || isInternalTopic(topic)) return undefined;
    const witnesses: Witness[] = [
      { end: 0, timeMs: createdMs },
      { end: gapEnd },
      ...logs.map(({ offset, witnessedMs }) => ({ end: offset, timeMs: witnessedMs })),
      ...witnessesOf(recordOf(remains)),
      ...witnessesInBackup(remains),
      ...[inBackup.found, ...groupOffsets].map((offsets) => ({ end: offsets?.[nameOf(remains)] ?? 0 })),
    ];
    const margin: Margin =
      offsetGap === undefined ? estimateMargin(witnesses, rates, wallMs) : { kind: "chosen", offsets: offsetGap };
    return { topic, partition, knownEnd: highestEnd(witnesses), margin };
  };
}

export function recordOf(at: Pick<Remains, "topic" | "partition" | "losses">): LossRecord {
  return at.losses === undefined ? NO_LOSSES : decodeLossRecord(at, Buffer.from(at.losses));
}

/** Without a skip, the partition goes on at the end of its new leader's log. */
export function consentTo(
  skip: Skip | undefined,
  loss: Pick<PendingLoss, "timeMs" | "afterEpoch" | "abortsTransactions">,
): PendingLoss {
  return { cause: "recover", ...loss, knownEnd: skip?.knownEnd ?? 0, margin: skip?.margin.offsets ?? 0, holes: [] };
}

/** A line for each size of margin, with the assumption for the first partition that has it. */
export function skipSteps(skips: readonly Skip[]): string[] {
  const placeOf = (skip: Skip): string =>
    `${nameOf(skip)} goes on at offset ${resumeOffset([{ end: skip.knownEnd }], skip.margin.offsets)}`;
  const kindOf = ({ margin }: Skip): string => `${margin.kind} ${margin.offsets} ${"isCut" in margin && margin.isCut}`;
  const lines = [...Map.groupBy(skips, kindOf).values()].map((alike) => {
    const places = listing("Skip the offsets that lost records may have had", "partition", alike.map(placeOf));
    return [...places, ...alike.slice(0, 1).map(({ margin }) => marginText(margin))].join(" ");
  });
  return [
    ...lines,
    ...lineIf(
      skips.length > 0,
      "Some applications need care at such a gap: see docs/operate/lost.md#what-applications-need",
    ),
  ];
}
