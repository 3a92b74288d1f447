import { defaultOf, type Field, type Fields } from "../../codec/model.ts";
import type { Decoded, Input } from "../../codec/schema.ts";
import { runSteps, type Steps } from "../../lib/async/steps.ts";
import type { Api } from "../protocol/api.ts";
import { apis } from "../protocol/apis.ts";
import type { ErrorCode } from "../protocol/error-codes.ts";
import { closeConnection, type Reply } from "./request.ts";

/** A response with only the fields that say which topic, partition or other item each entry is about. */
type Outline<T> = T extends readonly (infer Item)[]
  ? readonly Outline<Item>[]
  : T extends string | number | bigint
    ? T
    : { readonly [K in keyof T]?: Outline<T[K]> };

type Outliner<A extends Api> = (request: Decoded<A["request"]>, version: number) => Outline<Input<A["response"]>>;

const noItems = (): object => ({});

function topicsOf(request: {
  readonly topics: readonly { name: string; partitions: readonly { partitionIndex: number }[] }[];
}): { topics: { name: string; partitions: { partitionIndex: number }[] }[] } {
  return {
    topics: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex })),
    })),
  };
}

function indexedTopicsOf(request: {
  readonly topics: readonly { name: string; partitionIndexes: readonly number[] }[];
}): ReturnType<typeof topicsOf> {
  return {
    topics: request.topics.map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex })),
    })),
  };
}

interface ShareStateTopic {
  readonly topicId: string;
  readonly partitions: readonly { readonly partition: number }[];
}

function shareStatesOf({ topics }: { readonly topics: readonly ShareStateTopic[] }): { results: ShareStateTopic[] } {
  return {
    results: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => ({ partition })),
    })),
  };
}

interface Resource {
  readonly resourceType: number;
  readonly resourceName: string;
}

function resourcesOf({ resources }: { readonly resources: readonly Resource[] }): Resource[] {
  return resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName }));
}

function partitionsOf(
  topicName: string,
  partitions: readonly (number | { readonly partitionIndex: number })[],
): { topicName: string; partitionIndex: number }[] {
  return partitions.map((each) => ({
    topicName,
    partitionIndex: typeof each === "number" ? each : each.partitionIndex,
  }));
}

