// @tier gate
import { describe, expect, test } from "vitest";
import { renderMetrics } from "../../lib/metrics.ts";
import { BrokerConnection } from "../client/connection/broker-connection.ts";
import { apis } from "../protocol/apis.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { toBrokerId } from "../protocol/ids.ts";
import {
  OFFSETS,
  produceErrors,
  produceRequest,
  STATE,
  TransactionCluster,
} from "../../../test/support/simulated/transaction-cluster.ts";

/** Tests transactions with complete brokers on simulated machines. */

async function oneBroker(settings: readonly string[] = [], configs = {}): Promise<TransactionCluster> {
  const cluster = await TransactionCluster.start(1, settings);
  await cluster.createTopic("t", [1], configs);
  return cluster;
}

/** Topic t is led by `leader`, and topic u by `coordinator`, which leads the transaction state. */
async function threeBrokers() {
  const cluster = await TransactionCluster.start(3);
  const coordinator = cluster.leaderId(STATE);
  const [leader = 0, third = 0] = cluster.brokers.ids.filter((id) => id !== coordinator);
  await cluster.createTopic("t", [leader, third]);
  await cluster.createTopic("u", [coordinator, third]);
  return { cluster, brokers: cluster.brokers, coordinator, leader, third };
}

async function restart(cluster: TransactionCluster, how: "kill" | "stop"): Promise<void> {
  await cluster.brokers[how](1);
  await cluster.brokers.start(1);
  await cluster.ready();
}

test("commits and aborts across brokers, and a producer that begins at once is never told to back off", async () => {
  const { cluster, third } = await threeBrokers();
  const producer = await cluster.init();
  for (const [sequence, value] of ["a", "aborted", "b"].entries()) {
    await cluster.write(producer, "t", sequence, value);
    await cluster.write(producer, "u", sequence, value);
    expect(await cluster.read("t")).not.toContain(value);
    expect(await cluster.end(producer, value !== "aborted")).toBe("NONE");
  }
  await cluster.until(() => ["t", "u"].every((topic) => cluster.replica(third, topic)?.log.lastStableOffset === 6));
  for (const topic of ["t", "u"]) {
    expect(await cluster.read(topic)).toEqual(["a", "b"]);
    expect(await cluster.read(topic, third)).toEqual(["a", "b"]);
  }
  expect(cluster.leader(STATE).log.config).toMatchObject({ cleanupPolicy: ["compact"] });
  expect(cluster.leader(STATE).replicaCount).toBe(3);
});

test("two brokers, configured as by `odradek up`, keep taking transactions when one stops", async () => {
  const cluster = await TransactionCluster.start(2, ["transaction.state.log.min.isr=1"]);
  await cluster.createTopic("t", [1, 2]);
  const producer = await cluster.init();
  await cluster.write(producer, "t", 0, "v");
  await cluster.brokers.stop(cluster.leaderId(STATE));
  await cluster.ready();
  expect(await cluster.end(producer, true)).toBe("NONE");
  await cluster.until(() => cluster.state() === "CompleteCommit");
  expect(await cluster.read("t")).toEqual(["v"]);
});

test("a new producer aborts its predecessor's transaction and fences it", async () => {
  const cluster = await oneBroker();
  const old = await cluster.init();
  await cluster.write(old, "t", 0, "lost");
  const next = await cluster.init();
  expect(next).toEqual({ ...old, producerEpoch: 2 });
  expect(await cluster.produce(old, "t", 1, "zombie")).toBe("INVALID_PRODUCER_EPOCH");
  expect([await cluster.end(old, true), await cluster.end(old, true, 1)]).toEqual([
    "PRODUCER_FENCED",
    "INVALID_PRODUCER_EPOCH",
  ]);
  expect([await cluster.add(old, ["t"]), await cluster.add(old, ["t"], 1)]).toEqual([
    "PRODUCER_FENCED",
    "INVALID_PRODUCER_EPOCH",
  ]);
  expect([await cluster.addOffsets(old), await cluster.commitOffset(old, 1)]).toEqual([
    "PRODUCER_FENCED",
    "INVALID_PRODUCER_EPOCH",
  ]);
  await cluster.write(next, "t", 0, "kept");
  await cluster.end(next, true);
  await cluster.until(() => cluster.state() === "CompleteCommit");
  expect(await cluster.read("t")).toEqual(["kept"]);
});

