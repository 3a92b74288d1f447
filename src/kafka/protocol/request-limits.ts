import type { Api } from "./api.ts";
import { apis } from "./apis.ts";

export { STRING_BYTES_MAX } from "../../codec/reader.ts";

/** What one request of each API may hold. docs/reference/limits.md explains the figures, and `Reader` how items are counted. */

/** For requests that have no list, or only short ones. */
export const FEW_ITEMS = 10_000;
/** One entry for each of 100,000 partitions, even if each is a topic of its own. */
const PARTITIONS = 250_000;
/** The topics and partitions of one group member, which the coordinator handles in one turn of the event loop. */
const MEMBER_ITEMS = 50_000;
/** 100,000 partitions, with the replicas or configs of each. */
const PARTITION_DETAILS = 1_000_000;
/** Twice the UpdateMetadata of 200,000 partitions with five replicas each. */
const CLUSTER_STATE = 4_400_000;

const TOPIC_RESOURCE = 2;

export type Item = Readonly<Record<string, unknown>>;

/** A list in which each item counts once. Of repeated items, the last is kept in the place of the first. */
export interface DistinctList {
  readonly field: string;
  /** Undefined for a list of names or numbers. */
  readonly keyOf?: (item: Item) => unknown;
  /** For a list of topics. A topic may appear again with other partitions. */
  readonly partitions?: DistinctList;
  /** A list in each item that is kept. */
  readonly inner?: DistinctList;
}

export interface RequestLimits {
  readonly itemsMax: number;
  /** Replaces `itemsMax` for a peer that is allowed ClusterAction. */
  readonly brokerItemsMax?: number;
  readonly distinct?: readonly DistinctList[];
}

function by(field: string, key?: string): DistinctList {
  return key === undefined ? { field } : { field, keyOf: (item) => item[key] };
}

function topics(field: string, key: string, partitions: DistinctList): DistinctList {
  return { ...by(field, key), partitions };
}

function upTo(itemsMax: number, ...distinct: DistinctList[]): RequestLimits {
  return { itemsMax, distinct };
}

const few = upTo(FEW_ITEMS);
const fromBrokers = (brokerItemsMax: number): RequestLimits => ({ itemsMax: FEW_ITEMS, brokerItemsMax });

const partitionEntries = topics("topics", "name", by("partitions", "partitionIndex"));
const partitionIndexes = topics("topics", "name", by("partitionIndexes"));
const sharePartitions = topics("topics", "topicId", by("partitions", "partitionIndex"));
/** Its own function reads the key faster than that of `by`, which sees every kind of item. */
const fetchedPartitions: DistinctList = { field: "partitions", keyOf: ({ partition }) => partition };
const resources: DistinctList = {
  field: "resources",
  // A broker's id can be written in many ways.
  keyOf: ({ resourceType: type, resourceName: name }) =>
    `${type as number} ${type !== TOPIC_RESOURCE && /^[+-]?\d+$/.test(name as string) ? Number(name) : (name as string)}`,
};
/** A message version has either the name or the id. */
const nameOrId = ({ topic, topicId }: Item): unknown => (topic === "" ? topicId : topic);
const nameAndId = ({ name, topicId }: Item): unknown =>
  name === null ? topicId : `${topicId as string} ${name as string}`;

