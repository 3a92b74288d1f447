import { describe, expect, test } from "vitest";
import { SimulatedBrokers } from "../../../../test/support/simulated-brokers.ts";
import type { Input } from "../../../codec/schema.ts";
import { must } from "../../../lib/assert.ts";
import { ANONYMOUS, type Authorizer, type Principal } from "../../network/authorizer.ts";
import type { Api } from "../../protocol/api.ts";
import { apis } from "../../protocol/apis.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { toBrokerId } from "../../protocol/ids.ts";
import { buildBatch, type BatchOptions } from "../../records/build.ts";
import { Broker } from "../broker.ts";

/** Records what the test's client is checked for, as "Read Topic:t". The broker's own requests are always allowed. */
class RecordingAuthorizer implements Authorizer {
  readonly checked: string[] = [];
  readonly principals = new Set<Principal>();
  clientAddress = "";
  denies: (action: string) => boolean = () => false;

  isSuperUser(): boolean {
    return false;
  }

  authorize: Authorizer["authorize"] = ({ principal, clientHost }, operation, { type, name }) => {
    if (clientHost !== this.clientAddress) return true;
    const action = type === "Cluster" ? `${operation} Cluster` : `${operation} ${type}:${name}`;
    this.checked.push(action);
    this.principals.add(principal);
    return !this.denies(action);
  };

  deny(...actions: readonly string[]): void {
    this.denies = (action) => actions.includes(action);
  }
}

/** One broker with the topics t and u. */
async function startBroker(): Promise<{ cluster: SimulatedBrokers; authorizer: RecordingAuthorizer }> {
  const authorizer = new RecordingAuthorizer();
  const cluster = new SimulatedBrokers(1, {
    startBroker: (host, { config, static: properties }) =>
      Broker.start({
        host,
        config,
        authorizer,
        layers: { static: properties, clusterDefault: new Map(), perBroker: new Map() },
      }),
  });
  authorizer.clientAddress = cluster.clientNode.address;
  await cluster.start(1);
  await cluster.send(1, apis.createTopics, 5, createTopicsOf("t", "u"));
  authorizer.checked.length = 0;
  return { cluster, authorizer };
}

const CLOSED = { code: "ECONNRESET" };
const ONE = toBrokerId(1);

function createTopicsOf(...names: readonly string[]): Input<typeof apis.createTopics.request> {
  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }));
  return { topics, timeoutMs: 5000, validateOnly: false };
}

function produceOf(
  name: string,
  options: BatchOptions = {},
  transactionalId: string | null = null,
): Input<typeof apis.produce.request> {
  const records = [buildBatch([{ key: null, value: Buffer.from("v"), timestamp: 1 }], options)];
  return { transactionalId, acks: -1, timeoutMs: 1000, topicData: [{ name, partitionData: [{ index: 0, records }] }] };
}

function fetchOf(...topics: readonly ({ topic: string } | { topicId: string })[]): Input<typeof apis.fetch.request> {
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }];
  return {
    maxWaitMs: 0,
    minBytes: 0,
    topics: topics.map((topic) => ({ ...topic, partitions })),
    forgottenTopicsData: [],
  };
}

function metadataOf(
  topics: Input<typeof apis.metadata.request>["topics"],
  withOperations = false,
): Input<typeof apis.metadata.request> {
  return {
    topics,
    includeClusterAuthorizedOperations: withOperations,
    includeTopicAuthorizedOperations: withOperations,
  };
}

interface Case {
  readonly api: Api;
  readonly actions: readonly string[];
  send(cluster: SimulatedBrokers): Promise<unknown>;
}

function needs<A extends Api>(
  api: A,
  version: number,
  request: Input<A["request"]>,
  ...actions: readonly string[]
): Case {
  return { api, actions, send: (cluster) => cluster.send(1, api, version, request) };
}

const control = { controllerId: ONE, controllerEpoch: 1, ungroupedPartitionStates: [], topicStates: [] };
const member = { groupId: "g", memberId: "m", generationId: 1 };
const topicT = [{ name: "t", partitions: [] }];
const offsetsOfT = [{ name: "t", partitionIndexes: [0] }];
const configResources = [
  { resourceType: 2, resourceName: "t", configurationKeys: null, configs: [] },
  { resourceType: 4, resourceName: "1", configurationKeys: null, configs: [] },
];
const alterConfigs = { resources: configResources, validateOnly: false };
const producer = { producerId: 7, producerEpoch: 0, baseSequence: 0 };
const transaction = { transactionalId: "x", producerId: 7, producerEpoch: 0 };
const addPartitions = {
  transactions: [],
  v3AndBelowTransactionalId: "x",
  v3AndBelowProducerId: 7,
  v3AndBelowProducerEpoch: 0,
  v3AndBelowTopics: topicT,
};
const anyAcl = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1,
};

