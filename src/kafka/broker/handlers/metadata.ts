import { ZERO_UUID } from "../../../codec/model.ts";
import type { Decoded, Input } from "../../../codec/schema.ts";
import { isAuthorized, onTopic, permits } from "../../network/authorizer.ts";
import { route, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, isInternalTopic } from "../../protocol/internal-topics.ts";
import { metadata, metadataResponse } from "../../protocol/messages/metadata.ts";
import { authorizedClusterOperations, authorizedOperations, NOT_REQUESTED } from "../security/authorized-operations.ts";
import type { MetadataCache, PartitionMetadata } from "../metadata/metadata-cache.ts";
import type { CoordinatorTopic } from "../topics/coordinator-topic.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { createTopicAction } from "./create-topics.ts";

export interface MetadataServices {
  readonly clusterId: string;
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly autoCreateTopics: boolean;
  /** Creates a topic with the broker's defaults. Resolves with the error code. */
  createTopic(topic: string): Promise<number>;
  readonly offsetsTopic: Pick<CoordinatorTopic, "ensure">;
  readonly transactionTopic: Pick<CoordinatorTopic, "ensure">;
}

type Request = Decoded<typeof metadata.request>;
type Response = Input<typeof metadataResponse>;
type Topic = Response["topics"][number];
type Partition = Topic["partitions"][number];

/** From this version on, a missing listener has a different error than a missing leader. */
const LISTENER_ERRORS_FROM = 6;
const TOPIC_IDS_FROM = 10;
const LOOK_UP_BY_ID_FROM = 12;
/** A cached response can take megabytes, and clients use few distinct versions. */
const CACHED_RESPONSES_MAX = 8;

/**
 * Metadata, versions 0 to 12. Returns the live brokers' endpoints for the request's listener, and topics with their
 * partitions and, from version 10, their ids. A topic being created is LEADER_NOT_AVAILABLE without partitions.
 * An internal topic is created whenever it is named, even if automatic creation is off.
 * Source: KafkaApis.handleTopicMetadataRequest (2.7.1 and 3.8.0), MetadataCache.getPartitionMetadata.
 */
