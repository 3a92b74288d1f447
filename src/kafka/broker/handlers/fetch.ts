import { ZERO_UUID } from "../../../codec/model.ts";
import type { Decoded, Input } from "../../../codec/schema.ts";
import type { Clock, Timers } from "../../../host/clock.ts";
import type { BufferPool } from "../../../lib/buffer-pool.ts";
import type { TopicConfig } from "../../config/topic-config.ts";
import type { RecordWork } from "../../log/work/record-work.ts";
import { onCluster, onTopic, orAsBroker, permits } from "../../network/authorizer.ts";
import { route, type Handler, type RequestContext, type Route } from "../../network/request.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { fetch, type fetchResponse } from "../../protocol/messages/fetch.ts";
import {
  failedFetch,
  fetchFrom,
  LOG_COPY_REPLICA_ID,
  type Fetched,
  type FetchOptions,
} from "../../replication/fetch.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { closestFollower } from "../../replication/replica-selector.ts";
import { fetchMessages, type MessageTarget } from "../fetch/fetch-messages.ts";
import type { FetchedPartition, FetchPartition, FetchSessions } from "../fetch/fetch-sessions.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";
import type { TopicIds } from "../metadata/topic-ids.ts";

export interface FetchServices {
  readonly metadata: MetadataCache;
  readonly replicas: ReplicaManager;
  readonly sessions: FetchSessions;
  readonly topicIds: TopicIds;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly work: RecordWork;
  /** The pool that a response's record buffers come from. */
  readonly buffers: BufferPool;
  configOf(topic: string): Pick<TopicConfig, "compressionType" | "messageDownconversionEnable">;
  /** fetch.max.bytes */
  readonly fetchBytesMax: number;
}

/** Consumers read only message format 0 before this version, and format 1 from it on. */
const FORMAT_1_FROM = 2;
/** Earlier versions have only per-partition size limits, and none for the whole response. */
const RESPONSE_LIMIT_FROM = 3;
const BATCHES_FROM = 4;
const STORAGE_ERROR_FROM = 6;
const ZSTD_FROM = 10;
const TOPIC_IDS_FROM = 13;
const SESSIONS_FROM = 7;
/** From here on consumers may read from any replica (KIP-392). */
const ANY_REPLICA_FROM = 11;
const READ_COMMITTED = 1;
/**
 * A response stays in memory until the socket takes it, whereas a JVM broker sends from the page cache. Concurrent
 * fetches therefore share about this many bytes, and each gets at least SHARE_BYTES_MIN (the default of
 * max.partition.fetch.bytes).
 */
const RESPONSES_BYTES = 128 * 1024 * 1024;
const SHARE_BYTES_MIN = 1024 * 1024;
/** Errors that Kafka does not count as failed fetches. Source: ReplicaManager.readFromLocalLog. */
const EXPECTED = new Set<ErrorCode>([
  ErrorCode.NONE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_LEADER_EPOCH,
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.REPLICA_NOT_AVAILABLE,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.OFFSET_OUT_OF_RANGE,
]);
const CONSUMER = -1;
const CLUSTER_ACTION = onCluster("ClusterAction");

type Request = Decoded<typeof fetch.request>;
type TopicResponse = Input<typeof fetchResponse>["responses"][number];

/**
 * Fetch, versions 0 to 16. Waits up to max_wait_ms for min_bytes. Versions up to 3 return legacy messages instead of
 * batches, sessions start with version 7 and topic ids with 13. Followers may use versions up to 12, the one of
 * inter.broker.protocol.version 2.7.
 * Source: KafkaApis.handleFetchRequest, ReplicaManager.fetchMessages.
 */
