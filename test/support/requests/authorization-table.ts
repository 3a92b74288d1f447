import type { AclAdmin } from "../../../src/admin/acls.ts";
import type { Input } from "../../../src/codec/schema.ts";
import type { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import { CLUSTER_NAME, type Acl } from "../../../src/kafka/protocol/acls.ts";
import type { Api } from "../../../src/kafka/protocol/api.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { errorName } from "../../../src/kafka/protocol/error-codes.ts";
import { COPY_ACKS } from "../../../src/kafka/protocol/extensions.ts";
import { toBrokerId } from "../../../src/kafka/protocol/ids.ts";
import { buildBatch, type BatchOptions } from "../../../src/kafka/records/build.ts";
import { errorCode } from "../../../src/lib/error.ts";

/**
 * The response of every API to a client without ACLs, and with each ACL that the API needs. The same rows
 * run against our broker and Apache Kafka 2.7.1. They expect one broker with id 1, the topics t and u, and
 * the group g with offsets in both.
 */
export interface Row {
  readonly title: string;
  readonly api: Api;
  readonly version: number;
  readonly request: Input<Api["request"]>;
  /** The outcome without ACLs, and after each further one, which is written as in `aclOf`. */
  readonly outcomes: Readonly<Record<string, string>>;
}

const NO_ACL = "no ACL";

function row<A extends Api>(
  api: A,
  version: number,
  request: Input<A["request"]>,
  unauthorized: string,
  granted: Readonly<Record<string, string>> = {},
): Row {
  const title = `${api.name} ${version} (${Object.keys(granted).join(", ")})`;
  return { title, api, version, request, outcomes: { [NO_ACL]: unauthorized, ...granted } };
}

/** "Read Topic:t" or "Alter Cluster". */
export function aclOf(text: string, principal: string, host: string): Acl {
  const [operation, resourceType, name = CLUSTER_NAME] = text.split(/[ :]/);
  return { resourceType, name, patternType: "Literal", principal, host, operation, permission: "Allow" } as Acl;
}

const LABELS = ["name", "topic", "topicName", "groupId", "resourceName", "transactionalId", "logDir"];
const DETAILS = ["configs", "brokers", "members", "acls", "matchingAcls"];

/**
 * A response's resource names and errors, sorted: "t, u TOPIC_AUTHORIZATION_FAILED". "OK" if it has
 * neither.
 */
export function outcomeOf(response: unknown): string {
  const found = (value: unknown, outer: string): string[] => {
    if (Array.isArray(value)) return value.flatMap((item) => found(item, outer));
    if (typeof value !== "object" || value === null || Buffer.isBuffer(value)) return [];
    const fields = value as Record<string, unknown>;
    const key = LABELS.find((one) => typeof fields[one] === "string" && fields[one] !== "");
    if (key === "logDir") return [key];
    const label = key === undefined ? outer : String(fields[key]);
    const inner = Object.entries(fields).flatMap(([name, field]) => {
      if (!/^(partitionE|e)rrorCode$/.test(name)) return DETAILS.includes(name) ? [] : found(field, label);
      return field === 0 ? [] : [`${label} ${errorName(field as number)}`.trim()];
    });
    return inner.length === 0 && key !== undefined ? [label] : inner;
  };
  return [...new Set(found(response, ""))].toSorted().join(", ") || "OK";
}

export interface TableTarget {
  readonly admin: AclAdmin;
  /** The client under test, and its identity on the broker. */
  readonly connection: Pick<BrokerConnection, "send">;
  readonly principal: string;
  readonly host: string;
}

/** Returns what to compare with `outcomes`, and leaves the client without ACLs. */
export async function runRow(one: Row, target: TableTarget): Promise<Record<string, string>> {
  const { admin, connection, principal, host } = target;
  const outcomes: Record<string, string> = {};
  for (const grant of Object.keys(one.outcomes)) {
    if (grant !== NO_ACL) await admin.add([aclOf(grant, principal, host)]);
    outcomes[grant] = outcomeOf(await connection.send(one.api, one.version, one.request));
  }
  await admin.remove([{ principal, host }]);
  return outcomes;
}

/**
 * What a SASL listener with PLAIN does with the row's request from a client that has not logged in: as its first
 * request, and after a SaslHandshake. Each is "closed", or the response's error codes.
 */
export async function runUnauthenticated(one: Row, connect: () => Promise<BrokerConnection>): Promise<string[]> {
  const attempt = async (shakesHands: boolean): Promise<string> => {
    const connection = await connect();
    try {
      if (shakesHands) await connection.send(apis.saslHandshake, 1, { mechanism: "PLAIN" });
      const outcome = outcomeOf(await connection.send(one.api, one.version, one.request));
      return [...new Set(outcome.split(", ").map((part) => part.split(" ").at(-1)))].join(", ");
    } catch (error) {
      if (errorCode(error) !== "ECONNRESET") throw error;
      return "closed";
    } finally {
      connection.close();
    }
  };
  return Promise.all([attempt(false), attempt(true)]);
}

/** What `runUnauthenticated` must return. "OK" is a response that has neither a field for the error nor any content. */
export function unauthenticatedOutcomes({ api, version, request }: Row): string[] {
  const refused = "ILLEGAL_SASL_STATE";
  if (api === apis.apiVersions || api === apis.saslHandshake) return ["OK", refused];
  if (api === apis.saslAuthenticate) return ["closed", "SASL_AUTHENTICATION_FAILED"];
  const namesNothing =
    (api === apis.describeLogDirs && version < 3) ||
    (api === apis.metadata && request["topics"] === null) ||
    (api === apis.describeTopicPartitions && (request["topics"] as unknown[]).length === 0);
  return ["closed", namesNothing ? "OK" : refused];
}

/** Creates what the rows expect. Repeat it until it returns true. `connection` must be allowed everything. */
export async function prepareTable(connection: Pick<BrokerConnection, "send">): Promise<boolean> {
  await connection.send(apis.createTopics, 5, createTopicsOf("t", "u", "doomed"));
  const responses = [
    await connection.send(apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] }),
    await connection.send(apis.findCoordinator, 3, { key: "x", keyType: 1, coordinatorKeys: [] }),
    await connection.send(apis.offsetCommit, 8, { groupId: "g", topics: offsets }),
    await connection.send(apis.offsetCommit, 8, { groupId: "old", topics: offsets }),
    await connection.send(apis.initProducerId, 4, { transactionalId: "x", transactionTimeoutMs: 60_000 }),
    await connection.send(apis.produce, 8, produceOf(["t", "u"])),
  ];
  return responses.every((response) => ["OK", "t, u"].includes(outcomeOf(response)));
}

