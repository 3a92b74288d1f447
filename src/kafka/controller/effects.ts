import type { Decoded, Input } from "../../codec/schema.ts";
import type { LogFields } from "../../host/log.ts";
import type { ErrorCode } from "../protocol/error-codes.ts";
import type { alterIsrRequest, alterIsrResponse } from "../protocol/messages/alter-isr.ts";
import type { controlledShutdownResponse } from "../protocol/messages/controlled-shutdown.ts";
import type { leaderAndIsrRequest, leaderAndIsrResponse } from "../protocol/messages/leader-and-isr.ts";
import type { stopReplicaRequest, stopReplicaResponse } from "../protocol/messages/stop-replica.ts";
import type { updateMetadataRequest, updateMetadataResponse } from "../protocol/messages/update-metadata.ts";
import type { TopicPartition } from "../protocol/topic-partition.ts";
import type { ReplicaAssignment } from "../znodes/topic.ts";
import type { LiveBroker } from "./context.ts";

/** The result of a requested election for one partition: the new leader, or why none was elected. */
export interface Elected extends TopicPartition {
  readonly outcome:
    | { readonly kind: "leader"; readonly leader: number }
    | { readonly kind: "failed"; readonly errorCode: ErrorCode; readonly message: string | null };
}

export interface RequestedReassignment extends TopicPartition {
  /** Null cancels the reassignment in progress. */
  readonly replicas: readonly number[] | null;
  /** Refuses a target with another number of replicas (KIP-860). */
  readonly keepsFactor?: boolean;
}

export interface OngoingReassignment extends TopicPartition, ReplicaAssignment {}

export interface ControllerRefusal {
  readonly errorCode: ErrorCode;
  readonly message: string;
}

/** A request from the controller to a broker. */
export type ControlRequest =
  | { readonly api: "leaderAndIsr"; readonly body: Input<typeof leaderAndIsrRequest> }
  | { readonly api: "updateMetadata"; readonly body: Input<typeof updateMetadataRequest> }
  | { readonly api: "stopReplica"; readonly body: Input<typeof stopReplicaRequest> };

/** A control request together with the broker's response. */
export type ControlExchange =
  | {
      readonly api: "leaderAndIsr";
      readonly body: Input<typeof leaderAndIsrRequest>;
      readonly response: Decoded<typeof leaderAndIsrResponse>;
    }
  | {
      readonly api: "updateMetadata";
      readonly body: Input<typeof updateMetadataRequest>;
      readonly response: Decoded<typeof updateMetadataResponse>;
    }
  | {
      readonly api: "stopReplica";
      readonly body: Input<typeof stopReplicaRequest>;
      readonly response: Decoded<typeof stopReplicaResponse>;
    };

export interface CopiedPartition extends TopicPartition {
  /** The leader epoch of the partition whose records it has got. */
  readonly sourceEpoch: number;
}

/** The controller's response to a request that it received. */
export type ControllerResponse =
  | { readonly api: "alterIsr"; readonly response: Input<typeof alterIsrResponse> }
  | { readonly api: "controlledShutdown"; readonly response: Input<typeof controlledShutdownResponse> }
  | { readonly api: "electLeaders"; readonly elected: readonly Elected[] }
  /** In the order of the request; undefined for a partition that was accepted. */
  | { readonly api: "alterReassignments"; readonly refusals: readonly (ControllerRefusal | undefined)[] }
  | { readonly api: "listReassignments"; readonly ongoing: readonly OngoingReassignment[] };

/**
 * Events are handled one at a time, in order. A broker that is not the controller ignores all except `start`,
 * `controllerChange`, `newSession`, `expire` and `stop`. A `ticket` links a request to its response.
 */
export type ControllerEvent =
  /** The broker has registered and looks for the controller. The session it registered in may already have ended. */
  | { readonly kind: "start"; readonly sessionId: bigint }
  /** /controller was created, changed or deleted, or the brokers' faults have changed. */
  | { readonly kind: "controllerChange" }
  /** The session has ended; handled before any request of the next one. */
  | { readonly kind: "expire" }
  /** A new session has started: the broker registers again, then runs for controller. */
  | { readonly kind: "newSession"; readonly sessionId: bigint }
  /** The broker is stopping. This is the last event. */
  | { readonly kind: "stop" }
  | { readonly kind: "brokerChange" }
  | { readonly kind: "brokerModification"; readonly brokerId: number }
  | { readonly kind: "topicChange" }
  | { readonly kind: "partitionChange"; readonly topics: readonly string[] }
  | { readonly kind: "topicDeletion" }
  | { readonly kind: "isrChange" }
  | { readonly kind: "logDirEvent" }
  | { readonly kind: "preferredElection" }
  | { readonly kind: "rebalance" }
  /** /admin/reassign_partitions has changed, or one of its entries may have finished. */
  | { readonly kind: "reassignmentZnode" }
  /** No partition may be listed twice. */
  | {
      readonly kind: "alterReassignments";
      readonly requested: readonly RequestedReassignment[];
      readonly ticket: number;
    }
  | { readonly kind: "listReassignments"; readonly ticket: number }
  /** Unclean leader election was enabled for a topic, or as the default if `topic` is undefined. */
  | { readonly kind: "uncleanElection"; readonly topic: string | undefined }
  | { readonly kind: "response"; readonly brokerId: number; readonly exchange: ControlExchange }
  | { readonly kind: "alterIsr"; readonly request: Decoded<typeof alterIsrRequest>; readonly ticket: number }
  | {
      readonly kind: "electLeaders";
      readonly partitions: readonly TopicPartition[];
      readonly strategy: "preferred" | "unclean";
      readonly ticket: number;
    }
  | { readonly kind: "raiseEpochs"; readonly partitions: readonly CopiedPartition[]; readonly ticket: number }
  /** `brokerEpoch` is -1 if unknown. */
  | {
      readonly kind: "controlledShutdown";
      readonly brokerId: number;
      readonly brokerEpoch: number;
      readonly ticket: number;
    };

/** Actions for the driver, which applies them in order before each ZooKeeper request and at the end of the event. */
export type ControllerEffect =
  /** Opens a channel for requests to the broker. */
  | { readonly kind: "connect"; readonly broker: LiveBroker }
  /** Drops the broker's queued requests and ignores its outstanding responses. */
  | { readonly kind: "disconnect"; readonly brokerId: number }
  | { readonly kind: "send"; readonly brokerId: number; readonly request: ControlRequest }
  /** Drops all connections and timers. */
  | { readonly kind: "resigned" }
  /** At most one per ticket. If the event ends without one, the driver rejects the request. */
  | { readonly kind: "answer"; readonly ticket: number; readonly answer: ControllerResponse }
  | { readonly kind: "registered"; readonly brokerEpoch: number }
  /** Registration in a new session failed, so the broker is no longer part of the cluster. */
  | { readonly kind: "registrationFailed"; readonly error: Error }
  | { readonly kind: "enqueue"; readonly event: ControllerEvent }
  /** Delays the event's next ZooKeeper requests. */
  | { readonly kind: "sleep"; readonly ms: number }
  | { readonly kind: "startTimer"; readonly delayMs: number; readonly event: ControllerEvent }
  | {
      readonly kind: "log";
      readonly level: "debug" | "info" | "warn" | "error";
      readonly message: string;
      readonly fields: LogFields;
    };