/** Source: KafkaApis.scala of 2.7.1, and of 3.8.0 for newer APIs and versions. */
const CASES: readonly Case[] = [
  needs(apis.produce, 8, produceOf("t"), "Write Topic:t"),
  needs(apis.produce, 8, produceOf("t", producer), "IdempotentWrite Cluster", "Write Topic:t"),
  needs(
    apis.produce,
    8,
    produceOf("t", { ...producer, transactional: true }, "x"),
    "Write TransactionalId:x",
    "Write Topic:t",
  ),
  needs(apis.fetch, 11, fetchOf({ topic: "t" }, { topic: "u" }), "Read Topic:t", "Read Topic:u"),
  needs(apis.fetch, 12, { ...fetchOf({ topic: "t" }), replicaId: toBrokerId(2) }, "ClusterAction Cluster"),
  needs(apis.listOffsets, 5, { replicaId: toBrokerId(-1), isolationLevel: 0, topics: topicT }, "Describe Topic:t"),
  needs(apis.metadata, 9, metadataOf([{ name: "t" }]), "Describe Topic:t"),
  needs(apis.leaderAndIsr, 4, { ...control, liveLeaders: [] }, "ClusterAction Cluster"),
  needs(
    apis.stopReplica,
    3,
    { ...control, deletePartitions: false, ungroupedPartitions: [], topics: [] },
    "ClusterAction Cluster",
  ),
  needs(apis.updateMetadata, 6, { ...control, liveBrokers: [] }, "ClusterAction Cluster"),
  needs(apis.controlledShutdown, 3, { brokerId: ONE }, "ClusterAction Cluster"),
  needs(apis.alterIsr, 0, { brokerId: ONE, topics: [] }, "ClusterAction Cluster"),
  needs(apis.offsetCommit, 8, { groupId: "g", topics: topicT }, "Read Group:g", "Read Topic:t"),
  needs(apis.offsetFetch, 7, { groupId: "g", topics: offsetsOfT, groups: [] }, "Describe Group:g", "Describe Topic:t"),
  needs(
    apis.offsetFetch,
    8,
    {
      groupId: "",
      topics: [],
      groups: [
        { groupId: "g", topics: offsetsOfT },
        { groupId: "h", topics: null },
      ],
    },
    "Describe Group:g",
    "Describe Topic:t",
    "Describe Group:h",
  ),
  needs(apis.offsetDelete, 0, { groupId: "g", topics: topicT }, "Delete Group:g", "Read Topic:t"),
  needs(apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] }, "Describe Group:g"),
  needs(apis.findCoordinator, 4, { key: "", keyType: 1, coordinatorKeys: ["x"] }, "Describe TransactionalId:x"),
  needs(apis.joinGroup, 5, { ...member, sessionTimeoutMs: 10_000, protocolType: "c", protocols: [] }, "Read Group:g"),
  needs(apis.syncGroup, 3, { ...member, assignments: [] }, "Read Group:g"),
  needs(apis.heartbeat, 4, member, "Read Group:g"),
  needs(apis.leaveGroup, 2, { ...member, members: [] }, "Read Group:g"),
  needs(apis.describeGroups, 5, { groups: ["g"], includeAuthorizedOperations: false }, "Describe Group:g"),
  needs(apis.deleteGroups, 2, { groupsNames: ["g"] }, "Delete Group:g"),
  needs(apis.createTopics, 5, createTopicsOf("v"), "Create Cluster", "Create Topic:v"),
  needs(
    apis.createPartitions,
    2,
    { topics: [{ name: "t", count: 2, assignments: null }], timeoutMs: 0, validateOnly: false },
    "Alter Topic:t",
  ),
  needs(apis.deleteTopics, 4, { topics: [], topicNames: ["t"], timeoutMs: 0 }, "Delete Topic:t"),
  needs(apis.deleteRecords, 2, { topics: topicT, timeoutMs: 0 }, "Delete Topic:t"),
  needs(apis.initProducerId, 4, { transactionalId: null, transactionTimeoutMs: 0 }, "IdempotentWrite Cluster"),
  needs(apis.initProducerId, 4, { transactionalId: "x", transactionTimeoutMs: 0 }, "Write TransactionalId:x"),
  needs(
    apis.offsetForLeaderEpoch,
    3,
    { topics: [{ topic: "t", partitions: [] }] },
    "ClusterAction Cluster",
    "Describe Topic:t",
  ),
  needs(apis.addPartitionsToTxn, 3, addPartitions, "Write TransactionalId:x", "Write Topic:t"),
  needs(apis.addPartitionsToTxn, 4, addPartitions, "ClusterAction Cluster"),
  needs(apis.addOffsetsToTxn, 3, { ...transaction, groupId: "g" }, "Write TransactionalId:x", "Read Group:g"),
  needs(apis.endTxn, 3, { ...transaction, committed: true }, "Write TransactionalId:x"),
  needs(apis.writeTxnMarkers, 0, { markers: [] }, "Alter Cluster", "ClusterAction Cluster"),
  needs(
    apis.txnOffsetCommit,
    3,
    { ...transaction, groupId: "g", topics: topicT },
    "Write TransactionalId:x",
    "Read Group:g",
    "Read Topic:t",
  ),
  needs(apis.describeProducers, 0, { topics: offsetsOfT }, "Read Topic:t"),
  needs(apis.describeTransactions, 0, { transactionalIds: ["x"] }, "Describe TransactionalId:x"),
  needs(apis.listTransactions, 0, { stateFilters: [], producerIdFilters: [] }),
  needs(apis.describeAcls, 1, anyAcl, "Describe Cluster"),
  needs(apis.createAcls, 1, { creations: [] }, "Alter Cluster"),
  needs(apis.deleteAcls, 1, { filters: [] }, "Alter Cluster"),
  needs(apis.describeConfigs, 2, { resources: configResources }, "DescribeConfigs Topic:t", "DescribeConfigs Cluster"),
  needs(apis.alterConfigs, 1, alterConfigs, "AlterConfigs Topic:t", "AlterConfigs Cluster"),
  needs(apis.incrementalAlterConfigs, 1, alterConfigs, "AlterConfigs Topic:t", "AlterConfigs Cluster"),
  needs(
    apis.alterReplicaLogDirs,
    1,
    { dirs: [{ path: "/kafka", topics: [{ name: "t", partitions: [0] }] }] },
    "Alter Cluster",
  ),
  needs(apis.describeLogDirs, 2, { topics: null }, "Describe Cluster"),
  needs(apis.electLeaders, 2, { electionType: 0, topicPartitions: null, timeoutMs: 0 }, "Alter Cluster"),
  needs(apis.alterPartitionReassignments, 0, { timeoutMs: 0, topics: [] }, "Alter Cluster"),
  needs(apis.listPartitionReassignments, 0, { timeoutMs: 0, topics: null }, "Describe Cluster"),
  needs(apis.apiVersions, 3, { clientSoftwareName: "test", clientSoftwareVersion: "1" }),
  needs(apis.describeCluster, 0, { includeClusterAuthorizedOperations: false }),
  needs(apis.listGroups, 3, { statesFilter: [], typesFilter: [] }),
];

