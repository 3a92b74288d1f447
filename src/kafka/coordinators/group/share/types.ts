import type { TopicIdentity } from "../../../log/files/topic-identity.ts";
import type { ShareTotals } from "../../../protocol/share-state.ts";
import type { TopicPartition } from "../../../protocol/topic-partition.ts";

/** Inputs and outputs of share groups (KIP-932). See docs/internals/share-group-coordinator.md. */

export const SHARE_PROTOCOL_TYPE = "share";

/** State epochs are below this. */
export const STATE_EPOCHS = 2 ** 31;

/** What share groups read of the broker's state, besides the catalog of topics. */
export interface ShareEnvironment {
  readonly maxSize: number;
  timingOf(groupId: string): {
    readonly sessionTimeoutMs: number;
    readonly heartbeatIntervalMs: number;
    readonly assignmentIntervalMs: number;
  };
  /** Undefined if no topic has the id, or if it has not been looked up yet. */
  topicNameOf(topicId: string): string | undefined;
  /** It is looked up together with the topic's id. */
  identityOf(topic: string): TopicIdentity | undefined;
  randomStateEpoch(): number;
}

export interface ShareMemberDetails {
  readonly memberId: string;
  readonly rackId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
}

/** Null means that a field has not changed since the member's last heartbeat. */
export interface ShareHeartbeat extends ShareMemberDetails {
  readonly groupId: string;
  readonly memberEpoch: number;
  readonly topicNames: readonly string[] | null;
}

export interface WaitingHeartbeat {
  readonly request: ShareHeartbeat;
  readonly ticket: number;
  /** Whether the memory pool lets the sender add the state of these partitions. */
  admitsPartitions(partitions: readonly TopicPartition[]): boolean;
}

export interface StartOffset extends TopicPartition {
  readonly startOffset: number;
}

/** What an operator does to a group without members. */
export type OffsetsChange =
  | { readonly kind: "reset"; readonly partitions: readonly StartOffset[] }
  | { readonly kind: "delete"; readonly partitions: readonly TopicPartition[] };

/** What a share partition adds to the offset commit that holds its start offset. */
export interface StoredShareState extends ShareTotals {
  /** A load replaces it with an equal one that the topic's states share. */
  identity: TopicIdentity | undefined;
  readonly stateEpoch: number;
  readonly leaderEpoch: number;
  /** The number of finished records above the start offset. */
  readonly finishedRecords: number;
  /** See `packBatches`. */
  readonly packedBatches: string;
  readonly packedEpochs: string;
  /** See `packLetters`. */
  readonly packedLetters: string;
}

/** The members that subscribe to the same topics. */
export interface StoredCohort {
  /** Null if the record had no room for more than the members' ids. */
  readonly topicNames: readonly string[] | null;
  readonly members: readonly ShareMemberDetails[];
}

/** A share partition's state as it is stored. The partition's log may have changed since. */
export interface SharePosition extends StartOffset, StoredShareState {
  /** False if the next member to join will store it. */
  readonly isStored: boolean;
}
