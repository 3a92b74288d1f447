import type { Input } from "../../../codec/schema.ts";
import { OperationalError } from "../../../lib/error.ts";
import { partitionForKey } from "../../protocol/internal-topics.ts";
import { onGroup, onTransactionalId, type Action } from "../../network/authorizer.ts";
import { eachItem, route, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { findCoordinator, type findCoordinatorResponse } from "../../protocol/messages/find-coordinator.ts";
import { endpointOf } from "../metadata/endpoints.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { CoordinatorTopic } from "../topics/coordinator-topic.ts";
import type { TopicAdmin } from "../topics/topic-admin.ts";

type FoundTopic = Pick<CoordinatorTopic, "name" | "ensure" | "partitionCountForRouting">;

export interface FindCoordinatorServices {
  readonly metadata: MetadataCache;
  readonly topics: Pick<TopicAdmin, "whenCreated">;
  readonly offsetsTopic: FoundTopic;
  readonly transactionTopic: FoundTopic;
}

type Coordinator = Input<typeof findCoordinatorResponse>["coordinators"][number];

/** The internal topic whose partition leaders are the coordinators. */
interface Partitioned {
  readonly topic: string;
  readonly partitions: number;
}

/** Where to find a coordinator: by partition, or nowhere, with the error. */
type Location = Partitioned | { readonly errorCode: ErrorCode; readonly message: string };

const KEYS_FROM = 4;
/**
 * How long a request waits for an internal topic to be created before the client has to retry. Many clients wait a
 * second before they do.
 */
const CREATION_WAIT_MS_MAX = 1000;
const GROUP = 0;
const TRANSACTION = 1;
const SHARE = 2;

/**
 * FindCoordinator, versions 0 to 6; from version 4 on for several keys at once (KIP-699).
 * The coordinator of a group or transactional id is the leader of its partition of the internal topic. If that topic is
 * missing, the request creates it and waits for it.
 * Source: KafkaApis.handleFindCoordinatorRequest (2.7.1 and 3.8.0).
 */
export function findCoordinatorRoute(services: FindCoordinatorServices): Route {
  const { metadata } = services;

  const requires = eachItem(findCoordinator, {
    items: "coordinatorKeys",
    results: "coordinators",
    actionOf: (key, { keyType }) => describeAction(keyType, key),
    whole: ({ keyType, key }, apiVersion) => {
      const action = apiVersion < KEYS_FROM ? describeAction(keyType, key) : undefined;
      return action === undefined ? [] : [action];
    },
  });

  return route(findCoordinator, requires, async (request, context) => {
    // A client that is denied every key must not cause the internal topic to be created.
    if (context.apiVersion >= KEYS_FROM && request.coordinatorKeys.length === 0)
      return { ...noCoordinator("", ErrorCode.NONE, null), coordinators: [] };
    const location = await locationOf(request.keyType);
    const locate = (key: string): Coordinator => {
      if ("errorCode" in location) return noCoordinator(key, location.errorCode, location.message);
      const { nodeId, what } = leaderFor(key, location);
      const at = endpointOf(metadata, context.listenerName, nodeId);
      if (at === undefined)
        return noCoordinator(key, ErrorCode.COORDINATOR_NOT_AVAILABLE, `${what} on listener ${context.listenerName}`);
      return { key, nodeId: at.id, host: at.host, port: at.port, errorCode: ErrorCode.NONE, errorMessage: null };
    };
    if (context.apiVersion < KEYS_FROM) return { ...locate(request.key), coordinators: [] };
    return {
      ...noCoordinator("", ErrorCode.NONE, null),
      coordinators: await context.pace.map(request.coordinatorKeys, locate),
    };
  });

  function leaderFor(
    key: string,
    { topic, partitions }: Partitioned,
  ): { readonly nodeId: number; readonly what: string } {
    const partition = partitionForKey(key, partitions);
    return {
      nodeId: metadata.partition(topic, partition)?.leader ?? -1,
      what: `partition ${partition} of ${topic} has no leader`,
    };
  }

  async function locationOf(keyType: number): Promise<Location> {
    try {
      if (keyType === GROUP) return await locationIn(services.offsetsTopic);
      if (keyType === TRANSACTION) return await locationIn(services.transactionTopic);
    } catch (error) {
      // ZooKeeper is unreachable; clients retry on this error.
      if (error instanceof OperationalError)
        return { errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE, message: error.message };
      throw error;
    }
    return {
      errorCode: ErrorCode.INVALID_REQUEST,
      message:
        keyType === SHARE
          ? "the state of a share group is at the group's coordinator, which key type 0 finds"
          : `key type ${keyType} is neither group (0) nor transaction (1)`,
    };
  }

  async function locationIn(topic: FoundTopic): Promise<Location> {
    const error = await topic.ensure();
    const created =
      error === ErrorCode.NONE ||
      (error === ErrorCode.LEADER_NOT_AVAILABLE &&
        (await services.topics.whenCreated(topic.name, 1, CREATION_WAIT_MS_MAX)));
    if (created) return { topic: topic.name, partitions: await topic.partitionCountForRouting() };
    return {
      errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
      message: `${topic.name} ${error === ErrorCode.LEADER_NOT_AVAILABLE ? "is being created" : "cannot be created yet"}`,
    };
  }
}

function noCoordinator(key: string, errorCode: ErrorCode, errorMessage: string | null): Coordinator {
  return { key, nodeId: -1, host: "", port: -1, errorCode, errorMessage };
}

function describeAction(keyType: number, key: string): Action | undefined {
  if (keyType === GROUP) return onGroup("Describe", key);
  return keyType === TRANSACTION ? onTransactionalId("Describe", key) : undefined;
}