test("every served API is checked for the actions that Kafka checks, and is not served when they are denied", async () => {
  const { cluster, authorizer } = await startBroker();
  const { apiKeys } = await cluster.send(1, apis.apiVersions, 3, {
    clientSoftwareName: "test",
    clientSoftwareVersion: "1",
  });
  expect(new Set(CASES.map(({ api }) => api.key))).toEqual(new Set(apiKeys.map(({ apiKey }) => apiKey)));

  authorizer.denies = () => true;
  for (const one of CASES) {
    const outcome = await one.send(cluster).then(
      () => "served",
      (error: unknown) => error,
    );
    expect({ api: one.api.name, actions: authorizer.checked.splice(0), outcome }).toMatchObject({
      api: one.api.name,
      actions: one.actions,
      outcome: one.actions.length === 0 ? "served" : CLOSED,
    });
  }
  expect([...authorizer.principals]).toEqual([ANONYMOUS]);
});

test("a denied produce is logged and not appended, nor are those behind it; the one before it gets its response", async () => {
  const { cluster, authorizer } = await startBroker();
  authorizer.deny("Write Topic:u");
  const connection = await cluster.world.settle(cluster.connect(1));
  const outcomes = await cluster.world.settle(
    Promise.allSettled(["t", "u", "t"].map((topic) => connection.send(apis.produce, 8, produceOf(topic)))),
  );
  expect(outcomes.map(({ status }) => status)).toEqual(["fulfilled", "rejected", "rejected"]);
  const ends = cluster.broker(1).partitions.map(({ topic, log }) => [topic, log.endOffset]);
  expect(Object.fromEntries(ends)).toEqual({ t: 1, u: 0 });
  expect(cluster.node(1).log.lines().join("\n")).toMatch(/unauthorized request.*User:ANONYMOUS.*Write Topic:u/);
});

test("either Create on the cluster or Create on the topic allows creating it", async () => {
  const { cluster, authorizer } = await startBroker();
  authorizer.deny("Create Topic:a", "DescribeConfigs Topic:a");
  expect((await cluster.send(1, apis.createTopics, 5, createTopicsOf("a"))).topics).toMatchObject([
    { errorCode: ErrorCode.NONE, topicConfigErrorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, configs: [] },
  ]);
  authorizer.deny("Create Cluster");
  expect((await cluster.send(1, apis.createTopics, 5, createTopicsOf("b"))).topics).toMatchObject([
    { errorCode: ErrorCode.NONE, numPartitions: 1 },
  ]);
});

