// @tier gate
import { beforeAll, describe, expect, test } from "vitest";
import { AclCluster, ANONYMOUS_USER } from "../../../../test/support/clusters/acl-cluster.ts";
import {
  createTopicsOf,
  fetchOf,
  metadataOf,
  NEWER_ROWS,
  outcomeOf,
  produceOf,
  ROWS,
  runRow,
  runUnauthenticated,
  unauthenticatedOutcomes,
} from "../../../../test/support/requests/authorization-table.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { ZERO_UUID } from "../../../codec/model.ts";
import { must } from "../../../lib/assert.ts";
import { apis } from "../../protocol/apis.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { toBrokerId } from "../../protocol/ids.ts";
import { NOT_REQUESTED } from "./authorized-operations.ts";

const DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED;

test("before a login, every API gives the table's outcome, and changes nothing", async () => {
  const cluster = await SimulatedBrokers.start(1, [
    "listeners=SASL_PLAINTEXT://kafka1:9092",
    "security.inter.broker.protocol=SASL_PLAINTEXT",
    "sasl.enabled.mechanisms=PLAIN",
    "sasl.mechanism.inter.broker.protocol=PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
      'required username="b" password="p" user_b="p";',
  ]);
  for (const row of [...ROWS, ...NEWER_ROWS]) {
    const outcomes = await cluster.world.settle(runUnauthenticated(row, () => cluster.connect(1)));
    expect.soft(outcomes, row.title).toEqual(unauthenticatedOutcomes(row));
  }
  expect(cluster.broker(1).partitions).toEqual([]);
});

describe("one broker", () => {
  let cluster: AclCluster;
  beforeAll(async () => {
    cluster = await AclCluster.secured();
    await cluster.prepare();
  });
  const endOf = (name: string) =>
    must(
      cluster.broker(1).partitions.find(({ topic }) => topic === name),
      name,
    ).log.endOffset;

  test("every advertised API has a row in the table", async () => {
    const { apiKeys } = await cluster.send(1, apis.apiVersions, 0, {
      clientSoftwareName: "",
      clientSoftwareVersion: "",
    });
    const covered = new Set([...ROWS, ...NEWER_ROWS].map(({ api }) => api.key));
    expect(apiKeys.filter(({ apiKey }) => !covered.has(apiKey))).toEqual([]);
  });

  test.each([...ROWS, ...NEWER_ROWS])("$title", async (row) => {
    const connection = await cluster.world.settle(cluster.connect(1));
    const target = { admin: cluster.admin, connection, principal: ANONYMOUS_USER, host: cluster.clientNode.address };
    expect(await cluster.world.settle(runRow(row, target))).toEqual(row.outcomes);
  });

  test("pipelined produce requests append only what is authorized, and a denial is logged", async () => {
    await cluster.grantOnly("Write Topic:t");
    await cluster.world.run({ forMs: 60_000 });
    const [t, u] = [endOf("t"), endOf("u")];
    const connection = await cluster.world.settle(cluster.connect(1));
    const responses = await cluster.world.settle(
      Promise.all(
        [["t"], ["u", "t"], ["u"], ["t"]].map((topics) => connection.send(apis.produce, 8, produceOf(topics))),
      ),
    );
    const refused = "u TOPIC_AUTHORIZATION_FAILED";
    expect(responses.map(outcomeOf)).toEqual(["t", `t, ${refused}`, refused, "t"]);
    expect([endOf("t"), endOf("u")]).toEqual([t + 3, u]);
    expect(cluster.node(1).log.lines().at(-1)).toMatch(/Denied an operation.*User:ANONYMOUS.*Write.*Topic:u.*Produce/);

    const unacknowledged = cluster.send(1, apis.produce, 8, { ...produceOf(["t", "u"]), acks: 0 });
    await expect(unacknowledged).rejects.toMatchObject({ code: "ECONNRESET" });
    expect([endOf("t"), endOf("u")]).toEqual([t + 4, u]);
  });

  test("a topic given by id is checked under its name, which a denial does not reveal", async () => {
    await cluster.grantOnly("Describe Topic:t");
    const [t, u] = (await cluster.send(1, apis.metadata, 12, metadataOf([{ name: "t" }, { name: "u" }]))).topics;
    expect(u).toMatchObject({ errorCode: DENIED, topicId: ZERO_UUID, partitions: [] });
    const { topicId } = must(t, "t");
    const deletion = { topics: [{ topicId }], timeoutMs: 1000 };
    expect(outcomeOf(await cluster.send(1, apis.fetch, 13, fetchOf({ topicId })))).toBe("TOPIC_AUTHORIZATION_FAILED");
    expect((await cluster.send(1, apis.deleteTopics, 6, deletion)).responses).toMatchObject([
      { name: "t", errorCode: DENIED },
    ]);
    await cluster.grantOnly();
    const hidden = [{ name: null, topicId, errorCode: DENIED }];
    expect((await cluster.send(1, apis.metadata, 12, metadataOf([{ name: null, topicId }]))).topics).toMatchObject(
      hidden,
    );
    expect((await cluster.send(1, apis.deleteTopics, 6, deletion)).responses).toMatchObject(hidden);
    await cluster.grantOnly("Read Topic:t");
    expect(outcomeOf(await cluster.send(1, apis.fetch, 13, fetchOf({ topicId })))).toBe("OK");
  });

  test("the topics of a fetch session are checked on every request", async () => {
    await cluster.grantOnly("Read Topic:t");
    const { sessionId } = await cluster.send(1, apis.fetch, 11, { ...fetchOf({ topic: "t" }), sessionEpoch: 0 });
    const next = async (sessionEpoch: number, replicaId = -1) =>
      outcomeOf(
        await cluster.send(1, apis.fetch, 11, {
          ...fetchOf(),
          sessionId,
          sessionEpoch,
          replicaId: toBrokerId(replicaId),
        }),
      );
    await cluster.grantOnly();
    expect(await next(1)).toBe("t TOPIC_AUTHORIZATION_FAILED");
    expect(await next(2, 2)).toBe("FETCH_SESSION_ID_NOT_FOUND");
    await cluster.grantOnly("Read Topic:t");
    expect(await next(2)).toBe("t");
  });

  test("ClusterAction allows the requests of a repair, but not a consumer's", async () => {
    await cluster.grantOnly("ClusterAction Cluster");
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
    const outcomes = async (fetcher: number, lister: number) => [
      outcomeOf(await cluster.send(1, apis.fetch, 11, { ...fetchOf({ topic: "t" }), replicaId: toBrokerId(fetcher) })),
      outcomeOf(
        await cluster.send(1, apis.listOffsets, 5, { replicaId: toBrokerId(lister), isolationLevel: 0, topics }),
      ),
    ];
    expect(await outcomes(-3, -2)).toEqual(["t", "t"]);
    expect(await outcomes(-1, -1)).toEqual(["t TOPIC_AUTHORIZATION_FAILED", "t TOPIC_AUTHORIZATION_FAILED"]);
    await cluster.grantOnly();
    expect(await outcomes(-3, -2)).toEqual(["t TOPIC_AUTHORIZATION_FAILED", "t TOPIC_AUTHORIZATION_FAILED"]);
  });

  test("CreateTopics returns a topic's configs only with DescribeConfigs", async () => {
    await cluster.grantOnly("Create Cluster", "AlterConfigs Topic:b");
    expect((await cluster.send(1, apis.createTopics, 5, createTopicsOf("a", "b"))).topics).toMatchObject([
      { errorCode: ErrorCode.NONE, topicConfigErrorCode: DENIED, configs: [] },
      { errorCode: ErrorCode.NONE, topicConfigErrorCode: ErrorCode.NONE, numPartitions: 1 },
    ]);
  });

  test("the authorized-operations fields come from the ACLs", async () => {
    const [READ, ALTER, DESCRIBE] = [1 << 3, 1 << 7, 1 << 8];
    await cluster.grantOnly("Read Topic:t", "Read Group:g", "Alter Cluster");
    expect(
      await cluster.send(1, apis.metadata, 9, metadataOf([{ name: "t" }, { name: "u" }], { operations: true })),
    ).toMatchObject({
      clusterAuthorizedOperations: ALTER | DESCRIBE,
      topics: [{ topicAuthorizedOperations: READ | DESCRIBE }, { topicAuthorizedOperations: NOT_REQUESTED }],
    });
    const { groups } = await cluster.send(1, apis.describeGroups, 5, {
      groups: ["g"],
      includeAuthorizedOperations: true,
    });
    expect(groups).toMatchObject([{ authorizedOperations: READ | DESCRIBE }]);
    await cluster.grantOnly("Create Cluster");
    const described = await cluster.send(1, apis.describeCluster, 0, { includeClusterAuthorizedOperations: true });
    expect(described.clusterAuthorizedOperations).toBe(0);
  });
});

