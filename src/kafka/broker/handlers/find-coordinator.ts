import type { Decoded, Input } from "../../../codec/schema.ts";
import { OperationalError } from "../../../lib/error.ts";
import { groupPartition } from "../../coordinators/group/group-core.ts";
import { onGroup, onTransactionalId, type Action } from "../../network/authorizer.ts";
import { route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from "../../protocol/internal-topics.ts";
import { findCoordinator, type findCoordinatorResponse } from "../../protocol/messages/find-coordinator.ts";
import { countPartitions } from "../../znodes/operations.ts";
import { isOutage, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { endpointOf } from "../metadata/endpoints.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { OffsetsTopic } from "../topics/offsets-topic.ts";
import type { TopicAdmin } from "../topics/topic-admin.ts";

export interface FindCoordinatorServices {
  readonly brokerId: number;
  readonly metadata: MetadataCache;
  readonly topics: Pick<TopicAdmin, "whenCreated">;
  readonly offsetsTopic: Pick<OffsetsTopic, "ensure" | "partitionCount">;
  readonly zookeeper: Pick<ZooKeeperSession, "run">;
}

type Coordinator = Input<typeof findCoordinatorResponse>["coordinators"][number];

/** The internal topic whose partition leaders are the coordinators. */
interface Partitioned {
  readonly topic: string;
  readonly partitions: number;
}

/** Where to find a coordinator: by partition, at one fixed broker, or nowhere, with the error. */
type Location = Partitioned | { readonly nodeId: number } | { readonly errorCode: ErrorCode; readonly message: string };

const KEYS_FROM = 4;
/**
 * How long a request waits for the offsets topic to be created before the client has to retry. Many clients wait a
 * second before they do.
 */
const CREATION_WAIT_MS_MAX = 1000;
const GROUP = 0;
const TRANSACTION = 1;

/**
 * FindCoordinator, versions 0 to 5; from version 4 on for several keys at once (KIP-699).
 * A group's coordinator is the leader of its partition of the offsets topic. If that topic is missing, the request
 * creates it and waits for it.
 * The transaction state topic is never created here, since there is no transaction coordinator. If another broker has
 * created it, the partition's leader is returned. Otherwise this broker is, and it rejects the InitProducerId.
 * Source: KafkaApis.handleFindCoordinatorRequest (2.7.1 and 3.8.0).
 */
export function findCoordinatorRoute(services: FindCoordinatorServices): Route {
  const { metadata } = services;

  return route(findCoordinator, requiredActions, async (request, context) => {
    const location = await locationOf(request.keyType);
    const locate = (key: string): Coordinator => {
      if ("errorCode" in location) return noCoordinator(key, location.errorCode, location.message);
      const { nodeId, what } =
        "nodeId" in location
          ? { ...location, what: `broker ${location.nodeId} is not known` }
          : leaderFor(key, location);
      const at = endpointOf(metadata, context.listenerName, nodeId);
      if (at === undefined)
        return noCoordinator(key, ErrorCode.COORDINATOR_NOT_AVAILABLE, `${what} on listener ${context.listenerName}`);
      return { key, nodeId: at.id, host: at.host, port: at.port, errorCode: ErrorCode.NONE, errorMessage: null };
    };
    if (context.apiVersion < KEYS_FROM) return { ...locate(request.key), coordinators: [] };
    return { ...noCoordinator("", ErrorCode.NONE, null), coordinators: request.coordinatorKeys.map(locate) };
  });

  function leaderFor(
    key: string,
    { topic, partitions }: Partitioned,
  ): { readonly nodeId: number; readonly what: string } {
    const partition = groupPartition(key, partitions);
    return {
      nodeId: metadata.partition(topic, partition)?.leader ?? -1,
      what: `partition ${partition} of ${topic} has no leader`,
    };
  }

  async function locationOf(keyType: number): Promise<Location> {
    try {
      if (keyType === GROUP) return await groupLocation();
      if (keyType === TRANSACTION) return await transactionLocation();
    } catch (error) {
      // ZooKeeper is unreachable; clients retry on this error.
      if (error instanceof OperationalError)
        return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, message: error.message };
      throw error;
    }
    return {
      errorCode: ErrorCode.INVALID_REQUEST,
      message: `key type ${keyType} is neither group (0) nor transaction (1)`,
    };
  }

  async function groupLocation(): Promise<Location> {
    const error = await services.offsetsTopic.ensure();
    const created =
      error === ErrorCode.NONE ||
      (error === ErrorCode.LEADER_NOT_AVAILABLE &&
        (await services.topics.whenCreated(GROUP_METADATA_TOPIC, 1, CREATION_WAIT_MS_MAX)));
    if (created) {
      const partitions = await services.offsetsTopic
        .partitionCount({ unlessStalled: true })
        .catch(countInMetadata(GROUP_METADATA_TOPIC));
      return { topic: GROUP_METADATA_TOPIC, partitions };
    }
    return {
      errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
      message:
        error === ErrorCode.LEADER_NOT_AVAILABLE
          ? `${GROUP_METADATA_TOPIC} is being created`
          : `${GROUP_METADATA_TOPIC} cannot be created yet`,
    };
  }

  async function transactionLocation(): Promise<Location> {
    const partitions = metadata.hasTopic(TRANSACTION_STATE_TOPIC)
      ? await services.zookeeper
          .run(countPartitions(TRANSACTION_STATE_TOPIC), { unlessStalled: true })
          .catch(countInMetadata(TRANSACTION_STATE_TOPIC))
      : undefined;
    if (partitions !== undefined && partitions > 0) return { topic: TRANSACTION_STATE_TOPIC, partitions };
    return { nodeId: services.brokerId };
  }

  /** The fallback while ZooKeeper is down. If the metadata is incomplete, the client gets NOT_COORDINATOR and retries. */
  function countInMetadata(topic: string): (error: unknown) => number {
    return (error) => {
      const count = metadata.partitions(topic).length;
      if (!isOutage(error) || count === 0) throw error;
      return count;
    };
  }
}

function noCoordinator(key: string, errorCode: ErrorCode, errorMessage: string | null): Coordinator {
  return { key, nodeId: -1, host: "", port: -1, errorCode, errorMessage };
}

function requiredActions(request: Decoded<typeof findCoordinator.request>, apiVersion: number): Action[] {
  const keys = apiVersion < KEYS_FROM ? [request.key] : request.coordinatorKeys;
  if (request.keyType === GROUP) return keys.map((key) => onGroup("Describe", key));
  return request.keyType === TRANSACTION ? keys.map((key) => onTransactionalId("Describe", key)) : [];
}