/** Source: getErrorResponse in each class of org.apache.kafka.common.requests. */
const OUTLINERS: { readonly [Name in keyof typeof apis]: Outliner<(typeof apis)[Name]> } = {
  produce: ({ topicData }) => ({
    responses: topicData.map(({ name, partitionData }) => ({
      name,
      partitionResponses: partitionData.map(({ index }) => ({ index })),
    })),
  }),
  fetch: ({ sessionId, topics }, version) => ({
    sessionId,
    responses: (version < 13 ? topics : []).map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partitionIndex: partition })),
    })),
  }),
  listOffsets: topicsOf,
  metadata: ({ topics }) => ({ topics: (topics ?? []).map(({ name, topicId }) => ({ name: name ?? "", topicId })) }),
  leaderAndIsr: ({ ungroupedPartitionStates, topicStates }) => ({
    partitionErrors: [
      ...ungroupedPartitionStates.flatMap((state) => partitionsOf(state.topicName, [state])),
      ...topicStates.flatMap(({ topicName, partitionStates }) => partitionsOf(topicName, partitionStates)),
    ],
  }),
  stopReplica: ({ ungroupedPartitions, topics, topicStates }) => ({
    partitionErrors: [
      ...ungroupedPartitions,
      ...topics.flatMap(({ name, partitionIndexes }) => partitionsOf(name, partitionIndexes)),
      ...topicStates.flatMap(({ topicName, partitionStates }) => partitionsOf(topicName, partitionStates)),
    ],
  }),
  updateMetadata: noItems,
  controlledShutdown: noItems,
  offsetCommit: ({ topics }) => ({
    topics: topics.map(({ name, topicId, partitions }) => ({
      name,
      topicId,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex })),
    })),
  }),
  offsetFetch: ({ topics, groups }, version) => ({
    topics: (version < 2 ? (topics ?? []) : []).map(({ name, partitionIndexes }) => ({
      name,
      partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex })),
    })),
    groups: groups.map(({ groupId }) => ({ groupId })),
  }),
  findCoordinator: ({ coordinatorKeys }) => ({ coordinators: coordinatorKeys.map((key) => ({ key })) }),
  joinGroup: noItems,
  heartbeat: noItems,
  leaveGroup: noItems,
  syncGroup: noItems,
  describeGroups: ({ groups }) => ({ groups: groups.map((groupId) => ({ groupId })) }),
  consumerGroupHeartbeat: () => ({ memberEpoch: 0, heartbeatIntervalMs: 0 }),
  consumerGroupDescribe: ({ groupIds }) => ({ groups: groupIds.map((groupId) => ({ groupId })) }),
  listGroups: noItems,
  apiVersions: noItems,
  createTopics: ({ topics }) => ({ topics: topics.map(({ name }) => ({ name })) }),
  deleteTopics: ({ topics, topicNames }) => ({ responses: [...topics, ...topicNames.map((name) => ({ name }))] }),
  deleteRecords: topicsOf,
  initProducerId: noItems,
  offsetForLeaderEpoch: ({ topics }) => ({
    topics: topics.map(({ topic, partitions }) => ({
      topic,
      partitions: partitions.map(({ partition }) => ({ partition })),
    })),
  }),
  addPartitionsToTxn: ({ v3AndBelowTopics }) => ({
    resultsByTopicV3AndBelow: v3AndBelowTopics.map(({ name, partitions }) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex })),
    })),
  }),
  addOffsetsToTxn: noItems,
  endTxn: noItems,
  writeTxnMarkers: ({ markers }) => ({
    markers: markers.map((marker) => ({ producerId: marker.producerId, ...indexedTopicsOf(marker) })),
  }),
  txnOffsetCommit: topicsOf,
  describeAcls: noItems,
  createAcls: ({ creations }) => ({ results: creations.map(noItems) }),
  deleteAcls: ({ filters }) => ({ filterResults: filters.map(noItems) }),
  describeConfigs: (request) => ({ results: resourcesOf(request) }),
  alterConfigs: (request) => ({ responses: resourcesOf(request) }),
  alterReplicaLogDirs: ({ dirs }) => {
    // Several directories may name a partition.
    const named = new Map<string, number[]>();
    for (const { topics } of dirs) {
      for (const { name, partitions } of topics) {
        const before = named.get(name);
        if (before === undefined) named.set(name, partitions.slice());
        else for (const partition of partitions) before.push(partition);
      }
    }
    return {
      results: Array.from(named, ([topicName, all]) => ({
        topicName,
        partitions: (all.length > 1 ? [...new Set(all)] : all).map((partitionIndex) => ({ partitionIndex })),
      })),
    };
  },
  describeLogDirs: noItems,
  createPartitions: ({ topics }) => ({ results: topics.map(({ name }) => ({ name })) }),
  deleteGroups: ({ groupsNames }) => ({ results: groupsNames.map((groupId) => ({ groupId })) }),
  electLeaders: ({ topicPartitions }) => ({
    replicaElectionResults: (topicPartitions ?? []).map(({ topic, partitions }) => ({
      topic,
      partitionResult: partitions.map((partitionId) => ({ partitionId })),
    })),
  }),
  incrementalAlterConfigs: (request) => ({ responses: resourcesOf(request) }),
  alterPartitionReassignments: (request) => ({ responses: topicsOf(request).topics }),
  listPartitionReassignments: noItems,
  offsetDelete: noItems,
  describeClientQuotas: noItems,
  alterClientQuotas: ({ entries }) => ({ entries: entries.map(({ entity }) => ({ entity })) }),
  saslHandshake: noItems,
  saslAuthenticate: noItems,
  describeUserScramCredentials: ({ users }) => ({ results: (users ?? []).map(({ name }) => ({ user: name })) }),
  alterUserScramCredentials: ({ deletions, upsertions }) => ({
    results: [...new Set([...deletions, ...upsertions].map(({ name }) => name))].toSorted().map((user) => ({ user })),
  }),
  alterIsr: noItems,
  describeCluster: noItems,
  describeProducers: indexedTopicsOf,
  describeTransactions: ({ transactionalIds }) => ({
    transactionStates: transactionalIds.map((transactionalId) => ({ transactionalId })),
  }),
  listTransactions: noItems,
  listConfigResources: noItems,
  describeTopicPartitions: ({ topics }) => ({ topics: topics.map(({ name }) => ({ name })) }),
  shareGroupHeartbeat: () => ({ memberEpoch: 0, heartbeatIntervalMs: 0 }),
  shareGroupDescribe: ({ groupIds }) => ({ groups: groupIds.map((groupId) => ({ groupId })) }),
  shareFetch: noItems,
  shareAcknowledge: noItems,
  readShareGroupState: shareStatesOf,
  writeShareGroupState: shareStatesOf,
  streamsGroupHeartbeat: noItems,
  describeShareGroupOffsets: ({ groups }) => ({ groups: groups.map(({ groupId }) => ({ groupId })) }),
  alterShareGroupOffsets: noItems,
  deleteShareGroupOffsets: noItems,
};