test("bad input gets Kafka's error codes and changes nothing", async () => {
  const cluster = await oneBroker();
  const producer = await cluster.init();
  const ends = () => [STATE, OFFSETS, "t"].map((topic) => cluster.leader(topic).log.endOffset);
  const before = ends();
  for (const timeoutMs of [0, 900_001])
    await expect(cluster.init("x", timeoutMs)).rejects.toThrow("INVALID_TRANSACTION_TIMEOUT");
  await expect(cluster.init("")).rejects.toThrow("INVALID_REQUEST");
  expect(await cluster.add(producer, ["t", "missing", OFFSETS])).toBe(
    "OPERATION_NOT_ATTEMPTED UNKNOWN_TOPIC_OR_PARTITION TOPIC_AUTHORIZATION_FAILED",
  );
  expect(await cluster.add({ ...producer, transactionalId: "other" }, ["t"])).toBe("INVALID_PRODUCER_ID_MAPPING");
  expect(await cluster.end(producer, true)).toBe("INVALID_TXN_STATE");
  expect(await cluster.produce({ ...producer, producerId: 99 }, "t", 0, "v")).toBe("INVALID_PRODUCER_ID_MAPPING");
  expect(await cluster.produce(producer, "t", 0, "v", 10)).toBe("INVALID_TXN_STATE");
  expect(await cluster.produce(producer, "t", 0, "v", 11)).toBe("TRANSACTION_ABORTABLE");
  expect(await cluster.commitOffset(producer, 1, {}, 3)).toBe("INVALID_TXN_STATE");
  expect(await cluster.commitOffset(producer, 1, {}, 4)).toBe("TRANSACTION_ABORTABLE");

  const two = [producer, { ...producer, producerId: 99 }].flatMap(
    (each, at) => produceRequest(each, at === 0 ? "t" : "u", 0, "v").topicData,
  );
  expect(
    produceErrors(
      await cluster.send("t", apis.produce, 9, { ...produceRequest(producer, "t", 0, ""), topicData: two }),
    ),
  ).toBe("INVALID_PRODUCER_ID_MAPPING INVALID_PRODUCER_ID_MAPPING");
  const huge = await cluster.send(
    "t",
    apis.produce,
    9,
    produceRequest({ ...producer, producerId: 2 ** 53 }, "t", 0, "v"),
  );
  expect(huge.responses[0]?.partitionResponses).toMatchObject([
    { errorCode: ErrorCode.INVALID_RECORD, errorMessage: expect.stringMatching(/producer id .*2\^53/) },
  ]);
  expect(
    await cluster.send(STATE, apis.endTxn, 3, { ...producer, producerId: 2n ** 62n, committed: true }),
  ).toMatchObject({ errorCode: ErrorCode.INVALID_PRODUCER_ID_MAPPING });
  expect(ends()).toEqual(before);
});

test("a transaction that times out is aborted, and its idle id expires for good", async () => {
  const cluster = await oneBroker([
    "transactional.id.expiration.ms=3000",
    "transaction.remove.expired.transaction.cleanup.interval.ms=500",
  ]);
  const producer = await cluster.init("x", 1000);
  await cluster.write(producer, "t", 0, "late");
  await cluster.until(() => cluster.state() === "CompleteAbort");
  expect([cluster.leader("t").log.lastStableOffset, await cluster.read("t")]).toEqual([2, []]);
  expect(await cluster.end(producer, true)).toBe("PRODUCER_FENCED");
  const metrics = [...renderMetrics(cluster.brokers.broker(1).families)].join("");
  expect(metrics).toContain("odradek_transactions_timed_out_total 1\n");
  expect(metrics).toContain('odradek_transactions_completed_total{result="aborted"} 1\n');
  await cluster.until(() => cluster.state() === "TRANSACTIONAL_ID_NOT_FOUND");
  await restart(cluster, "kill");
  expect(cluster.state()).toBe("TRANSACTIONAL_ID_NOT_FOUND");
});

