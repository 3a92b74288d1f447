import type { TopicPartition } from "../protocol/topic-partition.ts";

export interface FollowerStatus {
  readonly id: number;
  /** In the committed ISR, from which the controller would elect it. */
  readonly isInSync: boolean;
  /** -1 until its first fetch from this leader. */
  readonly endOffset: number;
  /** The time since it was last caught up. */
  readonly lagMs: number;
  /** The time since its last fetch. */
  readonly silentMs: number;
}

/** What a leader knows about its partition at one moment. */
export interface LeaderStatus extends TopicPartition, WriteStatus {
  readonly leader: number;
  /** In the order of the assignment. */
  readonly followers: readonly FollowerStatus[];
  readonly endOffset: number;
  /** The largest lag of the followers for which commits wait. */
  readonly commitLagMs: number;
}

export interface WriteStatus {
  /** The end offset of the last uncommitted write with acks=0 or acks=1; -1 if there is none. */
  readonly leaderOnlyEnd: number;
  /** Whether such a write has been acknowledged. */
  readonly hasUncommittedAcks: boolean;
  /** Whether transactional producers have written lately, or have tried to. */
  readonly hasTransactions: boolean;
  /** Of the writes to the local log. `unknown`: there are too few writes to tell. */
  readonly progress: "steady" | "stuck" | "unknown";
}