test("brokers with only ClusterAction replicate, verify and complete a transaction", async () => {
  const cluster = await AclCluster.secured(2);
  await cluster.grantOnly("Create Topic:r", "Write Topic:r", "Write TransactionalId:y");
  const coordinator = (await cluster.send(1, apis.findCoordinator, 3, { key: "y", keyType: 1, coordinatorKeys: [] }))
    .nodeId;
  const leader = 3 - coordinator;
  const assignments = [{ partitionIndex: 0, brokerIds: [leader, coordinator].map(toBrokerId) }];
  const topics = [{ name: "r", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  await cluster.send(1, apis.createTopics, 5, { ...createTopicsOf(), topics });
  await cluster.world.run({ forMs: 100 });
  expect(outcomeOf(await cluster.send(2, apis.createTopics, 5, createTopicsOf("t")))).toBe("t NOT_CONTROLLER");

  const init = { transactionalId: "y", transactionTimeoutMs: 60_000 };
  const { producerId, producerEpoch } = await cluster.send(coordinator, apis.initProducerId, 4, init);
  await cluster.send(coordinator, apis.addPartitionsToTxn, 3, {
    transactions: [],
    v3AndBelowTransactionalId: "y",
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: "r", partitions: [0] }],
  });
  const batch = { producerId, producerEpoch, baseSequence: 0, transactional: true };
  expect(outcomeOf(await cluster.send(leader, apis.produce, 8, produceOf(["r"], batch, "y")))).toBe("r");
  await cluster.send(coordinator, apis.endTxn, 3, { transactionalId: "y", producerId, producerEpoch, committed: true });
  const copy = must(
    cluster.broker(coordinator).partitions.find(({ topic }) => topic === "r"),
    "the follower",
  );
  await cluster.world.run({ until: () => copy.log.endOffset === 2, withinMs: 5000 });
  expect(cluster.ids.flatMap((id) => cluster.node(id).log.lines()).filter((line) => line.includes("Denied"))).toEqual([
    expect.stringContaining("CreateTopics"),
  ]);
});