const LIMITS: { readonly [Name in keyof typeof apis]: RequestLimits } = {
  produce: upTo(PARTITIONS, topics("topicData", "name", by("partitionData", "index"))),
  fetch: upTo(PARTITIONS, { field: "topics", keyOf: nameOrId, partitions: fetchedPartitions }),
  listOffsets: upTo(PARTITIONS, partitionEntries),
  // The handler also finds a topic that is given both by name and by id.
  metadata: upTo(PARTITIONS, { field: "topics", keyOf: nameAndId }),
  leaderAndIsr: fromBrokers(CLUSTER_STATE),
  stopReplica: fromBrokers(CLUSTER_STATE),
  updateMetadata: fromBrokers(CLUSTER_STATE),
  controlledShutdown: few,
  offsetCommit: upTo(PARTITIONS, { ...partitionEntries, keyOf: nameAndId }),
  offsetFetch: upTo(PARTITIONS, partitionIndexes, {
    ...by("groups", "groupId"),
    inner: { ...partitionIndexes, keyOf: nameAndId },
  }),
  findCoordinator: upTo(PARTITIONS, by("coordinatorKeys")),
  joinGroup: few,
  heartbeat: few,
  leaveGroup: upTo(PARTITIONS, {
    field: "members",
    keyOf: ({ memberId, groupInstanceId: id }) =>
      id === null ? `member ${memberId as string}` : `instance ${id as string}`,
  }),
  syncGroup: upTo(PARTITIONS),
  describeGroups: upTo(PARTITIONS, by("groups")),
  consumerGroupHeartbeat: upTo(MEMBER_ITEMS, topics("topicPartitions", "topicId", by("partitions"))),
  consumerGroupDescribe: upTo(PARTITIONS, by("groupIds")),
  listGroups: upTo(FEW_ITEMS, by("statesFilter"), by("typesFilter")),
  saslHandshake: few,
  apiVersions: few,
  createTopics: upTo(PARTITION_DETAILS, by("topics", "name")),
  deleteTopics: upTo(PARTITIONS, by("topicNames"), { field: "topics", keyOf: nameAndId }),
  deleteRecords: upTo(PARTITIONS, partitionEntries),
  initProducerId: few,
  offsetForLeaderEpoch: upTo(PARTITIONS, topics("topics", "topic", by("partitions", "partition"))),
  // A broker may ask about the same transaction twice, and expects both results.
  addPartitionsToTxn: upTo(PARTITIONS, topics("v3AndBelowTopics", "name", by("partitions"))),
  addOffsetsToTxn: few,
  endTxn: few,
  writeTxnMarkers: fromBrokers(PARTITION_DETAILS),
  txnOffsetCommit: upTo(PARTITIONS, partitionEntries),
  describeAcls: few,
  // The results of these two follow the request by position, so repeated items keep theirs.
  createAcls: upTo(PARTITIONS),
  deleteAcls: few,
  describeConfigs: upTo(PARTITIONS, resources),
  alterConfigs: upTo(PARTITION_DETAILS, resources),
  alterReplicaLogDirs: upTo(PARTITIONS),
  describeLogDirs: upTo(PARTITIONS, topics("topics", "topic", by("partitions"))),
  saslAuthenticate: few,
  createPartitions: upTo(PARTITION_DETAILS, by("topics", "name")),
  deleteGroups: upTo(PARTITIONS, by("groupsNames")),
  electLeaders: upTo(PARTITIONS, topics("topicPartitions", "topic", by("partitions"))),
  incrementalAlterConfigs: upTo(PARTITION_DETAILS, resources),
  alterPartitionReassignments: upTo(PARTITION_DETAILS, partitionEntries),
  listPartitionReassignments: upTo(PARTITIONS, partitionIndexes),
  offsetDelete: upTo(PARTITIONS, partitionEntries),
  describeClientQuotas: few,
  alterClientQuotas: upTo(PARTITIONS, { field: "entries", keyOf: ({ entity }) => JSON.stringify(entity) }),
  describeUserScramCredentials: upTo(PARTITIONS, by("users", "name")),
  alterUserScramCredentials: few,
  alterIsr: fromBrokers(PARTITION_DETAILS),
  describeCluster: few,
  describeProducers: upTo(PARTITIONS, partitionIndexes),
  describeTransactions: upTo(PARTITIONS, by("transactionalIds")),
  listTransactions: upTo(PARTITIONS, by("stateFilters")),
  listConfigResources: upTo(FEW_ITEMS, by("resourceTypes")),
  describeTopicPartitions: upTo(PARTITIONS, by("topics", "name")),
  shareGroupHeartbeat: upTo(MEMBER_ITEMS),
  shareGroupDescribe: upTo(PARTITIONS, by("groupIds")),
  shareFetch: upTo(PARTITIONS, sharePartitions),
  shareAcknowledge: upTo(PARTITIONS, sharePartitions),
  readShareGroupState: fromBrokers(PARTITIONS),
  writeShareGroupState: fromBrokers(CLUSTER_STATE),
  streamsGroupHeartbeat: few,
  describeShareGroupOffsets: upTo(PARTITIONS, {
    ...by("groups", "groupId"),
    inner: topics("topics", "topicName", by("partitions")),
  }),
  alterShareGroupOffsets: upTo(PARTITIONS, topics("topics", "topicName", by("partitions", "partitionIndex"))),
  deleteShareGroupOffsets: upTo(PARTITIONS, by("topics", "topicName")),
};

const limitsByKey = new Map(Object.entries(apis).map(([name, { key }]) => [key, LIMITS[name as keyof typeof apis]]));

export function requestLimitsOf(api: Pick<Api, "key">): RequestLimits {
  return limitsByKey.get(api.key) ?? few;
}
