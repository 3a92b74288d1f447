import { onCluster } from "../../network/authorizer.ts";
import { BrokerConnections } from "../../network/broker-connections.ts";
import { closeConnection, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { leaderAndIsr } from "../../protocol/messages/leader-and-isr.ts";
import { stopReplica } from "../../protocol/messages/stop-replica.ts";
import { updateMetadata } from "../../protocol/messages/update-metadata.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

export interface ClusterControlServices {
  readonly metadata: MetadataCache;
  readonly replicas: ReplicaManager;
  /** Called on the first UpdateMetadata after each registration of this broker. */
  onRegistrationSeen(): void;
  /** Called before the first update from a new controller or after a new registration: updates may have been lost. */
  onUpdatesResumed(): void;
  /** Called when the last partition of a topic has left the metadata. */
  onTopicGone(topic: string): void;
  /** Called with deleted partitions, whether or not their topic has others left. */
  onPartitionsGone(partitions: readonly { readonly topic: string; readonly partition: number }[]): void;
  /** The czxid of this broker's registration. Requests for another epoch are rejected. */
  brokerEpoch(): number;
}

const UNKNOWN_BROKER_EPOCH = -1;

/**
 * Requests from the controller. Kafka 2.7.1 has LeaderAndIsr 0 to 4, StopReplica 0 to 3 and UpdateMetadata 0 to 6; only
 * the versions that inter.broker.protocol.version 2.7 uses are served: 4, 3 and 6.
 * Source: KafkaApis.handleLeaderAndIsrRequest, handleStopReplicaRequest, handleUpdateMetadataRequest.
 */
export function clusterControlRoutes(services: ClusterControlServices): Route[] {
  const { metadata, replicas } = services;
  // Applying a late request would undo what came in between, leaving stale metadata for good or deleting a replica that
  // was recreated.
  const connections = new BrokerConnections();
  let seenEpoch = UNKNOWN_BROKER_EPOCH;
  let seenControllerEpoch = 0;
  const isStale = (epoch: number): boolean => epoch !== UNKNOWN_BROKER_EPOCH && epoch < services.brokerEpoch();
  // The request is for a registration that this broker has yet to hear of, or for another broker whose name still
  // resolves to this address. Either way the controller connects again and repeats it.
  const isEarly = (epoch: number): boolean => epoch > services.brokerEpoch();

  return [
    route(
      leaderAndIsr,
      () => [onCluster("ClusterAction")],
      async (request, context) => {
        if (isEarly(request.brokerEpoch) || connections.isLate(request.controllerId, context)) return closeConnection;
        if (isStale(request.brokerEpoch)) return { errorCode: ErrorCode.STALE_BROKER_EPOCH, partitionErrors: [] };
        const outcome = await replicas.becomeLeaderOrFollower(request);
        if (typeof outcome === "number") return { errorCode: outcome, partitionErrors: [] };
        return { errorCode: ErrorCode.NONE, partitionErrors: outcome };
      },
      { firstVersion: 4 },
    ),
    route(
      stopReplica,
      () => [onCluster("ClusterAction")],
      async (request, context) => {
        if (isEarly(request.brokerEpoch) || connections.isLate(request.controllerId, context)) return closeConnection;
        if (isStale(request.brokerEpoch)) return { errorCode: ErrorCode.STALE_BROKER_EPOCH, partitionErrors: [] };
        const outcome = await replicas.stopReplicas(request);
        if (typeof outcome === "number") return { errorCode: outcome, partitionErrors: [] };
        return { errorCode: ErrorCode.NONE, partitionErrors: outcome };
      },
      { firstVersion: 3 },
    ),
    route(
      updateMetadata,
      () => [onCluster("ClusterAction")],
      (request, context) => {
        if (isEarly(request.brokerEpoch) || connections.isLate(request.controllerId, context)) return closeConnection;
        if (isStale(request.brokerEpoch)) return { errorCode: ErrorCode.STALE_BROKER_EPOCH };
        if (!replicas.acceptsController(request.controllerEpoch))
          return { errorCode: ErrorCode.STALE_CONTROLLER_EPOCH };
        if (request.brokerEpoch > seenEpoch || request.controllerEpoch > seenControllerEpoch)
          services.onUpdatesResumed();
        seenControllerEpoch = request.controllerEpoch;
        if (request.brokerEpoch > seenEpoch) {
          seenEpoch = request.brokerEpoch;
          services.onRegistrationSeen();
          // A controller that sees a broker register sends it all partitions at once. A newly elected controller sends
          // none at first, and then sends them in batches.
          if (request.topicStates.length > 0) metadata.forgetTopics();
        }
        const gone = metadata.update(request);
        for (const { topic } of gone) if (!metadata.hasTopic(topic)) services.onTopicGone(topic);
        if (gone.length > 0) services.onPartitionsGone(gone);
        return { errorCode: ErrorCode.NONE };
      },
      { firstVersion: 6 },
    ),
  ];
}