export function createTopicsOf(...names: readonly string[]): Input<typeof apis.createTopics.request> {
  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }));
  return { topics, timeoutMs: 20_000, validateOnly: false };
}

export function produceOf(
  topics: readonly string[],
  options: BatchOptions = {},
  transactionalId: string | null = null,
): Input<typeof apis.produce.request> {
  const records = [buildBatch([{ key: null, value: Buffer.from("v"), timestamp: 1 }], options)];
  const topicData = topics.map((name) => ({ name, partitionData: [{ index: 0, records }] }));
  return { transactionalId, acks: -1, timeoutMs: 20_000, topicData };
}

function copyOf(topic: string): Input<typeof apis.produce.request> {
  const request = produceOf([topic]);
  return { ...request, acks: COPY_ACKS, topicData: request.topicData.map((one) => ({ ...one, standbyMark: "m" })) };
}

export function fetchOf(
  ...topics: readonly ({ topic: string } | { topicId: string })[]
): Input<typeof apis.fetch.request> {
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }];
  return {
    maxWaitMs: 0,
    minBytes: 0,
    topics: topics.map((topic) => ({ ...topic, partitions })),
    forgottenTopicsData: [],
  };
}

export function metadataOf(
  topics: Input<typeof apis.metadata.request>["topics"],
  { create = false, operations = false } = {},
): Input<typeof apis.metadata.request> {
  return {
    topics,
    allowAutoTopicCreation: create,
    includeClusterAuthorizedOperations: operations,
    includeTopicAuthorizedOperations: operations,
  };
}