export function metadataRoute(services: MetadataServices): Route {
  const cache = services.metadata;

  /** Responses to requests for all topics, which every client may send at once after a broker starts. */
  const cachedResponses = new Map<string, Promise<Response>>();
  cache.watch(() => {
    cachedResponses.clear();
    return false;
  });

  return route(metadata, "byHandler", async (request, context) => {
    const all = request.topics === null || (context.apiVersion === 0 && request.topics.length === 0);
    return all ? allTopics(request, context) : responseWith(await namedTopics(request, context), request, context);
  });

  function allTopics(request: Request, context: RequestContext): Promise<Response> {
    // Only clients that may see everything can share a response.
    if (!context.authorizer.isSuperUser(context.principal)) return describeAll(request, context);
    const key = [
      context.apiVersion,
      request.includeTopicAuthorizedOperations,
      request.includeClusterAuthorizedOperations,
      context.listenerName,
    ].join(" ");
    const known = cachedResponses.get(key);
    if (known !== undefined) return known;
    const response = describeAll(request, context);
    if (cachedResponses.size >= CACHED_RESPONSES_MAX) cachedResponses.clear();
    cachedResponses.set(key, response);
    const evict = (): boolean => cachedResponses.delete(key);
    // An id that is missing because ZooKeeper is down must appear once it is back.
    const lacksIds = ({ topics }: Response): boolean =>
      context.apiVersion >= TOPIC_IDS_FROM && topics.some(({ topicId }) => topicId === ZERO_UUID);
    response.then((described) => lacksIds(described) && evict(), evict);
    return response;
  }

  async function describeAll(request: Request, context: RequestContext): Promise<Response> {
    const visible = cache.topics.filter((name) => isAuthorized(context, onTopic("Describe", name)));
    const topics = await Promise.all(visible.map((name) => knownTopic(name, context)));
    const response = responseWith(topics, request, context);
    metadataResponse.encodeAhead(response, context.apiVersion);
    return response;
  }

  function responseWith(topics: readonly Topic[], request: Request, context: RequestContext): Response {
    return {
      brokers: cache.brokers.flatMap((broker) => {
        const endpoint = broker.endpoints.get(context.listenerName);
        return endpoint === undefined ? [] : [{ nodeId: broker.id, ...endpoint, rack: broker.rack }];
      }),
      clusterId: services.clusterId,
      controllerId: cache.controllerId ?? -1,
      topics: request.includeTopicAuthorizedOperations
        ? topics.map((topic) => ({
            ...topic,
            topicAuthorizedOperations:
              topic.name === null || topic.errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
                ? NOT_REQUESTED
                : authorizedOperations(context, { type: "Topic", name: topic.name }),
          }))
        : topics,
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? authorizedClusterOperations(context)
        : NOT_REQUESTED,
    };
  }

  async function namedTopics(request: Request, context: RequestContext): Promise<Topic[]> {
    const named = request.topics ?? [];
    const topics: Topic[] = [];
    const badId =
      context.apiVersion < LOOK_UP_BY_ID_FROM &&
      named.some((topic) => topic.name === null || topic.topicId !== ZERO_UUID);
    if (!badId) await services.topicIds.learn(named, cache);
    const seen = new Set<string>();
    for (const topic of named) {
      if (badId) topics.push(failedTopic(topic.name ?? "", ErrorCode.INVALID_REQUEST, topic.topicId));
      else if (topic.name === null || topic.topicId !== ZERO_UUID) topics.push(await topicById(topic.topicId, context));
      else if (!seen.has(topic.name))
        topics.push(await topicByName(topic.name, request.allowAutoTopicCreation, context));
      if (topic.name !== null) seen.add(topic.name);
    }
    return topics;
  }

  async function topicByName(name: string, mayCreate: boolean, context: RequestContext): Promise<Topic> {
    if (!permits(context, metadata, onTopic("Describe", name)))
      return { ...failedTopic(name, ErrorCode.TOPIC_AUTHORIZATION_FAILED), isInternal: false };
    if (cache.hasTopic(name)) return knownTopic(name, context);
    const autoCreates = mayCreate && services.autoCreateTopics;
    if (autoCreates && !permits(context, metadata, createTopicAction(name)))
      return failedTopic(name, ErrorCode.TOPIC_AUTHORIZATION_FAILED);
    if (isInternalTopic(name)) {
      const outcome = await (
        name === GROUP_METADATA_TOPIC ? services.offsetsTopic : services.transactionTopic
      ).ensure();
      return outcome === ErrorCode.NONE ? knownTopic(name, context) : failedTopic(name, outcome);
    }
    if (!autoCreates) return failedTopic(name, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    const error = await services.createTopic(name);
    return failedTopic(
      name,
      error === ErrorCode.NONE || error === ErrorCode.TOPIC_ALREADY_EXISTS ? ErrorCode.LEADER_NOT_AVAILABLE : error,
    );
  }

  async function topicById(id: string, context: RequestContext): Promise<Topic> {
    const name = services.topicIds.nameOf(id);
    if (name === undefined || !cache.hasTopic(name)) return failedTopic(null, ErrorCode.UNKNOWN_TOPIC_ID, id);
    if (!permits(context, metadata, onTopic("Describe", name)))
      return failedTopic(null, ErrorCode.TOPIC_AUTHORIZATION_FAILED, id);
    return knownTopic(name, context);
  }

  async function knownTopic(name: string, context: RequestContext): Promise<Topic> {
    const partitions = cache.partitions(name).map((partition) => describePartition(partition, context));
    const id = context.apiVersion < TOPIC_IDS_FROM ? undefined : await services.topicIds.idOf(name);
    return { errorCode: ErrorCode.NONE, name, topicId: id ?? ZERO_UUID, isInternal: isInternalTopic(name), partitions };
  }

  function describePartition(partition: PartitionMetadata, context: RequestContext): Partition {
    const reachable = (id: number): boolean => cache.broker(id)?.endpoints.has(context.listenerName) === true;
    // Version 0 can report a replica on a dead broker only by omitting it and setting an error.
    const shown = (ids: PartitionMetadata["isr"]): PartitionMetadata["isr"] =>
      context.apiVersion === 0 ? ids.filter(reachable) : ids;
    const { leader, leaderEpoch, replicas, isr, offlineReplicas } = partition;
    const replicaNodes = shown(replicas);
    const isrNodes = shown(isr);
    let leaderId = -1;
    let errorCode: number = ErrorCode.LEADER_NOT_AVAILABLE;
    if (reachable(leader)) {
      leaderId = leader;
      errorCode =
        replicaNodes.length < replicas.length || isrNodes.length < isr.length
          ? ErrorCode.REPLICA_NOT_AVAILABLE
          : ErrorCode.NONE;
    } else if (context.apiVersion >= LISTENER_ERRORS_FROM && cache.broker(leader) !== undefined)
      errorCode = ErrorCode.LISTENER_NOT_FOUND;
    return {
      errorCode,
      partitionIndex: partition.partition,
      leaderId,
      leaderEpoch,
      replicaNodes,
      isrNodes,
      offlineReplicas,
    };
  }
}

function failedTopic(name: string | null, errorCode: number, topicId: string = ZERO_UUID): Topic {
  return { errorCode, name, topicId, isInternal: name !== null && isInternalTopic(name), partitions: [] };
}
