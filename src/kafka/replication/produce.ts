import type { Timer, Timers } from "../../host/clock.ts";
import { must } from "../../lib/assert.ts";
import { andThen, type Eventually } from "../../lib/async/eventually.ts";
import type { Long } from "../../lib/bytes/long.ts";
import type { CopyCondition } from "../log/append/followed.ts";
import type { Appended } from "../log/log-context.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { batchMagic } from "../records/batch.ts";
import { RECORD_ERRORS_MAX, type RecordError, type Refusal, type Validated } from "../records/validate.ts";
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

/** Appends to one partition synchronously, and resolves when `acks` is satisfied. */
export function produceTo(
  partition: Partition,
  records: Buffer,
  options: ProduceOptions,
  inSyncMin: InSyncMin,
  timers: Timers,
  validated?: Validated,
): Eventually<Produced> {
  const produces = new Produces(options, inSyncMin, timers);
  produces.add(partition, records, validated);
  return andThen(produces.finish(), firstOf);
}

function firstOf([first]: readonly Produced[]): Produced {
  return must(first, "the result of an append");
}

/** A batch that has been appended, and has no result yet. */
interface Pending {
  readonly index: number;
  readonly partition: Partition;
  readonly appended: Appended;
  /** Ends its wait for the in-sync replicas. */
  cancel: (() => void) | undefined;
}

/**
 * The appends of one request. They share one promise, and one timeout, which starts when the leader has written them all.
 * Source: ReplicaManager.appendRecords, DelayedProduce.
 */
export class Produces {
  readonly #options: ProduceOptions;
  readonly #inSyncMin: InSyncMin;
  readonly #timers: Timers;
  readonly #results: (Produced | undefined)[] = [];
  readonly #replicating: Pending[] = [];
  #unwrittenCount = 0;
  #pendingCount = 0;
  #recordErrorsLeft = RECORD_ERRORS_MAX;
  #timer: Timer | undefined = undefined;
  /** Set once `finish` has to wait. */
  #resolve: ((results: readonly Produced[]) => void) | undefined = undefined;

  constructor(options: ProduceOptions, inSyncMin: InSyncMin, timers: Timers) {
    this.#options = options;
    this.#inSyncMin = inSyncMin;
    this.#timers = timers;
  }

  get count(): number {
    return this.#results.length;
  }

  /** For a batch that the caller has refused. */
  addResult(result: Produced): void {
    this.#results.push(result);
  }

  /** Appends synchronously. */
  add(partition: Partition, records: Buffer, validated: Validated | undefined): void {
    const index = this.#results.push(undefined) - 1;
    const refusal = this.#append(index, partition, records, validated);
    if (refusal === undefined) return;
    const recordErrors = refusal.recordErrors.slice(0, this.#recordErrorsLeft);
    this.#recordErrorsLeft -= recordErrors.length;
    this.#results[index] = { ...refusal, recordErrors };
  }

  /** Call once, after the last batch. The results are in the order of the batches. */
  finish(): Eventually<readonly Produced[]> {
    if (this.#pendingCount === 0) return this.#results as Produced[];
    return new Promise((resolve) => {
      this.#resolve = resolve;
      this.#startTimeout();
    });
  }

  #append(
    index: number,
    partition: Partition,
    records: Buffer,
    validated: Validated | undefined,
  ): Produced | undefined {
    const options = this.#options;
    let pending: Pending | undefined = undefined;
    let written: ErrorCode | undefined;
    const minimum = options.acks === -1 ? this.#inSyncMin(partition) : 0;
    const { origin, gathers, copy } = options;
    const appended = partition.append(records, { origin, inSyncMin: minimum, validated, gathers, copy }, (error) => {
      // The write may end before the append returns.
      if (pending === undefined) written = error;
      else this.#written(pending, error);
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
    pending = { index, partition, appended, cancel: undefined };
    this.#pendingCount++;
    this.#unwrittenCount++;
    if (written !== undefined) this.#written(pending, written);
    return undefined;
  }

  #written(pending: Pending, error: ErrorCode): void {
    const { acks } = this.#options;
    this.#unwrittenCount--;
    if (error !== ErrorCode.NONE) this.#settle(pending, failedProduce(error));
    else if (acks === -1) this.#awaitReplicas(pending);
    else this.#awaitLeader(pending, acks);
    this.#startTimeout();
  }

  #awaitLeader(pending: Pending, acks: 0 | 1): void {
    const { partition, appended } = pending;
    const confirming = partition.confirmLeaderOnlyWrite(appended.lastOffset + 1, acks);
    if (confirming === undefined) return this.#settle(pending, succeeded(appended));
    void confirming.then((error) =>
      this.#settle(pending, error === ErrorCode.NONE ? succeeded(appended) : failedProduce(error)),
    );
  }

  #awaitReplicas(pending: Pending): void {
    const { partition, appended } = pending;
    const requiredOffset = appended.lastOffset + 1;
    pending.cancel = partition.acknowledge(requiredOffset, (error) => this.#replicated(pending, error));
    this.#replicating.push(pending);
  }

  #replicated(pending: Pending, error: ErrorCode): void {
    const { partition, appended } = pending;
    if (error !== ErrorCode.NONE) this.#settle(pending, failedProduce(error));
    else if (partition.maximalIsrSize >= this.#inSyncMin(partition)) this.#settle(pending, succeeded(appended));
    else
      this.#settle(pending, failedProduce(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, null, appended.logStartOffset));
  }

  #startTimeout(): void {
    const waitsForReplicas = this.#options.acks === -1 && this.#unwrittenCount === 0 && this.#pendingCount > 0;
    if (waitsForReplicas && this.#resolve !== undefined)
      this.#timer = this.#timers.after(this.#options.timeoutMs, () => this.#timeOut());
  }

  #timeOut(): void {
    for (const pending of this.#replicating) {
      if (this.#results[pending.index] !== undefined) continue;
      pending.cancel?.();
      this.#settle(pending, failedProduce(ErrorCode.REQUEST_TIMED_OUT, null, pending.appended.logStartOffset));
    }
  }

  /** It runs in the middle of a write or of a follower's fetch, so the request goes on only through the promise. */
  #settle({ index }: Pending, result: Produced): void {
    this.#results[index] = result;
    if (--this.#pendingCount > 0) return;
    this.#timer?.cancel();
    this.#resolve?.(this.#results as Produced[]);
  }
}

function succeeded({ firstOffset, logAppendTime, logStartOffset }: Appended): Produced {
  return {
    error: ErrorCode.NONE,
    message: null,
    recordErrors: NO_RECORD_ERRORS,
    baseOffset: firstOffset,
    logAppendTime,
    logStartOffset,
  };
}

const NO_RECORD_ERRORS: readonly RecordError[] = [];
