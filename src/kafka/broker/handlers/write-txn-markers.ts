import type { Decoded } from "../../../codec/schema.ts";
import { onCluster } from "../../network/authorizer.ts";
import { BrokerConnections } from "../../network/broker-connections.ts";
import { closeConnection, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { writeTxnMarkers } from "../../protocol/messages/write-txn-markers.ts";
import { decodeOutcome, isUndecidedTag } from "../../protocol/extensions.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import type { MarkerWriter } from "../producers/marker-writer.ts";

type RequestedMarker = Decoded<typeof writeTxnMarkers.request>["markers"][number];

/** Kafka 3.8.0 lets an administrator abort a transaction; 2.7.1, which has only version 0, does not. */
const ALTER_SUFFICES_FROM = 1;

/** The client id of a coordinator, here and in Kafka. */
const COORDINATOR = /^broker-(\d{1,10})-txn-marker-sender$/;

/**
 * WriteTxnMarkers, versions 0 and 1, from a coordinator or from a tool that ends a hanging or undecided transaction.
 * Source: KafkaApis.handleWriteTxnMarkersRequest.
 */
export function writeTxnMarkersRoute(writer: MarkerWriter, replicas: Pick<ReplicaManager, "find" | "repairs">): Route {
  const connections = new BrokerConnections();
  return route(
    writeTxnMarkers,
    (_, apiVersion) => [
      apiVersion < ALTER_SUFFICES_FROM
        ? onCluster("ClusterAction")
        : { ...onCluster("ClusterAction"), impliedBy: onCluster("Alter") },
    ],
    async (request, context) => {
      // A producer's transactions share an epoch, so a late copy of a marker would end the next one.
      const sender = COORDINATOR.exec(context.clientId ?? "")?.[1];
      const isLate = (): boolean => sender !== undefined && connections.isLate(Number(sender), context);
      if (isLate()) return closeConnection;
      const { pace } = context;
      return {
        markers: await pace.map(request.markers, async (marker) => ({
          producerId: marker.producerId,
          topics: await pace.map(marker.topics, async ({ name, partitionIndexes }) => ({
            name,
            partitions: await pace.map(partitionIndexes, async (partitionIndex) => ({
              partitionIndex,
              // A request that paused may have become late.
              errorCode:
                pace.isLong && isLate() ? ErrorCode.REQUEST_TIMED_OUT : await write(marker, name, partitionIndex),
            })),
          })),
        })),
      };
    },
  );

  async function write(marker: RequestedMarker, topic: string, partition: number): Promise<ErrorCode> {
    const { producerId, producerEpoch, transactionResult: committed, coordinatorEpoch, isDoubted } = marker;
    if (typeof producerId !== "number" || producerId < 0) return ErrorCode.INVALID_PRODUCER_ID_MAPPING;
    if (producerEpoch < 0) return ErrorCode.INVALID_PRODUCER_EPOCH;
    if (!isUndecidedTag(coordinatorEpoch))
      return writer.write({ producerId, producerEpoch, committed, coordinatorEpoch, isDoubted }, topic, partition);
    const [found, outcome] = [replicas.find(topic, partition), decodeOutcome(producerEpoch)];
    if (typeof found === "number") return found;
    // The leader would forget a pending ISR change, so the client is made to retry.
    if (!found.isLeader || found.isChangingIsr) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
    if (outcome === undefined) return ErrorCode.INVALID_REQUEST;
    replicas.repairs.decide(found.log, producerId, coordinatorEpoch, outcome);
    return ErrorCode.NONE;
  }
}
