import { ErrorCode } from "./error-codes.ts";

/** What a partition's leader and a share group's coordinator exchange. See docs/internals/share-groups.md. */

/** Accepted, rejected and abandoned records are all stored as `finished`, which is Kafka's "acknowledged". */
export const DeliveryState = { available: 0, finished: 2 } as const;

/**
 * A dropped record stays `available` until its dead letter is written, with the cause's index in this list. So a release
 * that knows no dead letters delivers the record again, instead of losing it.
 */
export const AWAITED_LETTERS = [undefined, "rejected", "abandoned"] as const;

/** The start offset until the leader has applied `share.auto.offset.reset`. */
export const UNRESOLVED_START_OFFSET = -1;

/** No state has more batches. */
export const STATE_BATCHES_MAX = 20_000;
export const EPOCH_STARTS_MAX = 5;

export interface SharePartitionKey {
  readonly groupId: string;
  readonly topicId: string;
  readonly partition: number;
}

export interface StateBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly deliveryState: number;
  readonly deliveryCount: number;
  /** See `AWAITED_LETTERS`. */
  readonly awaitedLetter?: number;
}

/** An array, or what `withPackedBatches` makes of it. */
export interface StateBatches extends Iterable<StateBatch> {
  readonly length: number;
}

/** What has happened in a partition since its start offset was last set by an operator. */
export interface ShareTotals {
  /** The deliveries other than a record's first. */
  readonly redeliveries: number;
  /** The finished records that were rejected, or reached the delivery limit. */
  readonly dropped: number;
  /** The dropped records that have a dead letter. */
  readonly deadLetters: number;
}

export const NO_TOTALS: ShareTotals = { redeliveries: 0, dropped: 0, deadLetters: 0 };

/** How far a share group has got in one partition. */
export interface ShareProgress extends ShareTotals {
  /** Every record below it is finished. */
  readonly startOffset: number;
  /** They ascend from the start offset without overlap. An offset in none of them has not been delivered. */
  readonly stateBatches: StateBatches;
}

/** The leader that wrote a state. A later leader finds from this where its own log differs. */
export interface StateWriter {
  /** -1 if no leader has written the state. */
  readonly leaderEpoch: number;
  /** Where the last leader epochs began in its log, oldest first. */
  readonly epochStarts: readonly { readonly epoch: number; readonly startOffset: number }[];
}

export const NO_WRITER: StateWriter = { leaderEpoch: -1, epochStarts: [] };

export interface ShareState extends ShareProgress, StateWriter {
  /** Identifies this version of the state. Whoever writes the state chooses it at random, from 0 to 2^31 - 1. */
  readonly stateEpoch: number;
}

/** Replaces the whole state, if its epoch is still `stateEpoch`. A repeated write finds `nextStateEpoch`, and also succeeds. */
export interface ShareStateWrite extends ShareState {
  readonly nextStateEpoch: number;
}

/**
 * Both methods resolve with GROUP_ID_NOT_FOUND or UNKNOWN_TOPIC_OR_PARTITION if the group has no state for the partition.
 * A write may also get FENCED_STATE_EPOCH or FENCED_LEADER_EPOCH. Any other error is temporary, and leaves open whether
 * the write took effect.
 */
export interface ShareStateStore {
  read(key: SharePartitionKey): Promise<ShareState | ErrorCode>;
  /** Succeeds only when the write is replicated, even if it changes nothing but the epoch. */
  write(key: SharePartitionKey, write: ShareStateWrite): Promise<ErrorCode>;
}

const DEFINITE_RESULTS: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.NONE,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.FENCED_STATE_EPOCH,
  ErrorCode.FENCED_LEADER_EPOCH,
  // From `openWindow`.
  ErrorCode.OFFSET_OUT_OF_RANGE,
]);

export function isTemporaryStateError(error: ErrorCode): boolean {
  return !DEFINITE_RESULTS.has(error);
}