const TOPIC = "TOPIC_AUTHORIZATION_FAILED";
const GROUP = "GROUP_AUTHORIZATION_FAILED";
const CLUSTER = "CLUSTER_AUTHORIZATION_FAILED";
const TRANSACTION = "TRANSACTIONAL_ID_AUTHORIZATION_FAILED";
const UNKNOWN = "UNKNOWN_TOPIC_OR_PARTITION";
const both = (error: string): string => `t ${error}, u ${error}`;
const ONLY_T = `t, u ${TOPIC}`;

const inBoth = <P>(partition: P): { name: string; partitions: P[] }[] =>
  ["t", "u"].map((name) => ({ name, partitions: [partition] }));
const offsets = inBoth({ partitionIndex: 0, committedOffset: 0, committedMetadata: "" });
const indexes = ["t", "u"].map((name) => ({ name, partitionIndexes: [0] }));
const bobsQuota = {
  entity: [{ entityType: "user", entityName: "bob" }],
  ops: [{ key: "producer_byte_rate", value: 1000, remove: false }],
};
const fetchBoth = fetchOf({ topic: "t" }, { topic: "u" });

/** The stale epoch keeps an authorized request from changing anything. */
const control = {
  controllerId: toBrokerId(99),
  controllerEpoch: 1,
  brokerEpoch: 0,
  ungroupedPartitionStates: [],
  topicStates: [],
};
const shareTopics = <P>(partition: P) => ["t", "u"].map((topicName) => ({ topicName, partitions: [partition] }));
const shareState = {
  groupId: "h",
  topics: [
    {
      topicId: "A".repeat(22),
      partitions: [{ partition: 0, stateEpoch: 0, leaderEpoch: 0, startOffset: 0, stateBatches: [] }],
    },
  ],
};
const shareSession = { groupId: "g", memberId: "m", shareSessionEpoch: 1, topics: [] };
const member = { groupId: "g", memberId: "m", generationId: 1 };
const configResources = [
  { resourceType: 2, resourceName: "t", configurationKeys: null, configs: [] },
  { resourceType: 4, resourceName: "1", configurationKeys: null, configs: [] },
];
const alterConfigs = { resources: configResources, validateOnly: true };
const configOutcomes = (operation: string): [string, Record<string, string>] => [
  `1 ${CLUSTER}, t ${TOPIC}`,
  { [`${operation} Topic:t`]: `1 ${CLUSTER}, t`, [`${operation} Cluster`]: "1, t" },
];
const producer = { producerId: 7_000_000, producerEpoch: 0, baseSequence: 0 };
/** Not the producer id of x, so that no row begins a transaction. */
const transaction = { transactionalId: "x", producerId: 8_000_000, producerEpoch: 0 };
const WRONG_ID = "INVALID_PRODUCER_ID_MAPPING";
const addPartitions = {
  transactions: [],
  v3AndBelowTransactionalId: "x",
  v3AndBelowProducerId: transaction.producerId,
  v3AndBelowProducerEpoch: 0,
  v3AndBelowTopics: inBoth(0),
};
const bobsAcls = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: "User:bob",
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};
const bobsAcl = {
  resourceType: 2,
  resourceName: "b",
  principal: "User:bob",
  host: "*",
  operation: 3,
  permissionType: 3,
};
const marker = { ...transaction, transactionResult: false, coordinatorEpoch: 0 };
const markers = { markers: [{ ...marker, topics: [{ name: "missing", partitionIndexes: [0] }] }] };

