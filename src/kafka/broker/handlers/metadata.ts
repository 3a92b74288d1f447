import { ZERO_UUID } from "../../../codec/model.ts";
import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Pace } from "../../../host/scheduler/pace.ts";
import type { StateClient } from "../../../host/state-holders.ts";
import { isAuthorized, onTopic, permits } from "../../network/authorizer.ts";
import { route, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC, isInternalTopic } from "../../protocol/internal-topics.ts";
import { metadata, metadataResponse } from "../../protocol/messages/metadata.ts";
import { topicNameProblem } from "../../protocol/topic-name.ts";
import { authorizedClusterOperations, authorizedOperations, NOT_REQUESTED } from "../security/authorized-operations.ts";
import type { MetadataCache, PartitionMetadata } from "../metadata/metadata-cache.ts";
import type { CoordinatorTopic } from "../topics/coordinator-topic.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";
import { createTopicAction } from "./create-topics.ts";
import type { Changer } from "../../network/change-log.ts";

export interface MetadataServices {
  readonly clusterId: string;
  readonly metadata: MetadataCache;
  readonly topicIds: TopicIds;
  readonly autoCreateTopics: boolean;
  /** Creates a topic with the broker's defaults. Resolves with the error code. */
  createTopic(topic: string, pace: Pace, client: StateClient & Changer): Promise<number>;
  readonly offsetsTopic: Pick<CoordinatorTopic, "ensure">;
  readonly transactionTopic: Pick<CoordinatorTopic, "ensure">;
}

type Request = Decoded<typeof metadata.request>;
type Response = Input<typeof metadataResponse>;
type Topic = Response["topics"][number];
type Partition = Topic["partitions"][number];

/** From this version on, a missing listener has a different error than a missing leader. */
export const LISTENER_ERRORS_FROM = 6;
const TOPIC_IDS_FROM = 10;
const LOOK_UP_BY_ID_FROM = 12;
/** A cached response can take megabytes, and clients use few distinct versions. */
const CACHED_RESPONSES_MAX = 8;
/** Further topics of a request get LEADER_NOT_AVAILABLE, and are created when the client asks again. */
const AUTO_CREATIONS_MAX = 1000;

/**
 * Metadata, versions 0 to 13. Returns the live brokers' endpoints for the request's listener, and topics with their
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
    const response = describeAll(request, context).then(async (described) => {
      await context.pace.run(metadataResponse.encodeAheadInSteps(described, context.apiVersion));
      return described;
    });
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
    const { pace } = context;
    const visible = await pace.filter(cache.topics, (name) => isAuthorized(context, onTopic("Describe", name)));
    const topics = await pace.map(visible, (name) => knownTopic(name, context));
    // A topic may have been deleted during a pause.
    return responseWith(
      topics.filter(({ errorCode }) => errorCode === ErrorCode.NONE),
      request,
      context,
    );
  }

  async function responseWith(topics: readonly Topic[], request: Request, context: RequestContext): Promise<Response> {
    return {
      brokers: cache.brokers.flatMap((broker) => {
        const endpoint = broker.endpoints.get(context.listenerName);
        return endpoint === undefined ? [] : [{ nodeId: broker.id, ...endpoint, rack: broker.rack }];
      }),
      clusterId: services.clusterId,
      controllerId: cache.controllerId ?? -1,
      topics: request.includeTopicAuthorizedOperations
        ? await context.pace.map(topics, (topic) => ({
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
    const { pace } = context;
    const badId =
      context.apiVersion < LOOK_UP_BY_ID_FROM &&
      named.some((topic) => topic.name === null || topic.topicId !== ZERO_UUID);
    if (badId)
      return pace.map(named, ({ name, topicId }) => failedTopic(name ?? "", ErrorCode.INVALID_REQUEST, topicId));
    await services.topicIds.learn(named, cache);
    const seen = new Set<string>();
    const creations = {
      isAllowed: request.allowAutoTopicCreation && services.autoCreateTopics,
      left: AUTO_CREATIONS_MAX,
    };
    const topics: Topic[] = [];
    for (const { name, topicId } of named) {
      if (pace.spend(1 + ((name?.length ?? 0) >> 8))) await pace.pause();
      const isById = name === null || topicId !== ZERO_UUID;
      // A client that may not describe a topic must not learn that an id and a name belong together.
      const known = isById ? services.topicIds.nameOf(topicId) : name;
      const isNamed = known !== undefined && (!isById || isAuthorized(context, onTopic("Describe", known)));
      const key = isNamed ? `name ${known}` : `id ${topicId}`;
      if (seen.has(key)) continue;
      seen.add(key);
      topics.push(await (isById ? topicById(topicId, context) : topicByName(name, creations, context)));
    }
    return topics;
  }

  async function topicByName(
    name: string,
    creations: { readonly isAllowed: boolean; left: number },
    context: RequestContext,
  ): Promise<Topic> {
    if (!permits(context, metadata, onTopic("Describe", name)))
      return { ...failedTopic(name, ErrorCode.TOPIC_AUTHORIZATION_FAILED), isInternal: false };
    if (cache.hasTopic(name)) return knownTopic(name, context);
    const autoCreates = creations.isAllowed;
    if (autoCreates && !permits(context, metadata, createTopicAction(name)))
      return failedTopic(name, ErrorCode.TOPIC_AUTHORIZATION_FAILED);
    if (isInternalTopic(name)) {
      const outcome = await (
        name === GROUP_METADATA_TOPIC ? services.offsetsTopic : services.transactionTopic
      ).ensure();
      return outcome === ErrorCode.NONE ? knownTopic(name, context) : failedTopic(name, outcome);
    }
    if (topicNameProblem(name) !== undefined) return failedTopic(name, ErrorCode.INVALID_TOPIC_EXCEPTION);
    if (!autoCreates) return failedTopic(name, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    const error = creations.left-- > 0 ? await services.createTopic(name, context.pace, context) : ErrorCode.NONE;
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
    if (!cache.hasTopic(name)) return failedTopic(name, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
    const partitions = await context.pace.map(cache.partitions(name), (partition) =>
      describePartition(cache, partition, context),
    );
    const id = context.apiVersion < TOPIC_IDS_FROM ? undefined : await services.topicIds.idOf(name);
    return { errorCode: ErrorCode.NONE, name, topicId: id ?? ZERO_UUID, isInternal: isInternalTopic(name), partitions };
  }
}

/** A partition as this version of Metadata shows it on this listener. */
export function describePartition(
  cache: MetadataCache,
  partition: PartitionMetadata,
  context: Pick<RequestContext, "listenerName" | "apiVersion">,
): Partition {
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

function failedTopic(name: string | null, errorCode: number, topicId: string = ZERO_UUID): Topic {
  return { errorCode, name, topicId, isInternal: name !== null && isInternalTopic(name), partitions: [] };
}
