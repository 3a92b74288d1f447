import type { TopicPartition } from "../topic-partition.ts";

/** What a coordinator remembers of a group. Every time is an age, by a broker's monotonic clock. */

/** In the order of their codes on the wire. A reader takes an unknown code for `other`. */
export const REBALANCE_CAUSES = [
  "other",
  "joined",
  "left",
  "removed",
  "poll-interval",
  "session-expired",
  "rejoin-timeout",
  "subscription",
  "rejoined",
  "topics",
  "replaced",
] as const;
export type RebalanceCause = (typeof REBALANCE_CAUSES)[number];

/** Something that started a rebalance, or became part of one that was in progress. */
export interface RebalanceEvent {
  /** Numbers the group's rebalances. The events of one rebalance share it. */
  readonly rebalance: number;
  readonly cause: RebalanceCause;
  readonly ageMs: number;
  /** Of the whole rebalance. Undefined while it is in progress. */
  readonly durationMs: number | undefined;
  /** This and the following texts are empty if no member was the cause. */
  readonly memberId: string;
  readonly clientId: string;
  readonly host: string;
  /** A classic member's preferred assignor, which can identify its library. */
  readonly assignor: string;
  /** The client's own words, if it sent any. */
  readonly reason: string;
  /** For a member that is gone: how long it had been in the group, if this coordinator saw it join. */
  readonly membershipMs: number | undefined;
  /** The timeout that the member exceeded. For one that left without a reason, the poll interval that it may have exceeded. */
  readonly timeoutMs: number | undefined;
  /** Whether the group had no members afterwards. */
  readonly leftEmpty: boolean;
}

/** The first record at or after an offset that a consumer with read_committed would get. */
export interface WaitingRecord {
  readonly offset: number;
  /** For how long it has been readable. See `waitedMs` in end-history.ts. */
  readonly waitedMs: number;
}

/** The committed offset of a partition that a member has, or had until it left. */
export interface PartitionProgress extends TopicPartition {
  readonly offset: number;
  readonly memberId: string;
  readonly clientId: string;
  readonly host: string;
  /** The offset has been the same for at least this long. */
  readonly unmovedMs: number;
  /** The same for all of the member's offsets. */
  readonly memberUnmovedMs: number;
  /** The member has had the partition for at least this long. */
  readonly ownedMs: number;
  /** Set if the member has left the group empty. */
  readonly goneMs: number | undefined;
  /** The longest recent pause between its commits. Undefined until they have shown a habit. */
  readonly pauseMs: number | undefined;
  /** By how much the offset last grew, or 0 if that is unknown. */
  readonly advance: number;
  /** Whether the last commit came when the clients' default timer was due. */
  readonly isAutomatic: boolean;
  /** Whether the last commit repeated the offset. */
  readonly isRepeated: boolean;
  /** This and `waiting` come from the partition's leader. */
  readonly lag: number;
  readonly waiting: WaitingRecord | undefined;
}

/** A stuck member's partition, as it was when the coordinator last found it so. The offset has not moved since. */
export interface PastStall extends PartitionProgress {
  readonly seenAgoMs: number;
}

export interface GroupActivity {
  /** Oldest first. */
  readonly events: readonly RebalanceEvent[];
  /** The partitions of the members that have not advanced for a while, although a record waits in one of them. */
  readonly stalls: readonly PartitionProgress[];
  /** Whether the coordinator has only just taken the group over, so that the lack of stalls says nothing. */
  readonly isNewlyLoaded: boolean;
  /** Without the partitions of the members that are stuck now. */
  readonly pastStalls: readonly PastStall[];
  /** What the members read. Without members, some of the topics of the last one. */
  readonly topics: readonly string[];
}

export const NO_ACTIVITY: GroupActivity = { events: [], stalls: [], isNewlyLoaded: false, pastStalls: [], topics: [] };
