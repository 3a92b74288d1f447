import { ErrorCode } from "../../protocol/error-codes.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { Begins } from "./begins.ts";
import type {
  AddRequest,
  ClaimedProducer,
  EndRequest,
  InitRequest,
  StoredTransaction,
  TransactionResult,
} from "./types.ts";

/** What each request does to a transactional id. Source: TransactionCoordinator and TransactionMetadata at 2.7.1. */

export type Transition =
  | { readonly kind: "respond"; readonly result: TransactionResult }
  /** Decide again once the transaction that is ending has completed. */
  | { readonly kind: "wait" }
  /** Respond once `value` is replicated. */
  | { readonly kind: "write"; readonly value: StoredTransaction }
  /** Write `value`, which aborts the transaction, and then wait. */
  | { readonly kind: "fence"; readonly value: StoredTransaction };

/** No producer gets this epoch, so that there is always one left to fence it with. */
const EPOCH_MAX = 0x7fff;
export const NO_PARTITIONS: StoredTransaction["partitions"] = new Map();
const WAIT = { kind: "wait" } as const;

/**
 * `bumpedBy` is the producer whose own InitProducerId led to the current epoch. Unlike in Kafka, a fenced producer
 * cannot abort its successor's transaction, and a producer that bumps its epoch in a transaction does not fence itself.
 */
export function initProducer(
  stored: StoredTransaction | undefined,
  bumpedBy: ClaimedProducer | undefined,
  { current, timeoutMs, unusedProducerId }: InitRequest,
  wallMs: number,
): Transition {
  const start = (producerId: number | undefined, producerEpoch: number): Transition => {
    if (producerId === undefined) return respond("needs producer id");
    return {
      kind: "write",
      value: {
        producerId,
        producerEpoch,
        state: "Empty",
        timeoutMs,
        partitions: NO_PARTITIONS,
        updateWallMs: wallMs,
        startWallMs: -1,
        isAbortFree: true,
        retiredEpoch: undefined,
        begins: undefined,
        commit: stored?.commit,
      },
    };
  };
  if (stored === undefined) return start(unusedProducerId, 0);
  if (stored.retiredEpoch !== undefined) {
    if (current !== undefined && !mayBeLatest(stored, current)) return respond(ErrorCode.PRODUCER_FENCED);
    return isEnding(stored) ? WAIT : start(unusedProducerId, 0);
  }
  const isRetry = current !== undefined && bumpedBy !== undefined && isSame(current, bumpedBy);
  if (current !== undefined && !isRetry && !isSame(current, stored)) return respond(ErrorCode.PRODUCER_FENCED);
  if (isEnding(stored)) return WAIT;
  if (isRetry && stored.producerEpoch < EPOCH_MAX) return respond(stored);
  if (stored.state === "Ongoing") return { kind: "fence", value: fenced(stored, wallMs) };
  const epoch = stored.producerEpoch + 1;
  return epoch < EPOCH_MAX ? start(stored.producerId, epoch) : start(unusedProducerId, 0);
}

/** The lost records may have given out higher epochs of a retired id. */
function mayBeLatest({ producerId, retiredEpoch = Infinity }: StoredTransaction, claimed: ClaimedProducer): boolean {
  return claimed.producerId === producerId && claimed.producerEpoch >= retiredEpoch;
}

/**
 * Clients ask for a new producer id after these, and Java 4 does only after the first. A commit gets a fatal error, because an
 * earlier copy of the request may have succeeded, and the application must not take the transaction for aborted.
 */
const RETIRED_ERRORS = {
  add: ErrorCode.UNKNOWN_PRODUCER_ID,
  verify: ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  abort: ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  commit: ErrorCode.PRODUCER_FENCED,
} as const;

export function checkProducer(
  stored: StoredTransaction | undefined,
  claimed: ClaimedProducer,
  kind: keyof typeof RETIRED_ERRORS,
): ErrorCode {
  if (stored?.producerId !== claimed.producerId) return ErrorCode.INVALID_PRODUCER_ID_MAPPING;
  if (stored.retiredEpoch !== undefined)
    return mayBeLatest(stored, claimed) ? RETIRED_ERRORS[kind] : ErrorCode.PRODUCER_FENCED;
  return stored.producerEpoch === claimed.producerEpoch && claimed.producerEpoch < EPOCH_MAX
    ? ErrorCode.NONE
    : ErrorCode.PRODUCER_FENCED;
}

