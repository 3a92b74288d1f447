import type { ErrorCode } from "../../../protocol/error-codes.ts";
import type { ShareEnvironment } from "../share/types.ts";
import type { Assignment, TopicKey } from "./assignment.ts";
import type { AssignorName } from "./assignors.ts";

/** Inputs and outputs of the consumer protocol (KIP-848), independent of the wire and disk formats. */

/** The member epochs with which a heartbeat joins or leaves. A static member that will return leaves with `away`. */
export const MemberEpoch = { join: 0, leave: -1, away: -2 } as const;

export interface ConsumerTiming {
  readonly sessionTimeoutMs: number;
  readonly heartbeatIntervalMs: number;
  /** The least time between two target assignments. */
  readonly assignmentIntervalMs: number;
}

export interface TopicCatalog {
  /** Changes whenever a result of `find` other than "pending" may have changed. */
  readonly version: number;
  /** "pending" if the topic exists, but its id has not been looked up yet. */
  find(name: string): { readonly id: string; readonly partitions: number } | "pending" | undefined;
}

/** What consumer groups read of the broker's state. */
export interface ConsumerEnvironment {
  readonly maxSize: number;
  /** The first is the default. */
  readonly assignors: readonly AssignorName[];
  readonly migrationPolicy: "bidirectional" | "upgrade" | "downgrade" | "disabled";
  readonly topics: TopicCatalog;
  readonly shares: ShareEnvironment;
  timingOf(groupId: string): ConsumerTiming;
  /** Whether there is memory for partitions that the group's topics have gained. Without it, there always is. */
  admitsPartitions?(groupId: string, addedBytes: number): boolean;
}

/** The topics that a pattern matched when the cluster's topics and ACLs had this version. */
export interface PatternMatch {
  readonly pattern: string;
  readonly version: string;
  readonly topics: ReadonlySet<string>;
}

/** Null and -1 mean that a field has not changed since the member's last heartbeat. */
export interface ConsumerHeartbeat {
  readonly groupId: string;
  readonly memberId: string;
  readonly memberEpoch: number;
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  /** The number of the request's connection, for the group's history. */
  readonly connection?: number;
  readonly topicNames: readonly string[] | null;
  /** "" removes the member's pattern. */
  readonly pattern: string | null;
  readonly assignor: string | null;
  readonly owned: readonly { readonly topicId: string; readonly partitions: readonly number[] }[] | null;
  /** Set if the group had no current match for the member's pattern. */
  readonly match: PatternMatch | undefined;
}

export interface GroupRefusal {
  readonly error: ErrorCode;
  readonly message: string | null;
}

export type ConsumerHeartbeatResult =
  | GroupRefusal
  | {
      readonly memberId: string;
      readonly memberEpoch: number;
      readonly heartbeatIntervalMs: number;
      /** Undefined if the member already knows it. */
      readonly assignment: Assignment | undefined;
    };

/** What the coordinator keeps of a member that still speaks the classic protocol. */
export interface ClassicDetails {
  readonly sessionTimeoutMs: number;
  /** At least one, in order of preference. */
  readonly protocols: readonly { readonly name: string; readonly metadata: Buffer }[];
}

export interface MemberDetails {
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly assignor: string | null;
  readonly classic: ClassicDetails | null;
}

/**
 * A group id can be a consumer group several times, with classic periods in between. Member records count only if they
 * have the incarnation of the group's record.
 */
interface OfIncarnation {
  readonly incarnation: number;
}

export interface StoredConsumerGroup extends OfIncarnation {
  readonly assignmentEpoch: number;
}

export interface StoredSubscription extends OfIncarnation, MemberDetails {
  readonly topicNames: readonly string[];
  readonly pattern: string;
}

/** Partitions of one topic that a member was given in the same epoch. */
export interface StoredPartitions {
  readonly topic: TopicKey;
  readonly epoch: number;
  readonly partitions: readonly number[];
}

export interface StoredAssignment extends OfIncarnation {
  readonly epoch: number;
  readonly previousEpoch: number;
  readonly assigned: readonly StoredPartitions[];
  readonly revoking: readonly StoredPartitions[];
}

interface MemberRecordOf<Kind, Value> {
  readonly kind: Kind;
  readonly groupId: string;
  readonly memberId: string;
  readonly value: Value | null;
}

/** A member has two records, because its assignment changes far more often than the rest. */
export type MemberRecord =
  | MemberRecordOf<"subscription", StoredSubscription>
  | MemberRecordOf<"assignment", StoredAssignment>;

export interface LoadedMember {
  subscription?: StoredSubscription | undefined;
  assignment?: StoredAssignment | undefined;
}

export type ConsumerGroupState = "Empty" | "Assigning" | "Reconciling" | "Stable";

export interface DescribedConsumer extends MemberDetails {
  readonly memberId: string;
  readonly epoch: number;
  readonly topicNames: readonly string[];
  readonly pattern: string;
  /** Includes the partitions that the member has yet to revoke. */
  readonly assignment: Assignment;
  readonly target: Assignment;
}

export interface ConsumerGroupDescription {
  readonly state: ConsumerGroupState;
  readonly epoch: number;
  readonly assignmentEpoch: number;
  readonly assignor: AssignorName;
  readonly members: readonly DescribedConsumer[];
}
