import { defaultOf, type Field, type Fields } from "../../codec/model.ts";
import type { Decoded, Input } from "../../codec/schema.ts";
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
  offsetCommit: topicsOf,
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
  alterReplicaLogDirs: ({ dirs }) => ({
    results: dirs.flatMap(({ topics }) =>
      topics.map(({ name, partitions }) => ({
        topicName: name,
        partitions: partitions.map((partitionIndex) => ({ partitionIndex })),
      })),
    ),
  }),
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
};

const outlinerByKey = new Map(
  Object.entries(apis).map(([name, { key }]) => [key, OUTLINERS[name as keyof typeof apis] as Outliner<Api>]),
);

/**
 * The reply that fails a whole request: every error code of the response is set, for each item that the request names.
 * A Produce with acks=0 has no response, so closing the connection is the only way to tell its client.
 */
export function errorReply(api: Api, request: Decoded<Api["request"]>, version: number, code: ErrorCode): Reply<Api> {
  if (api.key === apis.produce.key && request["acks"] === 0) return closeConnection;
  const outline = outlinerByKey.get(api.key)?.(request, version) ?? {};
  return complete(api.response.fields, outline, code);
}

type Struct = Readonly<Record<string, unknown>>;

function complete(fields: Fields, outline: Struct, code: ErrorCode): Struct {
  const valueOf = (name: string, field: Field): unknown => {
    const { type } = field;
    const given = outline[name];
    if (name === "errorCode" || name === "partitionErrorCode") return code;
    // Without a message, clients print their own text for the code.
    if (name === "errorMessage") return null;
    if (given === undefined) return isUnknownNumber(name, field) ? -1 : defaultOf(field);
    if (type.kind !== "array" || type.element.kind !== "struct") return given;
    const { element } = type;
    return (given as readonly Struct[]).map((item) => complete(element.fields, item, code));
  };
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, valueOf(name, field)]));
}

/** Offsets, ids and epochs are -1 in an error, because 0 would be a valid one. */
function isUnknownNumber(name: string, field: Field): boolean {
  return field.default === undefined && defaultOf(field) === 0 && !/^throttleTimeMs$|ErrorCode$/.test(name);
}