export const ROWS: readonly Row[] = [
  row(apis.apiVersions, 3, { clientSoftwareName: "test", clientSoftwareVersion: "1" }, "OK"),
  row(apis.produce, 8, produceOf(["t", "u"]), both(TOPIC), { "Write Topic:t": ONLY_T }),
  row(apis.produce, 8, produceOf(["missing"]), `missing ${TOPIC}`, { "Write Topic:missing": `missing ${UNKNOWN}` }),
  row(apis.produce, 8, produceOf(["missing"], { ...producer, transactional: true }, "x"), `missing ${TRANSACTION}`, {
    "Write TransactionalId:x": `missing ${TOPIC}`,
    "Write Topic:missing": `missing ${UNKNOWN}`,
  }),
  row(apis.fetch, 11, fetchBoth, both(TOPIC), { "Describe Topic:u": both(TOPIC), "Read Topic:t": ONLY_T }),
  row(apis.fetch, 12, { ...fetchOf({ topic: "missing" }), replicaId: toBrokerId(2) }, `missing ${TOPIC}`, {
    "Read Topic:missing": `missing ${TOPIC}`,
    "ClusterAction Cluster": `missing ${UNKNOWN}`,
  }),
  row(
    apis.listOffsets,
    5,
    { replicaId: toBrokerId(-1), isolationLevel: 0, topics: inBoth({ partitionIndex: 0, timestamp: -1 }) },
    both(TOPIC),
    { "Describe Topic:t": ONLY_T },
  ),
  row(apis.metadata, 9, metadataOf([{ name: "t" }, { name: "missing" }]), `missing ${TOPIC}, t ${TOPIC}`, {
    "Write Topic:t": `missing ${TOPIC}, t`,
    "Describe Topic:missing": `missing ${UNKNOWN}, t`,
  }),
  row(apis.metadata, 9, metadataOf(null), "OK", { "Read Topic:u": "u" }),
  row(apis.metadata, 9, metadataOf([{ name: "auto" }], { create: true }), `auto ${TOPIC}`, {
    "Describe Topic:auto": `auto ${TOPIC}`,
    "Create Topic:auto": "auto LEADER_NOT_AVAILABLE",
  }),
  row(apis.leaderAndIsr, 4, { ...control, liveLeaders: [] }, CLUSTER, {
    "ClusterAction Cluster": "STALE_BROKER_EPOCH",
  }),
  row(apis.stopReplica, 3, { ...control, deletePartitions: false, ungroupedPartitions: [], topics: [] }, CLUSTER, {
    "ClusterAction Cluster": "STALE_BROKER_EPOCH",
  }),
  row(apis.updateMetadata, 6, { ...control, liveBrokers: [] }, CLUSTER, {
    "ClusterAction Cluster": "STALE_BROKER_EPOCH",
  }),
  row(apis.controlledShutdown, 3, { brokerId: toBrokerId(1), brokerEpoch: 0 }, CLUSTER, {
    "ClusterAction Cluster": "STALE_BROKER_EPOCH",
  }),
  row(apis.alterIsr, 0, { brokerId: toBrokerId(1), brokerEpoch: 0, topics: [] }, CLUSTER, {
    "ClusterAction Cluster": "STALE_BROKER_EPOCH",
  }),
  row(apis.offsetCommit, 8, { groupId: "g", topics: offsets }, both(GROUP), {
    "Read Group:g": both(TOPIC),
    "Read Topic:t": ONLY_T,
  }),
  row(apis.offsetFetch, 0, { groupId: "g", topics: indexes, groups: [] }, both(GROUP), {
    "Describe Group:g": both(TOPIC),
    "Describe Topic:t": `t ${UNKNOWN}, u ${TOPIC}`,
  }),
  row(apis.offsetFetch, 1, { groupId: "g", topics: indexes, groups: [] }, both(GROUP), { "Read Group:g": both(TOPIC) }),
  row(apis.offsetFetch, 7, { groupId: "g", topics: indexes, groups: [] }, GROUP, {
    "Describe Group:g": both(TOPIC),
    "Describe Topic:t": ONLY_T,
  }),
  row(apis.offsetFetch, 7, { groupId: "g", topics: null, groups: [] }, GROUP, {
    "Describe Group:g": "OK",
    "Describe Topic:u": "u",
  }),
  row(apis.offsetDelete, 0, { groupId: "old", topics: inBoth({ partitionIndex: 0 }) }, GROUP, {
    "Delete Group:old": both(TOPIC),
    "Read Topic:t": ONLY_T,
  }),
  row(apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] }, GROUP, { "Describe Group:g": "OK" }),
  row(apis.findCoordinator, 3, { key: "x", keyType: 1, coordinatorKeys: [] }, TRANSACTION, {
    "Describe TransactionalId:x": "OK",
  }),
  row(apis.joinGroup, 5, { ...member, sessionTimeoutMs: 1, protocolType: "c", protocols: [] }, GROUP, {
    "Read Group:g": "INVALID_SESSION_TIMEOUT",
  }),
  row(apis.syncGroup, 3, { ...member, assignments: [] }, GROUP, { "Read Group:g": "UNKNOWN_MEMBER_ID" }),
  row(apis.heartbeat, 4, member, GROUP, { "Read Group:g": "UNKNOWN_MEMBER_ID" }),
  row(apis.leaveGroup, 2, { ...member, members: [] }, GROUP, { "Read Group:g": "UNKNOWN_MEMBER_ID" }),
  row(apis.describeGroups, 5, { groups: ["g", "h"], includeAuthorizedOperations: false }, `g ${GROUP}, h ${GROUP}`, {
    "Describe Group:g": `g, h ${GROUP}`,
  }),
  row(apis.listGroups, 3, { statesFilter: [], typesFilter: [] }, "OK", {
    "Describe Group:g": "g",
    "Describe Cluster": "g, old",
  }),
  row(apis.deleteGroups, 2, { groupsNames: ["g", "old"] }, `g ${GROUP}, old ${GROUP}`, {
    "Delete Group:old": `g ${GROUP}, old`,
  }),
  row(apis.createTopics, 5, createTopicsOf("t", "v"), `t ${TOPIC}, v ${TOPIC}`, {
    "Create Topic:v": `t ${TOPIC}, v`,
    "Create Cluster": "t TOPIC_ALREADY_EXISTS, v TOPIC_ALREADY_EXISTS",
  }),
  row(
    apis.createPartitions,
    2,
    { topics: ["t", "u"].map((name) => ({ name, count: 2, assignments: null })), timeoutMs: 1000, validateOnly: true },
    both(TOPIC),
    { "Alter Topic:t": ONLY_T },
  ),
  row(
    apis.deleteTopics,
    4,
    { topics: [], topicNames: ["doomed", "missing"], timeoutMs: 20_000 },
    `doomed ${TOPIC}, missing ${TOPIC}`,
    {
      "Delete Topic:doomed": `doomed, missing ${TOPIC}`,
    },
  ),
  row(apis.deleteRecords, 2, { topics: inBoth({ partitionIndex: 0, offset: 0 }), timeoutMs: 20_000 }, both(TOPIC), {
    "Delete Topic:t": ONLY_T,
  }),
  row(apis.initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 }, CLUSTER, {
    "Read Topic:t": CLUSTER,
    "IdempotentWrite Cluster": "OK",
  }),
  row(apis.initProducerId, 4, { transactionalId: "x", transactionTimeoutMs: 60_000 }, TRANSACTION, {
    "Write TransactionalId:x": "OK",
  }),
  row(
    apis.offsetForLeaderEpoch,
    3,
    { topics: ["t", "u"].map((topic) => ({ topic, partitions: [{ partition: 0, leaderEpoch: 0 }] })) },
    both(TOPIC),
    { "Describe Topic:t": ONLY_T, "ClusterAction Cluster": "t, u" },
  ),
  row(apis.addPartitionsToTxn, 2, addPartitions, both(TRANSACTION), {
    "Write TransactionalId:x": both(TOPIC),
    "Write Topic:t": `t OPERATION_NOT_ATTEMPTED, u ${TOPIC}`,
    "Write Topic:u": both(WRONG_ID),
  }),
  row(apis.addOffsetsToTxn, 2, { ...transaction, groupId: "g" }, TRANSACTION, {
    "Write TransactionalId:x": GROUP,
    "Read Group:g": WRONG_ID,
  }),
  row(apis.endTxn, 2, { ...transaction, committed: true }, TRANSACTION, { "Write TransactionalId:x": WRONG_ID }),
  row(apis.writeTxnMarkers, 0, markers, `missing ${CLUSTER}`, {
    "Alter Cluster": `missing ${CLUSTER}`,
    "ClusterAction Cluster": `missing ${UNKNOWN}`,
  }),
  row(
    apis.txnOffsetCommit,
    3,
    { ...transaction, groupId: "g", topics: inBoth({ partitionIndex: 9, committedOffset: 0, committedMetadata: "" }) },
    both(TRANSACTION),
    { "Write TransactionalId:x": both(GROUP), "Read Group:g": both(TOPIC), "Read Topic:t": `t ${UNKNOWN}, u ${TOPIC}` },
  ),
  row(apis.createAcls, 2, { creations: [bobsAcl] }, CLUSTER, { "Describe Cluster": CLUSTER, "Alter Cluster": "OK" }),
  row(apis.createAcls, 2, { creations: [{ ...bobsAcl, resourceType: 4 }] }, CLUSTER, {
    "All Cluster": "INVALID_REQUEST",
  }),
  row(apis.describeAcls, 2, bobsAcls, CLUSTER, { "Describe Cluster": "b" }),
  row(apis.deleteAcls, 2, { filters: [bobsAcls] }, CLUSTER, { "Alter Cluster": "OK" }),
  row(apis.describeConfigs, 2, { resources: configResources }, ...configOutcomes("DescribeConfigs")),
  row(apis.alterConfigs, 1, alterConfigs, ...configOutcomes("AlterConfigs")),
  row(apis.incrementalAlterConfigs, 1, alterConfigs, ...configOutcomes("AlterConfigs")),
  row(apis.alterReplicaLogDirs, 1, { dirs: [{ path: "/none", topics: inBoth(0) }] }, both(CLUSTER), {
    "Alter Cluster": both("LOG_DIR_NOT_FOUND"),
  }),
  row(apis.describeClientQuotas, 0, { components: [], strict: false }, CLUSTER, {
    "Describe Cluster": CLUSTER,
    "DescribeConfigs Cluster": "OK",
  }),
  row(apis.alterClientQuotas, 0, { entries: [bobsQuota], validateOnly: true }, CLUSTER, {
    "Alter Cluster": CLUSTER,
    "AlterConfigs Cluster": "OK",
  }),
  row(apis.saslHandshake, 1, { mechanism: "PLAIN" }, "ILLEGAL_SASL_STATE"),
  row(apis.saslAuthenticate, 2, { authBytes: Buffer.from("?") }, "ILLEGAL_SASL_STATE"),
  row(apis.describeUserScramCredentials, 0, { users: [] }, CLUSTER, { "Describe Cluster": "OK" }),
  row(apis.alterUserScramCredentials, 0, { deletions: [{ name: "bob", mechanism: 1 }], upsertions: [] }, CLUSTER, {
    "Describe Cluster": CLUSTER,
    "Alter Cluster": "RESOURCE_NOT_FOUND",
  }),
  row(apis.describeLogDirs, 2, { topics: null }, "OK", { "Describe Cluster": "logDir" }),
  row(
    apis.electLeaders,
    2,
    { electionType: 0, topicPartitions: [{ topic: "t", partitions: [0] }], timeoutMs: 1000 },
    `${CLUSTER}, t ${CLUSTER}`,
    { "Alter Cluster": "t ELECTION_NOT_NEEDED" },
  ),
  row(apis.alterPartitionReassignments, 0, { timeoutMs: 1000, topics: [] }, CLUSTER, { "Alter Cluster": "OK" }),
  row(apis.listPartitionReassignments, 0, { timeoutMs: 1000, topics: null }, CLUSTER, { "Describe Cluster": "OK" }),
];