export function fetchRoute(services: FetchServices): Route {
  /** Fetches from consumers and followers whose responses have not been sent yet. */
  let requestsInFlight = 0;
  const handle: Handler<typeof fetch> = async (request, context) => {
    requestsInFlight += 1;
    try {
      return replicaIdOf(request) >= 0
        ? await fetchAsReplica(services, request, context)
        : await fetchAsConsumer(request, context);
    } catch (error) {
      requestsInFlight -= 1;
      throw error;
    }
  };
  const fetchAsConsumer = async (request: Request, context: RequestContext): Promise<Input<typeof fetchResponse>> => {
    const { apiVersion } = context;
    const byTopicId = apiVersion >= TOPIC_IDS_FROM;
    const begun = services.sessions.begin(
      {
        sessionId: apiVersion < SESSIONS_FROM ? 0 : request.sessionId,
        sessionEpoch: apiVersion < SESSIONS_FROM ? -1 : request.sessionEpoch,
        byTopicId,
        partitions: partitionsOf(request),
        forgotten: request.forgottenTopicsData.flatMap(({ topic, topicId, partitions }) =>
          partitions.map((partition) => ({ topic, topicId, partition })),
        ),
      },
      services.clock.monotonicMs(),
    );
    if (typeof begun === "number") return { errorCode: begun, responses: [] };
    const quotaBytes = context.meter?.admitFetch() ?? Infinity;
    if (quotaBytes === 0) return { sessionId: begun.throttledSessionId, responses: [] };
    // Resolved for every request of a session, because a topic may have been created or recreated since the last one.
    if (byTopicId) await services.topicIds.learn(begun.partitions, services.metadata);
    const committed = request.isolationLevel === READ_COMMITTED ? "lastStableOffset" : "highWatermark";
    const options: FetchOptions = {
      bound: replicaIdOf(request) === LOG_COPY_REPLICA_ID ? "end" : committed,
      leaderOnly: apiVersion < ANY_REPLICA_FROM,
      minBytes: Math.min(request.minBytes, quotaBytes),
      maxBytes: Math.min(
        request.maxBytes,
        quotaBytes,
        services.fetchBytesMax,
        Math.max(SHARE_BYTES_MIN, Math.floor(RESPONSES_BYTES / requestsInFlight)),
      ),
      maxWaitMs: request.maxWaitMs,
      firstBatch: apiVersion < RESPONSE_LIMIT_FROM ? "whole each" : "whole once",
    };
    const mayRead = readCheck(request, context);
    let targets = begun.partitions.map((partition) => targetOf(services, partition, apiVersion, mayRead));
    if (request.rackId !== "" && services.replicas.isRackAware)
      targets = redirected(targets, services.metadata, request.rackId, context.listenerName);
    const fetched =
      apiVersion < BATCHES_FROM
        ? await fetchMessages(targets, { ...options, magic: apiVersion < FORMAT_1_FROM ? 0 : 1 }, services)
        : await fetchFrom(targets, options, services.timers);
    count(targets, fetched);
    const { sessionId, included } = begun.finish(fetched.map(toSessionResult));
    const results = begun.partitions.flatMap(({ topic, topicId, partition }, index) => {
      const one = fetched[index];
      return one !== undefined && included[index] === true ? [{ topic, topicId, partition, fetched: one }] : [];
    });
    return { sessionId, responses: grouped(results, apiVersion) };
  };
  return route(fetch, "byHandler", handle, {
    purposeOf: (request) => (replicaIdOf(request) >= 0 ? "FetchFollower" : "FetchConsumer"),
    releaseResponse: ({ responses }, apiVersion, wasSent) => {
      requestsInFlight -= 1;
      // Down-converted chunks do not map one to one to pooled buffers, so they are not released.
      if (apiVersion < BATCHES_FROM || !wasSent) return;
      for (const { partitions } of responses)
        for (const { records } of partitions) for (const chunk of records ?? []) services.buffers.release(chunk);
    },
  });
}

function count(targets: readonly MessageTarget[], fetched: readonly Fetched[]): void {
  for (const [index, { partition }] of targets.entries()) {
    const one = fetched[index];
    if (one !== undefined && typeof partition !== "number")
      partition.traffic.fetched(one.bytes, !EXPECTED.has(one.error));
  }
}

