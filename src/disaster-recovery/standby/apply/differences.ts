import { partitionName } from "../../../admin/partitions.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";
import { missingValuesOf } from "../../backup/prune/holds.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { summarizeDifference } from "../../../kafka/znodes/standby.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { REMEDY } from "../plan/topics.ts";
import type { Outcome } from "./context.ts";

/** How the records of a topic that goes on following can differ from the source's. A take-over accepts these. */

const SAVE = "Save what only the standby has.";

const LINES = {
  "extra-first-records": (names: string) =>
    `The standby keeps the first records of ${names}, which the source may have lost. ${SAVE}`,
  "extra-values": (names: string) =>
    `The standby keeps records of ${names} that the source lacks, although no later record replaces them. ${SAVE}`,
  "missing-first-records": (names: string) => `The standby has deleted records of ${names} that the source has.`,
};

export function reportDifference(
  outcome: Outcome,
  kind: keyof typeof LINES,
  partitions: readonly TopicPartition[],
): void {
  if (partitions.length === 0) return;
  outcome.differences.push(summarizeDifference(kind, [...new Set(partitions.map(({ topic }) => topic))]));
  // The znode keeps only the first notices.
  outcome.notices.unshift(`${LINES[kind](someOf(partitions.map(partitionName)))} ${REMEDY}`);
}

/** The directory's snapshots find the values that a compacted topic has lost. Missed tombstones are a problem already. */
export function reportExtraValues(outcome: Outcome, copies: readonly TopicCopy[]): void {
  const partitions = copies.flatMap((copy) =>
    missingValuesOf(copy)
      .filter(({ mayLackTombstones }) => !mayLackTombstones)
      .map(({ partition }) => ({ topic: copy.name, partition })),
  );
  reportDifference(outcome, "extra-values", partitions);
}