test("offsets take effect with their transaction, are unstable until then, and survive a restart", async () => {
  const cluster = await oneBroker(["offsets.topic.compression.codec=1"]);
  const producer = await cluster.init();
  const commit = async (offset: number) => [
    await cluster.addOffsets(producer),
    await cluster.commitOffset(producer, offset),
  ];
  const fetched = async () => [await cluster.fetchOffset(false), await cluster.fetchOffset(true)];
  const end = async (committed: boolean) => {
    await cluster.end(producer, committed);
    await cluster.until(() => cluster.state().startsWith("Complete"));
  };
  expect(await commit(5)).toEqual(["NONE", "NONE"]);
  expect(await fetched()).toEqual(["-1", "UNSTABLE_OFFSET_COMMIT"]);
  await end(true);
  expect(await fetched()).toEqual(["5", "5"]);
  await commit(6);
  await end(false);
  expect(await fetched()).toEqual(["5", "5"]);
  await commit(7);
  await restart(cluster, "kill");
  expect(await fetched()).toEqual(["5", "UNSTABLE_OFFSET_COMMIT"]);
  await end(true);
  expect(await fetched()).toEqual(["7", "7"]);

  // A plain commit that follows the transaction's in the log wins.
  await commit(8);
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 9, committedMetadata: "" }] }];
  await cluster.send(OFFSETS, apis.offsetCommit, 8, { groupId: "g", topics });
  await end(true);
  expect(await fetched()).toEqual(["9", "9"]);
});

test("a transactional commit that names a member is checked against the group (KIP-447)", async () => {
  const cluster = await oneBroker();
  const producer = await cluster.init();
  await cluster.addOffsets(producer);
  expect(await cluster.commitOffset(producer, 1, { memberId: "gone", generationId: 1 })).toBe("UNKNOWN_MEMBER_ID");
  expect(cluster.brokers.broker(1).groups.describe("g").state).toBe("Dead");
  const { memberId, generationId } = await cluster.send(OFFSETS, apis.joinGroup, 3, {
    groupId: "g",
    memberId: "",
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 10_000,
    protocolType: "test",
    protocols: [{ name: "p", metadata: Buffer.alloc(0) }],
  });
  expect(await cluster.commitOffset(producer, 1, { memberId, generationId: generationId - 1 })).toBe(
    "ILLEGAL_GENERATION",
  );
  expect(await cluster.commitOffset(producer, 1, { memberId, generationId })).toBe("NONE");
  expect(await cluster.commitOffset(producer, 1, {}, 2)).toBe("NONE");
});

describe("verification", () => {
  test("a write that arrives after its transaction has ended opens no new one", async () => {
    const { cluster } = await threeBrokers();
    const producer = await cluster.init();
    await cluster.add(producer, ["t"]);
    await cluster.end(producer, false);
    await cluster.until(() => cluster.state() === "CompleteAbort");
    expect(await cluster.produce(producer, "t", 0, "late")).toBe("INVALID_TXN_STATE");
    expect(cluster.leader("t").log).toMatchObject({ endOffset: 1, lastStableOffset: 1 });
  });

  test("a marker between the coordinator's verdict and the append voids the verdict", async () => {
    const { cluster, brokers, coordinator, leader } = await threeBrokers();
    const producer = await cluster.init();
    await cluster.add(producer, ["t"]);
    const connection = await brokers.world.settle(brokers.connect(leader));
    brokers.node(coordinator).pause();
    const produced = connection.send(apis.produce, 9, produceRequest(producer, "t", 0, "late"));
    await brokers.world.run({ forMs: 100 });
    const marker = {
      ...producer,
      transactionResult: false,
      coordinatorEpoch: 0,
      topics: [{ name: "t", partitionIndexes: [0] }],
    };
    await cluster.send("t", apis.writeTxnMarkers, 0, { markers: [marker] });
    brokers.node(coordinator).resume();
    expect(produceErrors(await brokers.world.settle(produced))).toBe("NOT_ENOUGH_REPLICAS");
    expect(cluster.leader("t").log).toMatchObject({ endOffset: 1, lastStableOffset: 1 });
  });

  test("pipelined batches keep their order, also when the first must be retried", async () => {
    const { cluster, brokers, coordinator, leader } = await threeBrokers();
    const producer = await cluster.init();
    await cluster.add(producer, ["t"]);
    brokers.kill(coordinator);
    expect(await cluster.produce(producer, "t", 0, "0")).toBe("NOT_ENOUGH_REPLICAS");
    await cluster.ready();
    await brokers.world.run({ forMs: 500 });
    expect(await cluster.produce(producer, "t", 1, "1")).toBe("OUT_OF_ORDER_SEQUENCE_NUMBER");
    const connection = await brokers.world.settle(brokers.connect(leader));
    const sent = [0, 1, 2].map((sequence) =>
      connection.send(apis.produce, 9, produceRequest(producer, "t", sequence, `${sequence}`)),
    );
    expect((await brokers.world.settle(Promise.all(sent))).map(produceErrors)).toEqual(["NONE", "NONE", "NONE"]);
    expect(await cluster.end(producer, true)).toBe("NONE");
    await cluster.until(() => cluster.state() === "CompleteCommit");
    expect(await cluster.read("t")).toEqual(["0", "1", "2"]);
  });
});

