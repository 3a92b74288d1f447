import { must } from "../../lib/assert.ts";
import { forEach } from "../../lib/async/for-each.ts";
import type { PartitionLog } from "../log/log.ts";
import { markOutdated } from "../log/recovery/repair-log.ts";
import { isDoubtedEpoch, ORDERED_GAP_STEP } from "../loss/earlier-epochs.ts";
import { withPendingLoss, type LossRecord, type PendingLoss } from "../loss/loss.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { LossStore } from "./ports.ts";

/** Converts the losses that releases up to 0.12.0 have left unfinished. docs/internals/losses.md has the table. */

const LOGS_AT_ONCE = 100;

interface AssignedLog extends TopicPartition {
  readonly log: PartitionLog;
  readonly leaderEpoch: number;
}

/** Call before the logs get a role. Rejects if ZooKeeper is unavailable. */
export async function convertLossMarks(store: LossStore, logs: readonly AssignedLog[], wallMs: number): Promise<void> {
  const marked = logs.filter(({ log }) => log.sideFiles.earlierLossMarks !== undefined);
  if (marked.length === 0) return;
  const losses = marked.flatMap((at) => {
    const loss = markedLossOf(at, wallMs);
    return loss === undefined ? [] : { ...at, loss };
  });
  await store.change(losses, (record, { loss }) => withPendingLoss(record, loss));
  await forEach(marked, LOGS_AT_ONCE, async ({ log }) => {
    const awaitsConsent = log.sideFiles.earlierLossMarks?.awaitsConsent === true && log.endOffset === 0;
    if (awaitsConsent) {
      await log.guarded(() => log.sideFiles.update({ isBlank: true }));
      await markOutdated(log, { isUnflushed: false });
    }
    await log.guarded(() => log.sideFiles.removeEarlierLossMarks());
  });
}

function markedLossOf({ log, leaderEpoch }: AssignedLog, timeMs: number): PendingLoss | undefined {
  const { awaitsConsent, awaitsGap, gapEnd } = must(log.sideFiles.earlierLossMarks, "the marks");
  const loss = { timeMs, afterEpoch: leaderEpoch, abortsTransactions: true, holes: [] };
  if (gapEnd > log.endOffset) return { ...loss, cause: "repair", knownEnd: gapEnd, margin: 0 };
  // A crash may have left the first of the gap's two markers.
  const isAccepted = awaitsGap && !awaitsConsent && log.endOffset <= 1;
  return isAccepted ? { ...loss, cause: "missing-log", knownEnd: 0, margin: undefined } : undefined;
}

/** Returns the records of the new leaders for which a recovery has ordered a gap that their logs lack. */
export async function convertOrderedGaps<E extends AssignedLog>(
  store: LossStore,
  records: ReadonlyMap<E, LossRecord>,
  timeMs: number,
): Promise<Map<E, LossRecord>> {
  const raised = [...records.keys()].filter((at) => at.leaderEpoch - writtenEpochOf(at.log) >= ORDERED_GAP_STEP);
  if (raised.length === 0) return new Map();
  const gapEnds = await store.readOrderedGaps([...new Set(raised.map(({ topic }) => topic))]);
  const gapEndOf = ({ topic, partition }: E): number => gapEnds.get(topic)?.get(partition) ?? 0;
  const ordered = raised.filter((at) => gapEndOf(at) > Math.max(at.log.endOffset, records.get(at)?.last?.to ?? 0));
  return store.change(ordered, (record, at) => {
    const loss = record.pending ?? {
      cause: "recover",
      timeMs,
      afterEpoch: at.leaderEpoch - 1,
      knownEnd: 0,
      margin: 0,
      abortsTransactions: isDoubtedEpoch(writtenEpochOf(at.log), at.leaderEpoch),
      holes: [],
    };
    return withPendingLoss(record, { ...loss, knownEnd: Math.max(loss.knownEnd, gapEndOf(at)) });
  });
}

/** The last offset may be the first of a gap's two markers. */
function writtenEpochOf({ epochs, endOffset }: PartitionLog): number {
  return epochs.findLast(({ startOffset }) => startOffset < endOffset - 1)?.epoch ?? 0;
}