describe("resources that the request does not name", () => {
  test("a topic given by id is checked under its name", async () => {
    const { cluster, authorizer } = await startBroker();
    const { topicId } = must((await cluster.send(1, apis.metadata, 12, metadataOf([{ name: "t" }]))).topics[0], "t");
    authorizer.deny("Read Topic:t");
    await expect(cluster.send(1, apis.fetch, 13, fetchOf({ topicId }))).rejects.toMatchObject(CLOSED);
    authorizer.deny("Describe Topic:t");
    await expect(cluster.send(1, apis.metadata, 12, metadataOf([{ name: null, topicId }]))).rejects.toMatchObject(
      CLOSED,
    );
    authorizer.deny("Delete Topic:t");
    await expect(
      cluster.send(1, apis.deleteTopics, 6, { topics: [{ topicId }], timeoutMs: 1000 }),
    ).rejects.toMatchObject(CLOSED);
    await cluster.world.run({ forMs: 1000 });
    expect(cluster.broker(1).partitions).toHaveLength(2);
  });

  test("the topics of a fetch session are checked on every request", async () => {
    const { cluster, authorizer } = await startBroker();
    const { sessionId } = await cluster.send(1, apis.fetch, 11, { ...fetchOf({ topic: "t" }), sessionEpoch: 0 });
    authorizer.deny("Read Topic:t");
    await expect(cluster.send(1, apis.fetch, 11, { ...fetchOf(), sessionId, sessionEpoch: 1 })).rejects.toMatchObject(
      CLOSED,
    );
  });

  test("automatic topic creation needs Create", async () => {
    const { cluster, authorizer } = await startBroker();
    authorizer.denies = (action) => action.startsWith("Create");
    await expect(cluster.send(1, apis.metadata, 9, metadataOf([{ name: "v" }]))).rejects.toMatchObject(CLOSED);
    await cluster.world.run({ forMs: 1000 });
    expect((await cluster.send(1, apis.metadata, 9, metadataOf(null))).topics).toHaveLength(2);
  });

  test("listings of topics, offsets and groups omit what the client may not describe", async () => {
    const { cluster, authorizer } = await startBroker();
    await cluster.send(1, apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] });
    await cluster.world.run({ forMs: 1000 });
    const partitions = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: null }];
    const topics = ["t", "u"].map((name) => ({ name, partitions }));
    for (const groupId of ["g", "h"]) await cluster.send(1, apis.offsetCommit, 8, { groupId, topics });
    const listings = async (): Promise<unknown> => {
      const all = await cluster.send(1, apis.metadata, 9, metadataOf(null));
      const offsets = await cluster.send(1, apis.offsetFetch, 7, { groupId: "g", topics: null, groups: [] });
      const { groups } = await cluster.send(1, apis.listGroups, 3, { statesFilter: [], typesFilter: [] });
      return {
        topics: new Set(all.topics.filter(({ isInternal }) => !isInternal).map(({ name }) => name)),
        offsets: new Set(offsets.topics.map(({ name }) => name)),
        groups: new Set(groups.map(({ groupId }) => groupId)),
      };
    };
    authorizer.deny("Describe Group:h");
    expect(await listings()).toEqual({
      topics: new Set(["t", "u"]),
      offsets: new Set(["t", "u"]),
      groups: new Set(["g", "h"]),
    });
    authorizer.deny("Describe Topic:u", "Describe Group:h", "Describe Cluster");
    expect(await listings()).toEqual({ topics: new Set(["t"]), offsets: new Set(["t"]), groups: new Set(["g"]) });
  });
});

test("the authorized-operations fields come from the authorizer", async () => {
  const { cluster, authorizer } = await startBroker();
  await cluster.send(1, apis.findCoordinator, 3, { key: "g", coordinatorKeys: [] });
  await cluster.world.run({ forMs: 1000 });
  const [READ, DESCRIBE] = [1 << 3, 1 << 8];
  authorizer.denies = (action) => !/^(Read|Describe) /.test(action);
  expect(await cluster.send(1, apis.metadata, 9, metadataOf([{ name: "t" }], true))).toMatchObject({
    clusterAuthorizedOperations: DESCRIBE,
    topics: [{ topicAuthorizedOperations: READ | DESCRIBE }],
  });
  expect(
    await cluster.send(1, apis.describeGroups, 5, { groups: ["g"], includeAuthorizedOperations: true }),
  ).toMatchObject({
    groups: [{ authorizedOperations: READ | DESCRIBE }],
  });
  authorizer.deny("Describe Cluster");
  expect(await cluster.send(1, apis.describeCluster, 0, { includeClusterAuthorizedOperations: true })).toMatchObject({
    clusterAuthorizedOperations: 0,
  });
});