describe("failover", () => {
  test.each([true, false])(
    "the next coordinator finishes a transaction that was ending (commit: %s)",
    async (committed) => {
      const { cluster, brokers, coordinator, leader } = await threeBrokers();
      const producer = await cluster.init();
      await cluster.write(producer, "t", 0, "v");
      await cluster.write(producer, "u", 0, "v");
      const connection = await brokers.world.settle(brokers.connect(coordinator));
      connection.send(apis.endTxn, 3, { ...producer, committed }).catch(() => undefined);
      await cluster.until(() => cluster.state().startsWith("Prepare"));
      expect(cluster.replica(leader, "t")?.log.endOffset).toBe(1);
      brokers.kill(coordinator);
      await cluster.until(() => cluster.state().startsWith("Complete"));
      for (const topic of ["t", "u"]) {
        expect(await cluster.read(topic)).toEqual(committed ? ["v"] : []);
        expect(cluster.leader(topic).log.lastStableOffset).toBe(cluster.leader(topic).log.endOffset);
      }
      expect(await cluster.end(producer, committed)).toBe("NONE");
    },
  );

  test("a leader that returns truncates a marker and a transaction that only it had", async () => {
    const { cluster, brokers, leader, third } = await threeBrokers();
    const [first, second] = [await cluster.init("x"), await cluster.init("y")];
    await cluster.write(first, "t", 0, "kept");
    await cluster.add(second, ["t"]);
    brokers.world.net.partition([brokers.node(leader)], [brokers.node(third)]);
    await cluster.send("t", apis.produce, 9, { ...produceRequest(second, "t", 0, "lost"), acks: 1 });
    const marker = {
      ...first,
      transactionResult: false,
      coordinatorEpoch: 0,
      topics: [{ name: "t", partitionIndexes: [0] }],
    };
    const connection = await brokers.world.settle(brokers.connect(leader));
    connection.send(apis.writeTxnMarkers, 0, { markers: [marker] }).catch(() => undefined);
    await cluster.until(() => cluster.replica(leader, "t")?.log.writtenOffset === 3);
    brokers.kill(leader);
    await cluster.until(() => cluster.replica(third, "t")?.isLeader === true);
    brokers.world.net.heal();
    await cluster.ready();
    expect(await cluster.end(first, true)).toBe("NONE");
    await brokers.start(leader);
    await cluster.until(() => cluster.replica(leader, "t")?.log.lastStableOffset === 2);
    expect(await cluster.read("t", leader)).toEqual(["kept"]);
    expect(cluster.replica(leader, "t")?.log.producers.has(second.producerId)).toBe(false);
  });

  test("a coordinator's marker is dropped if it arrives after its retry", async () => {
    const cluster = await oneBroker();
    const { world, clientNode } = cluster.brokers;
    const options = {
      host: "kafka1",
      port: 9092,
      clientId: "broker-2-txn-marker-sender",
      connectTimeoutMs: 1000,
      requestTimeoutMs: 1000,
    };
    const connect = () => world.settle(BrokerConnection.connect(clientNode.host, options));
    const [abandoned, current] = [await connect(), await connect()];
    const topics = [{ name: "t", partitionIndexes: [0] }];
    const markers = [{ producerId: 7, producerEpoch: 0, transactionResult: true, coordinatorEpoch: 0, topics }];
    await world.settle(current.send(apis.writeTxnMarkers, 0, { markers }));
    await expect(world.settle(abandoned.send(apis.writeTxnMarkers, 0, { markers }))).rejects.toMatchObject({
      code: "ECONNRESET",
    });
    expect(cluster.leader("t").log.endOffset).toBe(1);
  });

  test("markers skip a deleted topic", async () => {
    const cluster = await oneBroker();
    await cluster.createTopic("gone", [1]);
    const producer = await cluster.init();
    await cluster.write(producer, "gone", 0, "v");
    await cluster.write(producer, "t", 0, "v");
    await cluster.brokers.send(1, apis.deleteTopics, 4, { topics: [], topicNames: ["gone"], timeoutMs: 5000 });
    expect(await cluster.end(producer, true)).toBe("NONE");
    await cluster.until(() => cluster.state() === "CompleteCommit");
    expect(await cluster.read("t")).toEqual(["v"]);
  });
});

