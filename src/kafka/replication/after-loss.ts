import type { Logger } from "../../host/log.ts";
import { must } from "../../lib/assert.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { isFollowed } from "../log/append/followed.ts";
import { produceRules } from "../log/log-config.ts";
import type { PartitionLog } from "../log/log.ts";
import { completeLoss, withReturnedLog, type Survivor } from "../loss/complete-loss.ts";
import { doubtedEndOf } from "../loss/earlier-epochs.ts";
import type { LossRecord, Witness } from "../loss/loss.ts";
import { errorName } from "../protocol/error-codes.ts";
import { isInternalTopic } from "../protocol/internal-topics.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import { gapMarker } from "../records/gap-marker.ts";
import { convertOrderedGaps } from "./earlier-losses.ts";
import { openTransactionsOf } from "./open-transactions.ts";
import type { Partition } from "./partition.ts";
import type { LossStore } from "./ports.ts";

/** What a new leader does about its partition's losses. See docs/internals/losses.md. */

const LOGS_AT_ONCE = 100;

export interface ElectedLog extends TopicPartition {
  readonly log: PartitionLog;
  readonly leaderEpoch: number;
}

/** Completes the losses that are pending. A partition that is gone gets no record. Rejects if ZooKeeper is unavailable. */
export async function readRecordsToLead<E extends ElectedLog>(
  store: LossStore,
  elected: readonly E[],
  wallMs: number,
): Promise<Map<E, LossRecord>> {
  const stored = await store.read(elected);
  const records = new Map(elected.map((at, index) => [at, must(stored[index], "record")]));
  for (const [at, record] of await convertOrderedGaps(store, records, wallMs)) records.set(at, record);
  const asFound = (record: LossRecord, { log: { recordsEnd, endOffset }, leaderEpoch }: E): LossRecord =>
    withReturnedLog(record, { recordsEnd, endOffset, leaderEpoch }, Math.floor(wallMs));
  const pending = elected.filter((at) => asFound(must(records.get(at), "record"), at).pending !== undefined);
  if (pending.length === 0) return records;

  const { topics, fastestRate } = await store.readFacts([...new Set(pending.map(({ topic }) => topic))]);
  const survivors = new Map<E, Survivor>();
  await forEach(pending, LOGS_AT_ONCE, async (at) => {
    const { log } = at;
    records.delete(at);
    survivors.set(at, {
      witness: await witnessOf(log),
      recordsEnd: log.recordsEnd,
      epochs: log.epochs.filter(({ startOffset }) => startOffset < log.endOffset).map(({ epoch }) => epoch),
      takesGap: takesGap(log),
      topicCreatedMs: topics.get(log.topic)?.createdMs,
      fastestRate,
    });
  });
  const completed = await store.change(pending, (record, at) =>
    completeLoss(asFound(record, at), must(survivors.get(at), "the surviving log"), wallMs),
  );
  return new Map([...records, ...completed]);
}

/** A follower may have written the last batch late, and its producer's clock may be ahead. Both are rarely wrong at once. */
export async function witnessOf(log: PartitionLog): Promise<Witness> {
  const last = log.segments.findLast(({ sizeBytes }) => sizeBytes > 0);
  const times = last && (await log.guarded(() => Promise.all([last.modifiedMs(), last.largestTimestamp()])));
  return { end: log.endOffset, timeMs: times && Math.floor(Math.min(times[0], Number(times[1]))) };
}

/** A standby's topic must keep its source's offsets, and the old formats have no markers. */
function takesGap({ topic, config }: PartitionLog): boolean {
  return !isInternalTopic(topic) && !isFollowed(config) && !produceRules(config, "coordinator").hasOldFormat;
}

/** Call in the turn in which the replica becomes the leader, so that no request comes first. */
export function goOnAfterLoss(partition: Partition, wallMs: number, logger: Logger): void {
  skipOffsets(partition, wallMs, logger);
  holdDoubtedTransactions(partition);
}

function skipOffsets(partition: Partition, wallMs: number, logger: Logger): void {
  const { log, losses } = partition;
  const { name, endOffset: from } = log;
  const gapEnd = losses.last?.to ?? 0;
  if (from >= gapEnd || !takesGap(log)) return;
  // The first marker makes the new epoch begin at `from` on every replica. One that returns with lost records truncates there.
  for (const to of new Set([from + 1, gapEnd])) {
    const options = { origin: "coordinator", inSyncMin: 0, offset: to - 1 } as const;
    const appended = partition.append(gapMarker(from, to, Math.floor(wallMs)), options, () => undefined);
    if (appended.kind === "refused")
      return logger.error("Failed to skip the offsets of lost records", {
        partition: name,
        error: errorName(appended.error),
      });
  }
  logger.warn("Skipped the offsets that lost records may have had", { partition: name, from, to: gapEnd });
}

/** The markers of these transactions may have been lost, and their producers' next markers would then decide them. */
function holdDoubtedTransactions(partition: Partition): void {
  const { log, losses, leaderEpoch } = partition;
  const doubtedEnd = doubtedEndOf(losses, leaderEpoch, log);
  if (doubtedEnd === undefined) return;
  for (const { producerId, firstOffset } of openTransactionsOf(log))
    if (firstOffset < doubtedEnd) partition.hold(producerId);
}