/** A follower's broker id, -1 for a consumer or -2 for a debugging consumer. Version 15 moved the field. */
export function replicaIdOf(request: Request): number {
  return request.replicaId === CONSUMER ? request.replicaState.replicaId : request.replicaId;
}

/**
 * The fetch takes effect as an acknowledgement before the first await. Brokers with inter.broker.protocol.version 2.7
 * never fetch by topic id.
 */
async function fetchAsReplica(
  { replicas, fetchBytesMax }: FetchServices,
  request: Request,
  context: RequestContext,
): Promise<Input<typeof fetchResponse>> {
  if (!permits(context, fetch, CLUSTER_ACTION)) return deniedToReplica(request, context.apiVersion);
  if (context.apiVersion >= TOPIC_IDS_FROM) return { errorCode: ErrorCode.INVALID_REQUEST, responses: [] };
  const { errorCode, sessionId, partitions } = await replicas.sessions.fetch({
    replicaId: replicaIdOf(request),
    clientId: context.clientId ?? "",
    sessionId: context.apiVersion < SESSIONS_FROM ? 0 : request.sessionId,
    sessionEpoch: context.apiVersion < SESSIONS_FROM ? -1 : request.sessionEpoch,
    minBytes: request.minBytes,
    maxBytes: Math.min(request.maxBytes, fetchBytesMax),
    maxWaitMs: request.maxWaitMs,
    partitions: partitionsOf(request),
    forgotten: request.forgottenTopicsData.flatMap(({ topic, partitions: forgotten }) =>
      forgotten.map((partition) => ({ topic, partition })),
    ),
  });
  for (const { fetched } of partitions) replicas.traffic.replicationBytesOut += fetched.bytes;
  return {
    errorCode,
    sessionId,
    responses: grouped(
      partitions.map(({ topic, partition, fetched }) => ({ topic, topicId: ZERO_UUID, partition, fetched })),
      context.apiVersion,
    ),
  };
}

function partitionsOf(request: Request): FetchPartition[] {
  return request.topics.flatMap(({ topic, topicId, partitions }) =>
    partitions.map(
      ({ partition, currentLeaderEpoch, fetchOffset, lastFetchedEpoch, logStartOffset, partitionMaxBytes }) => ({
        topic,
        topicId,
        partition,
        currentLeaderEpoch,
        fetchOffset,
        lastFetchedEpoch,
        logStartOffset,
        maxBytes: partitionMaxBytes,
      }),
    ),
  );
}