/** APIs, versions and rules that 2.7.1 lacks. Source: KafkaApis.scala of 3.8.0. */
export const NEWER_ROWS: readonly Row[] = [
  row(apis.produce, 9, copyOf("missing"), `missing ${CLUSTER}`, {
    "ClusterAction Cluster": `missing ${TOPIC}`,
    "Write Topic:missing": `missing ${UNKNOWN}`,
  }),
  // KIP-679 applies to the versions of 2.7.1 too.
  ...[3, 8, 9].map((version) =>
    row(apis.produce, version, produceOf(["t", "u"], { ...producer, producerId: 7_000_000 + version }), both(TOPIC), {
      "Write Topic:t": ONLY_T,
    }),
  ),
  ...[0, 4, 5].map((version) =>
    row(apis.initProducerId, version, { transactionalId: null, transactionTimeoutMs: 0 }, CLUSTER, {
      "Read Topic:t": CLUSTER,
      "Write Topic:u": "OK",
    }),
  ),
  row(
    apis.offsetFetch,
    8,
    { groupId: "", topics: [], groups: ["g", "h"].map((groupId) => ({ groupId, topics: indexes })) },
    `g ${GROUP}, h ${GROUP}`,
    { "Describe Group:g": `h ${GROUP}, ${both(TOPIC)}`, "Describe Topic:t": `h ${GROUP}, ${ONLY_T}` },
  ),
  row(apis.findCoordinator, 4, { key: "", coordinatorKeys: ["g", "h"] }, GROUP, {
    "Describe Group:g": GROUP,
    "Describe Group:h": "OK",
  }),
  row(apis.addPartitionsToTxn, 4, addPartitions, CLUSTER, { "ClusterAction Cluster": "OK" }),
  row(apis.writeTxnMarkers, 1, markers, `missing ${CLUSTER}`, { "Alter Cluster": `missing ${UNKNOWN}` }),
  row(apis.describeLogDirs, 3, { topics: [] }, CLUSTER, { "Describe Cluster": "logDir" }),
  row(apis.describeCluster, 0, { includeClusterAuthorizedOperations: false }, "OK"),
  row(apis.describeProducers, 0, { topics: indexes }, both(TOPIC), { "Read Topic:t": ONLY_T }),
  row(apis.describeTransactions, 0, { transactionalIds: ["x", "y"] }, `x ${TRANSACTION}, y ${TRANSACTION}`, {
    "Describe TransactionalId:x": `x, y ${TRANSACTION}`,
  }),
  row(apis.listTransactions, 0, { stateFilters: [], producerIdFilters: [] }, "OK", {
    "Describe TransactionalId:x": "x",
  }),
  ...[{ beginPause: 1 }, { endPause: 1 }].map((action) =>
    row(apis.listTransactions, 0, { stateFilters: [], producerIdFilters: [], ...action }, CLUSTER, {
      "Describe Cluster": CLUSTER,
      "Alter Cluster": "OK",
    }),
  ),
  row(apis.listConfigResources, 1, { resourceTypes: [4] }, CLUSTER, {
    "Describe Cluster": CLUSTER,
    "DescribeConfigs Cluster": "1",
  }),
  row(
    apis.describeTopicPartitions,
    0,
    { topics: [{ name: "t" }, { name: "missing" }] },
    `missing ${TOPIC}, t ${TOPIC}`,
    {
      "Describe Topic:t": `missing ${TOPIC}, t`,
      "Describe Topic:missing": `missing ${UNKNOWN}, t`,
    },
  ),
  row(apis.describeTopicPartitions, 0, { topics: [] }, "OK", { "Read Topic:u": "u" }),
  row(
    apis.consumerGroupHeartbeat,
    1,
    { groupId: "h", memberId: "m", memberEpoch: 1, subscribedTopicNames: ["t"] },
    GROUP,
    {
      "Read Group:h": TOPIC,
      "Describe Topic:t": "GROUP_ID_NOT_FOUND",
    },
  ),
  row(
    apis.consumerGroupDescribe,
    1,
    { groupIds: ["g", "h"], includeAuthorizedOperations: false },
    `g ${GROUP}, h ${GROUP}`,
    {
      "Describe Group:h": `g ${GROUP}, h GROUP_ID_NOT_FOUND`,
    },
  ),
  row(
    apis.describeConfigs,
    4,
    { resources: [{ resourceType: 32, resourceName: "g", configurationKeys: null }] },
    `g ${GROUP}`,
    {
      "DescribeConfigs Group:g": "g",
    },
  ),
  row(
    apis.shareGroupHeartbeat,
    1,
    { groupId: "h", memberId: "m", memberEpoch: 1, subscribedTopicNames: ["t"] },
    GROUP,
    { "Read Group:h": TOPIC, "Describe Topic:t": "GROUP_ID_NOT_FOUND" },
  ),
  row(
    apis.shareGroupDescribe,
    1,
    { groupIds: ["g", "h"], includeAuthorizedOperations: false },
    `g ${GROUP}, h ${GROUP}`,
    { "Describe Group:h": `g ${GROUP}, h GROUP_ID_NOT_FOUND` },
  ),
  row(
    apis.alterShareGroupOffsets,
    0,
    { groupId: "q", topics: shareTopics({ partitionIndex: 0, startOffset: 0 }) },
    GROUP,
    { "Read Group:q": both(TOPIC), "Read Topic:t": ONLY_T },
  ),
  row(apis.describeShareGroupOffsets, 1, { groups: [{ groupId: "q", topics: shareTopics(0) }] }, `q ${GROUP}`, {
    "Describe Group:q": both(TOPIC),
    "Describe Topic:t": ONLY_T,
  }),
  row(apis.describeShareGroupOffsets, 0, { groups: [{ groupId: "q", topics: null }] }, `q ${GROUP}`, {
    "Describe Group:q": "q",
    "Describe Topic:t": "t",
  }),
  row(apis.deleteShareGroupOffsets, 0, { groupId: "q", topics: shareTopics(0) }, GROUP, {
    "Delete Group:q": both(TOPIC),
    "Read Topic:t": ONLY_T,
  }),
  row(apis.deleteGroups, 2, { groupsNames: ["q"] }, `q ${GROUP}`, { "Delete Group:q": "q" }),
  row(apis.readShareGroupState, 0, shareState, CLUSTER, { "ClusterAction Cluster": "GROUP_ID_NOT_FOUND" }),
  row(apis.writeShareGroupState, 1, shareState, CLUSTER, { "ClusterAction Cluster": "GROUP_ID_NOT_FOUND" }),
  // The ACLs of topics need a topic id, so share-fetch.test.ts has them.
  row(
    apis.shareFetch,
    2,
    { ...shareSession, maxWaitMs: 0, minBytes: 0, maxRecords: 1, batchSize: 1, forgottenTopicsData: [] },
    GROUP,
    { "Read Group:g": "SHARE_SESSION_NOT_FOUND" },
  ),
  row(apis.shareAcknowledge, 2, shareSession, GROUP, { "Read Group:g": "SHARE_SESSION_NOT_FOUND" }),
  row(apis.streamsGroupHeartbeat, 0, { ...member, memberEpoch: 0, endpointInformationEpoch: 0 }, GROUP, {
    "Read Group:g": "UNSUPPORTED_VERSION",
  }),
];

/** Only for Apache Kafka 2.7.1, which lacks KIP-679. The deployer warns of this before a swap. */
export const BEFORE_KIP_679_ROWS: readonly Row[] = [
  row(apis.produce, 8, produceOf(["t", "u"], producer), both(CLUSTER), {
    "IdempotentWrite Cluster": both(TOPIC),
    "Write Topic:t": ONLY_T,
  }),
  row(apis.initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 }, CLUSTER, {
    "Write Topic:t": CLUSTER,
  }),
];