/** The producer has passed `checkProducer`. */
export function addPartitions(stored: StoredTransaction, request: AddRequest, wallMs: number): Transition {
  if (isEnding(stored)) return WAIT;
  const isOngoing = stored.state === "Ongoing";
  if (isOngoing && request.partitions.every((partition) => includes(stored, partition))) return respond(stored);
  const partitions = new Map<string, Set<number>>();
  if (isOngoing) for (const [topic, numbers] of stored.partitions) partitions.set(topic, new Set(numbers));
  for (const { topic, partition } of request.partitions)
    partitions.set(topic, (partitions.get(topic) ?? new Set<number>()).add(partition));
  const startWallMs = isOngoing ? stored.startWallMs : wallMs;
  return { kind: "write", value: { ...stored, state: "Ongoing", partitions, startWallMs, updateWallMs: wallMs } };
}

/** The producer has passed `checkProducer`. */
export function endTransaction(stored: StoredTransaction, { committed }: EndRequest, wallMs: number): Transition {
  const prepared = committed ? "PrepareCommit" : "PrepareAbort";
  if (stored.state === "Ongoing") {
    const isAbortFree = committed && stored.isAbortFree;
    return {
      kind: "write",
      value: { ...stored, state: prepared, isAbortFree, begins: undefined, updateWallMs: wallMs },
    };
  }
  if (stored.state === prepared) return WAIT;
  return respond(
    stored.state === (committed ? "CompleteCommit" : "CompleteAbort") ? stored : ErrorCode.INVALID_TXN_STATE,
  );
}

/** Aborts an ongoing transaction with a new epoch, so that its markers also fence the producer in each partition. */
export function fenced(stored: StoredTransaction, wallMs: number): StoredTransaction {
  const producerEpoch = Math.min(stored.producerEpoch + 1, EPOCH_MAX);
  return {
    ...stored,
    state: "PrepareAbort",
    producerEpoch,
    isAbortFree: false,
    begins: undefined,
    updateWallMs: wallMs,
  };
}

/** For an id whose later records may be lost. Its producer id never commits again. */
export function retired(stored: StoredTransaction, wallMs: number): StoredTransaction {
  const value = { ...stored, retiredEpoch: stored.retiredEpoch ?? stored.producerEpoch };
  return value.state === "Ongoing" ? fenced(value, wallMs) : value;
}

/** Adds the begins of the transaction that is ongoing, or that `next` commits. */
export function withBegins(next: StoredTransaction, begins: Begins | undefined): StoredTransaction {
  if (next.state === "Ongoing") return begins === undefined ? next : { ...next, begins: begins.pack() };
  if (next.state !== "PrepareCommit") return next;
  const { producerId, producerEpoch, isAbortFree = false } = next;
  return { ...next, commit: { producerId, producerEpoch, isAbortFree, begins: begins?.pack() ?? "" } };
}

export function completed(stored: StoredTransaction, wallMs: number): StoredTransaction {
  const state = stored.state === "PrepareCommit" ? "CompleteCommit" : "CompleteAbort";
  return { ...stored, state, partitions: NO_PARTITIONS, updateWallMs: wallMs };
}

/** The outcome is decided, but some partitions may lack their marker. */
export function isEnding({ state }: StoredTransaction): boolean {
  return state === "PrepareCommit" || state === "PrepareAbort";
}

export function isOpen(stored: StoredTransaction): boolean {
  return stored.state === "Ongoing" || isEnding(stored);
}

export function includes(stored: StoredTransaction, { topic, partition }: TopicPartition): boolean {
  return stored.partitions.get(topic)?.has(partition) === true;
}

function isSame(a: ClaimedProducer, b: ClaimedProducer): boolean {
  return a.producerId === b.producerId && a.producerEpoch === b.producerEpoch;
}

function respond(result: TransactionResult): Transition {
  return { kind: "respond", result };
}