function targetOf(
  services: FetchServices,
  requested: FetchPartition,
  apiVersion: number,
  mayRead: ReadCheck,
): MessageTarget {
  const { fetchOffset, currentLeaderEpoch, lastFetchedEpoch, maxBytes } = requested;
  const target = (partition: MessageTarget["partition"], convertible = true): MessageTarget => ({
    partition,
    fetchOffset,
    currentLeaderEpoch,
    lastFetchedEpoch,
    maxBytes,
    convertible,
  });
  const topic = topicNameOf(services.topicIds, requested);
  if (topic === undefined) return target(ErrorCode.UNKNOWN_TOPIC_ID);
  if (mayRead?.(topic) === false) return target(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  if (services.metadata.partition(topic, requested.partition) === undefined)
    return target(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION);
  const partition = services.replicas.find(topic, requested.partition);
  if (apiVersion >= ZSTD_FROM || typeof partition === "number") return target(partition);
  const { compressionType, messageDownconversionEnable } = services.configOf(topic);
  return compressionType === "zstd"
    ? target(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)
    : target(partition, messageDownconversionEnable);
}

/** Names a follower for each partition that has one in the consumer's rack and on its listener. */
function redirected(
  targets: readonly MessageTarget[],
  metadata: MetadataCache,
  rack: string,
  listenerName: string,
): MessageTarget[] {
  const isInRack = (id: number): boolean => {
    const broker = metadata.broker(id);
    return broker?.rack === rack && broker.endpoints.has(listenerName);
  };
  return targets.map((target) =>
    typeof target.partition === "number"
      ? target
      : { ...target, preferredReplica: closestFollower(target.partition, target.fetchOffset, isInRack) },
  );
}

function toSessionResult(fetched: Fetched): FetchedPartition {
  return {
    errorCode: fetched.error,
    highWatermark: fetched.highWatermark,
    logStartOffset: fetched.logStartOffset,
    recordBytes: fetched.bytes,
    diverging: fetched.diverging !== undefined,
    hasPreferredReplica: fetched.preferredReplica !== undefined,
  };
}

/** Groups consecutive partitions of the same topic under one entry. */
function grouped(
  results: readonly (Pick<FetchPartition, "topic" | "topicId" | "partition"> & { readonly fetched: Fetched })[],
  apiVersion: number,
): TopicResponse[] {
  const topics: { topic: string; topicId: string; partitions: TopicResponse["partitions"][number][] }[] = [];
  for (const { topic, topicId, partition, fetched } of results) {
    let last = topics.at(-1);
    if (last === undefined || last.topic !== topic || last.topicId !== topicId)
      topics.push((last = { topic, topicId, partitions: [] }));
    last.partitions.push(describe(partition, fetched, apiVersion));
  }
  return topics;
}

/**
 * `records` is never null, because that breaks 2.7.1 followers. Consumers before STORAGE_ERROR_FROM treat an unknown
 * error code as fatal.
 */
function describe(partitionIndex: number, fetched: Fetched, apiVersion: number): TopicResponse["partitions"][number] {
  const error =
    fetched.error === ErrorCode.KAFKA_STORAGE_ERROR && apiVersion < STORAGE_ERROR_FROM
      ? ErrorCode.NOT_LEADER_OR_FOLLOWER
      : fetched.error;
  const { highWatermark, lastStableOffset, logStartOffset, abortedTransactions, chunks, diverging } = fetched;
  const response = {
    partitionIndex,
    errorCode: error,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    abortedTransactions,
    records: chunks,
  };
  if (fetched.preferredReplica !== undefined) return { ...response, preferredReadReplica: fetched.preferredReplica };
  return diverging === undefined
    ? response
    : { ...response, divergingEpoch: { epoch: diverging.epoch, endOffset: diverging.endOffset } };
}

/** Undefined for a client that may read every topic. */
type ReadCheck = ((topic: string) => boolean) | undefined;

/** Applies to every partition of a session, in each request: ACLs change, and any client can name a session's id. */
function readCheck(request: Request, context: RequestContext): ReadCheck {
  if (context.authorizer.isSuperUser(context.principal)) return undefined;
  if (replicaIdOf(request) === CONSUMER) return (topic) => permits(context, fetch, onTopic("Read", topic));
  return (topic) => permits(context, fetch, orAsBroker(onTopic("Read", topic)));
}

/** No session is touched. A follower that had one is made to list its partitions, so that it learns of the denial. */
function deniedToReplica(request: Request, apiVersion: number): Input<typeof fetchResponse> {
  if (apiVersion >= SESSIONS_FROM && request.sessionEpoch > 0)
    return { errorCode: ErrorCode.FETCH_SESSION_ID_NOT_FOUND, responses: [] };
  const fetched = failedFetch(ErrorCode.TOPIC_AUTHORIZATION_FAILED);
  return {
    responses: grouped(
      partitionsOf(request).map((partition) => ({ ...partition, fetched })),
      apiVersion,
    ),
  };
}

function topicNameOf(topicIds: TopicIds, { topic, topicId }: FetchPartition): string | undefined {
  return topicId === ZERO_UUID ? topic : topicIds.nameOf(topicId);
}