const outlinerByKey = new Map(
  Object.entries(apis).map(([name, { key }]) => [key, OUTLINERS[name as keyof typeof apis] as Outliner<Api>]),
);

/**
 * The reply that fails a whole request: every error code of the response is set, for each item that the request names.
 * A Produce with acks=0 has no response, so closing the connection is the only way to tell its client.
 */
export function errorReply(api: Api, request: Decoded<Api["request"]>, version: number, code: ErrorCode): Reply<Api> {
  return runSteps(errorReplyInSteps(api, request, version, code));
}

export function* errorReplyInSteps(...[api, request, version, code]: Parameters<typeof errorReply>): Steps<Reply<Api>> {
  if (api.key === apis.produce.key && request["acks"] === 0) return closeConnection;
  const outline = outlinerByKey.get(api.key)?.(request, version) ?? {};
  const [reply] = yield* complete([outline], templateOf(api.response.fields, code));
  return reply as Struct;
}

type Struct = Readonly<Record<string, unknown>>;

/** A failed item without what identifies it, and the templates of its lists of further items. */
interface Template {
  readonly values: Struct;
  readonly lists: readonly (readonly [string, Template])[];
}

function templateOf(fields: Fields, code: ErrorCode): Template {
  const valueOf = (name: string, field: Field): unknown => {
    if (name === "errorCode" || name === "partitionErrorCode") return code;
    // Without a message, clients print their own text for the code.
    if (name === "errorMessage") return null;
    return isUnknownNumber(name, field) ? -1 : defaultOf(field);
  };
  const entries = Object.entries(fields);
  return {
    values: Object.fromEntries(entries.map(([name, field]) => [name, valueOf(name, field)])),
    lists: entries.flatMap(([name, { type }]) =>
      type.kind === "array" && type.element.kind === "struct"
        ? [[name, templateOf(type.element.fields, code)] as const]
        : [],
    ),
  };
}

function* complete(outlines: readonly Struct[], { values, lists }: Template): Steps<Struct[]> {
  const items: Struct[] = [];
  for (const outline of outlines) {
    const item: Record<string, unknown> = Object.assign({}, values, outline);
    for (const [name, template] of lists)
      if (outline[name] !== undefined) item[name] = yield* complete(outline[name] as Struct[], template);
    items.push(item);
    yield 0.5;
  }
  return items;
}

/** Offsets, ids and epochs are -1 in an error, because 0 would be a valid one. */
function isUnknownNumber(name: string, field: Field): boolean {
  return field.default === undefined && defaultOf(field) === 0 && !/^throttleTimeMs$|ErrorCode$/.test(name);
}
