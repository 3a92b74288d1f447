import type { Decoded, Input } from "../../codec/schema.ts";
import type { PartitionLog } from "../log/log.ts";
import type { WriteDone } from "../log/append/write-queue.ts";
import type { LossRecord } from "../loss/loss.ts";
import type { Rate } from "../loss/resume-offset.ts";
import type { Api } from "../protocol/api.ts";
import type { ErrorCode } from "../protocol/error-codes.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { Refusal } from "../records/validate.ts";

/** The interfaces between partitions, replica fetchers and the controller link. */

/**
 * The change reported to a partition's watchers. `role`: the leader, epoch or availability. `followerStart`: a
 * follower's log start offset. `highWatermark`: the high watermark or the last stable offset.
 */
export type PartitionChange = "end" | "highWatermark" | "logStart" | "followerStart" | "role";

/** One partition of the leader's Fetch response. */
export interface FollowerData {
  readonly records: Buffer;
  /** The leader sent records, but the disk has room for none of them. */
  readonly isOutOfRoom?: boolean;
  readonly highWatermark: number;
  readonly logStartOffset: number;
}

/**
 * `restart`: the log is empty and the first batch starts at `at`, below its end. Call `restartAt`, then append again.
 */
export type FollowerAppended =
  | { readonly kind: "appended" }
  | { readonly kind: "nothing" }
  | { readonly kind: "restart"; readonly at: number }
  | Refusal;

/**
 * A follower replica, implemented by Partition. Calls are refused (NOT_LEADER_OR_FOLLOWER) unless `epoch` is the
 * current leader epoch.
 */
export interface FollowedReplica {
  readonly topic: string;
  readonly partition: number;
  readonly log: Pick<
    PartitionLog,
    "startOffset" | "endOffset" | "highWatermark" | "latestEpoch" | "endOffsetForEpoch"
  > &
    Partial<Pick<PartitionLog, "reserve">>;
  /** Whether the replica was in the ISR when its leader epoch began. */
  readonly wasInSync?: boolean;
  /** `onWritten` is called once, and only after "appended". */
  appendAsFollower(epoch: number, data: FollowerData, onWritten: WriteDone): FollowerAppended;
  /** Resolves once the truncation is durable; rejects if the log is unusable. */
  truncate(epoch: number, offset: number): Promise<void>;
  restartAt(epoch: number, offset: number): Promise<void>;
  watch(wake: (change: PartitionChange) => void): () => void;
}

/** The fetchers of a broker. */
export interface Followers {
  follow(
    leader: number,
    replicas: readonly { readonly replica: FollowedReplica; readonly leaderEpoch: number }[],
  ): void;
  /**
   * Stops fetching these partitions (`topic-partition`). No new truncation or append starts after the call; resolves
   * when those in progress have finished.
   */
  unfollow(names: Iterable<string>): Promise<void>;
  closeIdle(): void;
  close(): Promise<void>;
}

/** An ISR change that a leader proposes to the controller. Compared by identity. */
export interface IsrProposal {
  readonly leaderEpoch: number;
  readonly isr: readonly number[];
  readonly zkVersion: number;
}

export type IsrResult =
  | { readonly kind: "error"; readonly error: ErrorCode }
  | {
      readonly kind: "state";
      readonly leaderEpoch: number;
      readonly isr: readonly number[];
      readonly zkVersion: number;
    };

/** A partition that proposes ISR changes. */
export interface IsrSubject {
  readonly topic: string;
  readonly partition: number;
  isrDecided(proposal: IsrProposal, result: IsrResult): "done" | "again";
}

export interface IsrPort {
  propose(subject: IsrSubject, proposal: IsrProposal): void;
  withdraw(subject: IsrSubject): void;
}

/** Retries until the active controller responds; rejects only when closed. */
export interface ControllerSender {
  send<A extends Api>(
    api: A,
    version: number,
    request: Input<A["request"]>,
    isNotController: (response: Decoded<A["response"]>) => boolean,
  ): Promise<Decoded<A["response"]>>;
}

/** The partitions' records of losses. Each call rejects if ZooKeeper is unavailable. */
export interface LossStore {
  /** In the order of `partitions`. */
  read(partitions: readonly TopicPartition[]): Promise<LossRecord[]>;
  /** `change` must be safe to repeat. Returns the new records. A partition that is gone has none. */
  change<P extends TopicPartition>(
    partitions: readonly P[],
    change: (record: LossRecord, at: P) => LossRecord,
  ): Promise<Map<P, LossRecord>>;
  readFacts(topics: readonly string[]): Promise<{
    readonly topics: ReadonlyMap<string, { readonly createdMs: number | undefined }>;
    readonly fastestRate: Rate | undefined;
  }>;
  /** Where the gaps end that recoveries of 0.12.0 have ordered, by topic and partition. */
  readOrderedGaps(topics: readonly string[]): Promise<ReadonlyMap<string, ReadonlyMap<number, number>>>;
}

/** A replica that has taken a write as the leader, implemented by Partition. */
export interface LedReplica extends TopicPartition {
  readonly isLeader: boolean;
  readonly replicaCount: number;
  /** What `LeadershipPort.stamp` returned for its last leadership. */
  readonly leadershipStamp: number;
  acknowledge(requiredOffset: number, settle: (error: ErrorCode) => void): () => void;
  recordEarlyAck(endOffset: number): void;
}

/** Decides when an acks=1 write is acknowledged, since this broker may have been replaced, or be about to. */
export interface LeadershipPort {
  /** Call when a leadership begins. One that the controller has granted since a doubt began is not in doubt. */
  stamp(): number;
  /** Call once the write is in the log. Returns undefined if it is done, and otherwise its outcome. */
  confirm(replica: LedReplica, endOffset: number, acks: 0 | 1): Promise<ErrorCode> | undefined;
}
