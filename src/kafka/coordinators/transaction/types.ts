import type { LogFields } from "../../../host/log.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import type { ErrorCode } from "../../protocol/error-codes.ts";
import type { PauseOutcome } from "../../protocol/extensions.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";

/** Inputs and outputs of the transaction coordinator's core, independent of the wire and disk formats. */

export type { Now } from "../group/types.ts";

/** The states that are stored, in the order of their codes. Source: TransactionState in TransactionMetadata.scala. */
export const TRANSACTION_STATES = [
  "Empty",
  "Ongoing",
  "PrepareCommit",
  "PrepareAbort",
  "CompleteCommit",
  "CompleteAbort",
] as const;

export type TransactionState = (typeof TRANSACTION_STATES)[number];

export interface ProducerIdAndEpoch {
  readonly producerId: number;
  readonly producerEpoch: number;
}

/** A producer as a request names it. The id may be one that no broker can have issued. */
export interface ClaimedProducer {
  readonly producerId: Long;
  readonly producerEpoch: number;
}

/** The state of a transactional id: the value of its record in `__transaction_state`. */
export interface StoredTransaction extends ProducerIdAndEpoch {
  readonly state: TransactionState;
  readonly timeoutMs: number;
  /** Partition numbers by topic. */
  readonly partitions: ReadonlyMap<string, ReadonlySet<number>>;
  readonly updateWallMs: number;
  /** -1 before the producer's first transaction. */
  readonly startWallMs: number;
  // The remaining fields are ours, and are stored in a header of the record.
  /** No transaction of this producer epoch has been aborted. */
  readonly isAbortFree?: boolean | undefined;
  /** Set once the producer id is retired: the epoch that it had then. */
  readonly retiredEpoch?: number | undefined;
  /** Those of the ongoing transaction, as far as they are stored. See `Begins.pack`. */
  readonly begins?: string | undefined;
  readonly commit?: LastCommit | undefined;
}

/** It outlasts aborts, and new epochs and producer ids. */
export interface LastCommit extends ProducerIdAndEpoch {
  /** No earlier transaction of that producer epoch was aborted. */
  readonly isAbortFree: boolean;
  readonly begins: string;
}

/** Where a partition's log ended when its leader verified a transaction's first write. */
export interface Begin {
  readonly leaderEpoch: number;
  readonly offset: number;
}

/** A leader's question about the transaction that this producer has open in its partition. */
export interface Question extends TopicPartition, ProducerIdAndEpoch {
  /** The leader refuses the producer's writes and markers until it has an answer. */
  readonly isHeld: boolean;
}

/** `ANSWER_KINDS` explains them. */
export type Answer =
  | { readonly kind: "unknown" | "busy" | "live" | "aborted" | "committed" }
  | { readonly kind: "committedAt" | "committedUpTo"; readonly begin: Begin };

/** One broker's answers, and the partitions of `__transaction_state` that they cover. */
export interface Testimony {
  readonly homes: readonly { readonly partition: number; readonly leaderEpoch: number; readonly hasHadLoss: boolean }[];
  readonly answers: readonly Answer[];
}

/** A null value is a tombstone. */
export interface TransactionRecord {
  readonly transactionalId: string;
  readonly value: StoredTransaction | null;
}

export interface InitRequest {
  readonly kind: "init";
  readonly transactionalId: string;
  readonly timeoutMs: number;
  /** Set by a producer that bumps its own epoch (KIP-360). */
  readonly current: ClaimedProducer | undefined;
  /** An unused producer id. The driver supplies one after the result "needs producer id". */
  readonly unusedProducerId?: number;
}

export interface AddRequest extends ClaimedProducer {
  readonly kind: "add";
  readonly transactionalId: string;
  readonly partitions: readonly TopicPartition[];
}

export interface EndRequest extends ClaimedProducer {
  readonly kind: "end";
  readonly transactionalId: string;
  readonly committed: boolean;
}

export type TransactionRequest = InitRequest | AddRequest | EndRequest;

export interface VerifyRequest extends Omit<AddRequest, "kind"> {
  /** Apache's brokers send no begin. */
  readonly partitions: readonly (TopicPartition & { readonly begin?: Begin | undefined })[];
}

/** The producer to continue as, or an error other than NONE. */
export type TransactionResult = ProducerIdAndEpoch | ErrorCode | "needs producer id";

export interface Marker extends ProducerIdAndEpoch {
  readonly committed: boolean;
  readonly coordinatorEpoch: number;
  /** The producer may have begun a later transaction, so a leader must not apply this to an open one without asking. */
  readonly isDoubted?: boolean;
}

export interface MarkerResult extends TopicPartition {
  /** NONE also for a partition that has been deleted. */
  readonly error: ErrorCode;
}

/** Actions for the driver to perform, in order. A ticket identifies a waiting request. */
export type TransactionEffect =
  | { readonly kind: "respond"; readonly ticket: number; readonly result: TransactionResult }
  | { readonly kind: "paused"; readonly ticket: number; readonly outcome: PauseOutcome }
  /** With a token, the driver reports once whether all in-sync replicas have the records. */
  | {
      readonly kind: "append";
      readonly partition: number;
      readonly records: readonly TransactionRecord[];
      readonly token: number | undefined;
    }
  /** The driver makes one attempt, and reports each partition's result once, in any number of calls. */
  | {
      readonly kind: "markers";
      readonly marker: Marker;
      readonly partitions: readonly TopicPartition[];
      readonly token: number;
    }
  | { readonly kind: "log"; readonly level: "info" | "warn"; readonly message: string; readonly fields: LogFields };
