import type { Long } from "../../../lib/bytes/long.ts";
import type { LogFields } from "../../../host/log.ts";
import type { ErrorCode } from "../../protocol/error-codes.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { ConsumerHeartbeatResult, LoadedMember, MemberRecord, StoredConsumerGroup } from "./consumer/types.ts";
import type { StoredCohort, StoredShareState } from "./share/types.ts";

/** Inputs and outputs of the group coordinator's core, independent of the wire and disk formats. */

export type { Now } from "../deadlines.ts";

/** An assignment protocol that a member supports, with the member's metadata for it. */
export interface GroupProtocol {
  readonly name: string;
  readonly metadata: Buffer;
}

export interface JoinRequest {
  readonly groupId: string;
  /** "" for a member that has no id yet. */
  readonly memberId: string;
  /** Set by static members (KIP-345). */
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly sessionTimeoutMs: number;
  readonly protocolType: string;
  readonly protocols: readonly GroupProtocol[];
  /** A dynamic member without an id is first given one and must rejoin with it (KIP-394). */
  readonly requireKnownMemberId: boolean;
  /** The client supports `skipAssignment` (KIP-814). */
  readonly supportsSkipping: boolean;
  /** The client's reason for joining (KIP-800). */
  readonly reason: string | null;
  /** The number of the request's connection, for the group's history. */
  readonly connection?: number;
  /** Appended to a new member's id to make it unique. */
  readonly memberSuffix: string;
}

export interface JoinResult {
  readonly error: ErrorCode;
  readonly memberId: string;
  readonly generation: number;
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  readonly leaderId: string;
  readonly skipAssignment: boolean;
  /** All members with their metadata for the chosen protocol. Empty except for the leader. */
  readonly members: readonly {
    readonly memberId: string;
    readonly instanceId: string | null;
    readonly metadata: Buffer;
  }[];
}

/** How a request identifies its member. `generation` is -1 if the client is not a group member. */
export interface MemberRef {
  readonly groupId: string;
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly generation: number;
}

/** A member in a LeaveGroup request. An administrator may name a static member by its instance id alone. */
export interface LeavingMember extends Pick<MemberRef, "memberId" | "instanceId"> {
  readonly reason?: string | null;
  readonly connection?: number | undefined;
}

export interface SyncRequest extends MemberRef {
  /** Null if the request's version lacks the field. */
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  /** Sent by the leader only. */
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Buffer }[];
}

export interface SyncResult {
  readonly error: ErrorCode;
  readonly protocolType: string | null;
  readonly protocolName: string | null;
  readonly assignment: Buffer;
}

export interface CommitPartition extends TopicPartition {
  readonly offset: Long;
  readonly leaderEpoch: number;
  readonly metadata: string;
  /** Undefined means the current time. */
  readonly commitWallMs: Long | undefined;
}

export interface CommitRequest extends MemberRef {
  /** Undefined means the broker's offsets.retention.minutes. */
  readonly retentionMs: Long | undefined;
  readonly partitions: readonly CommitPartition[];
  /** Set if the offsets belong to this producer's transaction. */
  readonly producer?: OffsetProducer;
  /** The request's version has no errors for members of the consumer protocol. */
  readonly predatesMemberEpochs?: boolean;
}

export interface OffsetProducer {
  readonly producerId: number;
  readonly producerEpoch: number;
}

export interface FetchedOffset extends TopicPartition {
  /** -1 if no offset is committed. */
  readonly offset: Long;
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly error: ErrorCode;
}

export interface CommittedOffset {
  readonly offset: Long;
  /** The leader epoch of the last consumed record, as committed by the client; -1 if it gave none. */
  readonly leaderEpoch: number;
  readonly metadata: string;
  readonly commitWallMs: Long;
  /** Set if the client requested its own retention time (OffsetCommit versions 2 to 4), and for share groups. */
  readonly expireWallMs: Long | undefined;
  /** Set for a partition of a share group. `offset` is then its start offset, and `metadata` is empty. */
  readonly share?: StoredShareState | undefined;
}

export interface StoredMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  readonly rebalanceTimeoutMs: number;
  readonly sessionTimeoutMs: number;
  /** The member's metadata for the chosen protocol. */
  readonly subscription: Buffer;
  readonly assignment: Buffer;
}

export interface StoredGroup {
  /** "" for a group that only commits offsets and never had members. */
  readonly protocolType: string;
  readonly generation: number;
  readonly protocolName: string | null;
  readonly leaderId: string | null;
  /** When the group entered its state; undefined in old records. */
  readonly stateWallMs: number | undefined;
  readonly members: readonly StoredMember[];
  /** Set for a group of the consumer protocol. `generation` is then its epoch, and its members have their own records. */
  readonly consumer?: StoredConsumerGroup;
  /** Set for a share group. `generation` is then its epoch. */
  readonly shareMembers?: readonly StoredCohort[];
}

/** A record of `__consumer_offsets`; a null value is a tombstone. */
export type StoredRecord =
  | MemberRecord
  | { readonly kind: "group"; readonly groupId: string; readonly value: StoredGroup | null }
  | {
      readonly kind: "offset";
      readonly groupId: string;
      readonly topic: string;
      readonly partition: number;
      readonly value: CommittedOffset | null;
    };

export interface LoadedOffset extends TopicPartition {
  readonly committed: CommittedOffset;
  /** Base offset of the batch that holds it. */
  readonly appendedOffset: number;
}

/** A group as rebuilt from the log. */
export interface LoadedGroup {
  readonly groupId: string;
  /** Undefined: only offsets were found. */
  readonly group: StoredGroup | undefined;
  readonly offsets: readonly LoadedOffset[];
  /** Offsets of transactions that are still open. */
  readonly transactional: readonly (LoadedOffset & { readonly producerId: number })[];
  /** The records of consumer protocol members, by member id. */
  readonly members?: ReadonlyMap<string, LoadedMember>;
}

/** Actions for the driver to perform, in order. A ticket identifies a waiting request, a token an append. */
export type GroupEffect =
  | { readonly kind: "joined"; readonly ticket: number; readonly result: JoinResult }
  | { readonly kind: "synced"; readonly ticket: number; readonly result: SyncResult }
  | { readonly kind: "heartbeat"; readonly ticket: number; readonly result: ConsumerHeartbeatResult }
  /** `errors` in the order of the request's partitions. */
  | { readonly kind: "committed"; readonly ticket: number; readonly errors: readonly ErrorCode[] }
  /** The member sent the request again on another connection. No response would be accurate, so this one gets none. */
  | { readonly kind: "superseded"; readonly ticket: number }
  /** With `acks` "none" and token 0, the outcome is not reported to the core. */
  | {
      readonly kind: "append";
      readonly partition: number;
      readonly records: readonly StoredRecord[];
      /** "required" stands for offsets.commit.required.acks. */
      readonly acks: "all" | "required" | "none";
      readonly token: number;
      /** Makes the batch transactional. The driver then calls `staged` in the same turn, before `appended`. */
      readonly producer?: OffsetProducer;
    }
  | {
      readonly kind: "log";
      readonly level: "info" | "warn" | "error";
      readonly message: string;
      readonly fields: LogFields;
    };
