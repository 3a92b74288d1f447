import type { Timers } from "../../host/clock.ts";
import type { Long } from "../../lib/bytes/long.ts";
import type { CopyCondition } from "../log/append/followed.ts";
import type { Appended } from "../log/log-context.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { batchMagic } from "../records/batch.ts";
import type { RecordError, Refusal, Validated } from "../records/validate.ts";
import type { Partition } from "./partition.ts";

export interface ProduceOptions {
  /** 0: no response. 1: written by the leader. -1: written by all in-sync replicas. */
  readonly acks: -1 | 0 | 1;
  readonly timeoutMs: number;
  readonly origin: "client" | "coordinator";
  /** See `LeaderAppend`. */
  readonly gathers?: boolean;
  readonly copy?: CopyCondition;
}

/** The result for one partition. */
export interface Produced {
  readonly error: ErrorCode;
  readonly message: string | null;
  readonly recordErrors: readonly RecordError[];
  readonly baseOffset: number;
  readonly logAppendTime: Long;
  readonly logStartOffset: number;
}

/** Returns min.insync.replicas for the partition's topic. */
export type InSyncMin = (partition: Partition) => number;

/** Errors for which Kafka returns no log start offset. */
const WITHOUT_LOG_START = new Set<ErrorCode>([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.KAFKA_STORAGE_ERROR,
]);

/** Errors that Kafka does not count as failed produce requests. Source: ReplicaManager.appendToLocalLog. */
const EXPECTED = new Set<ErrorCode>([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.KAFKA_STORAGE_ERROR,
]);

export function failedProduce(error: ErrorCode, message: string | null = null, logStartOffset = -1): Produced {
  return { error, message, recordErrors: [], baseOffset: -1, logAppendTime: -1, logStartOffset };
}

function refusedProduce(refusal: Refusal, logStartOffset: number): Produced {
  return {
    ...failedProduce(refusal.error, refusal.message, WITHOUT_LOG_START.has(refusal.error) ? -1 : logStartOffset),
    recordErrors: refusal.recordErrors ?? [],
  };
}

/**
 * Appends to one partition synchronously, and resolves when `acks` is satisfied.
 * Source: ReplicaManager.appendRecords, DelayedProduce.
 */
export function produceTo(
  partition: Partition,
  records: Buffer,
  options: ProduceOptions,
  inSyncMin: InSyncMin,
  timers: Timers,
  validated?: Validated,
): Produced | Promise<Produced> {
  let settle: ((written: ErrorCode) => void) | undefined;
  let written: ErrorCode | undefined;
  const minimum = options.acks === -1 ? inSyncMin(partition) : 0;
  const { origin, gathers, copy } = options;
  const appended = partition.append(records, { origin, inSyncMin: minimum, validated, gathers, copy }, (error) => {
    written = error;
    settle?.(error);
  });
  if (appended.kind === "refused") {
    partition.traffic.refused(
      appended.error === ErrorCode.MESSAGE_TOO_LARGE ? records.length : 0,
      !EXPECTED.has(appended.error),
    );
    return refusedProduce(appended, partition.log.startOffset);
  }
  const offsets = appended.duplicate || appended.firstOffset < 0 ? 0 : appended.lastOffset - appended.firstOffset + 1;
  const messages = copy !== undefined && validated?.kind === "batch" ? validated.recordCount : offsets;
  partition.traffic.appended(messages, records.length);
  if (messages > 0 && batchMagic(records, 0) < 2) partition.traffic.converted("produceConversions", messages);
  if (written !== undefined) return afterWrite(partition, appended, written, options, inSyncMin, timers);
  return new Promise((resolve) => {
    settle = (error) => resolve(afterWrite(partition, appended, error, options, inSyncMin, timers));
  });
}

function afterWrite(
  partition: Partition,
  appended: Appended,
  error: ErrorCode,
  options: ProduceOptions,
  inSyncMin: InSyncMin,
  timers: Timers,
): Produced | Promise<Produced> {
  if (error !== ErrorCode.NONE) return failedProduce(error);
  const done: Produced = {
    error: ErrorCode.NONE,
    message: null,
    recordErrors: [],
    baseOffset: appended.firstOffset,
    logAppendTime: appended.logAppendTime,
    logStartOffset: appended.logStartOffset,
  };
  const requiredOffset = appended.lastOffset + 1;
  const { writes } = partition;
  if (options.acks !== -1) {
    writes.leaderOnlyEnd = Math.max(writes.leaderOnlyEnd, requiredOffset);
    if (partition.replicaCount > 1) partition.traffic.broker.hasLeaderOnlyWrites = true;
    const confirming = options.acks === 1 ? partition.confirmLeadership(requiredOffset) : undefined;
    return confirming?.then((outcome) => (outcome === ErrorCode.NONE ? done : failedProduce(outcome))) ?? done;
  }
  writes.awaitedEnd = Math.max(writes.awaitedEnd, requiredOffset);
  const replicated = (): Produced =>
    partition.maximalIsrSize >= inSyncMin(partition)
      ? done
      : failedProduce(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, null, appended.logStartOffset);
  if (partition.isLeader && partition.log.highWatermark >= requiredOffset) return replicated();
  return new Promise((resolve) => {
    const timer = timers.after(options.timeoutMs, () => {
      cancel();
      resolve(failedProduce(ErrorCode.REQUEST_TIMED_OUT, null, appended.logStartOffset));
    });
    const cancel = partition.acknowledge(requiredOffset, (outcome) => {
      timer.cancel();
      resolve(outcome === ErrorCode.NONE ? replicated() : failedProduce(outcome));
    });
  });
}