test.each(["kill", "stop"] as const)(
  "open and aborted transactions outlast deleted segments and a restart (%s)",
  async (how) => {
    const cluster = await oneBroker(["log.retention.check.interval.ms=500"], { "segment.bytes": "100" });
    const [aborter, holder] = [await cluster.init("x"), await cluster.init("y")];
    await cluster.write(aborter, "t", 0, "deleted");
    await cluster.write(aborter, "t", 1, "aborted");
    await cluster.write(holder, "t", 0, "held");
    await cluster.end(aborter, false);
    await cluster.write(aborter, "t", 2, "behind");
    await cluster.end(aborter, true);
    await cluster.send("t", apis.deleteRecords, 1, {
      topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset: 1 }] }],
      timeoutMs: 1000,
    });
    await cluster.until(() => cluster.leader("t").log.segments[0]?.baseOffset === 1);
    await restart(cluster, how);
    await cluster.until(() => cluster.replica(1, "t")?.isLeader === true);
    const latest = {
      replicaId: toBrokerId(-1),
      isolationLevel: 1,
      topics: [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -1 }] }],
    };
    expect((await cluster.send("t", apis.listOffsets, 5, latest)).topics[0]?.partitions).toMatchObject([{ offset: 2 }]);
    expect(await cluster.read("t")).toEqual([]);
    expect(await cluster.end(holder, true)).toBe("NONE");
    await cluster.until(() => cluster.state("y") === "CompleteCommit");
    expect(await cluster.read("t")).toEqual(["held", "behind"]);
  },
);

test("describes and lists transactions and producers", async () => {
  const cluster = await oneBroker();
  const producer = await cluster.init("x", 5000);
  const idle = await cluster.init("idle");
  await cluster.write(producer, "t", 0, "v");
  const { transactionStates } = await cluster.send(STATE, apis.describeTransactions, 0, {
    transactionalIds: ["x", "none"],
  });
  expect(transactionStates).toMatchObject([
    { ...producer, transactionState: "Ongoing", transactionTimeoutMs: 5000, topics: [{ topic: "t", partitions: [0] }] },
    { transactionalId: "none", errorCode: ErrorCode.TRANSACTIONAL_ID_NOT_FOUND },
  ]);
  const list = async (filters: object) => {
    const listed = await cluster.send(STATE, apis.listTransactions, 1, {
      stateFilters: [],
      producerIdFilters: [],
      ...filters,
    });
    return [...listed.transactionStates.map(({ transactionalId }) => transactionalId), ...listed.unknownStateFilters];
  };
  expect(await list({})).toEqual(["x", "idle"]);
  expect(await list({ stateFilters: ["Ongoing", "Odd"] })).toEqual(["x", "Odd"]);
  expect(await list({ producerIdFilters: [idle.producerId] })).toEqual(["idle"]);
  expect(await list({ stateFilters: ["Ongoing"], durationFilter: 60_000 })).toEqual([]);
  const { topics } = await cluster.send("t", apis.describeProducers, 0, {
    topics: [{ name: "t", partitionIndexes: [0, 1] }],
  });
  expect(topics[0]?.partitions).toMatchObject([
    { activeProducers: [{ producerId: producer.producerId, lastSequence: 0, currentTxnStartOffset: 0 }] },
    { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION },
  ]);
});
