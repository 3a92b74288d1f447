import { expect, test } from "vitest";
import { apis } from "../src/kafka/protocol/apis.ts";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { buildBatch } from "../src/kafka/records/build.ts";
import { BrokerConnection } from "../src/kafka/client/connection/broker-connection.ts";
import {
  produceErrors,
  produceRequest,
  STATE,
  TransactionCluster,
} from "../test/support/simulated/transaction-cluster.ts";

/** A request is delayed by sending it on `old`, which is older than every other connection of the producer. */

const LISTENERS = "PLAINTEXT://:9092,OTHER://:9093";

async function start(...settings: string[]) {
  const cluster = await TransactionCluster.start(1, [
    "transaction.state.log.min.isr=1",
    `listeners=${LISTENERS}`,
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT",
    ...settings,
  ]);
  const { brokers } = cluster;
  for (const topic of ["t", "u"]) await cluster.createTopic(topic, [1]);
  const connect = async (port = 9092, { host } = brokers.clientNode) => {
    const options = { host: "kafka1", port, clientId: "test", connectTimeoutMs: 1000, requestTimeoutMs: 60_000 };
    const connection = await brokers.world.settle(BrokerConnection.connect(host, options));
    await brokers.world.settle(connection.send(apis.metadata, 1, { topics: [] }));
    return Object.assign(new TransactionCluster(brokers, connection), { connection });
  };
  const old = await connect();
  const producer = await cluster.init();
  /** Ends the transaction, and returns what is committed in both topics. */
  const finish = async (committed: boolean, by = producer, via = cluster) => {
    expect(await via.end(by, committed)).toBe("NONE");
    await cluster.until(() => cluster.state(by.transactionalId).startsWith("Complete"));
    return [...(await cluster.read("t")), ...(await cluster.read("u"))];
  };
  return { cluster, connect, old, producer, finish };
}

function orClosed(request: Promise<string>): Promise<string> {
  return request.catch((error: unknown) => {
    expect(error).toMatchObject({ code: "ECONNRESET" });
    return "closed";
  });
}

test("a late abort does not drop the first half of the next transaction", async () => {
  const { cluster, old, producer, finish } = await start();
  await cluster.write(producer, "t", 0, "unwanted");
  await finish(false);
  await cluster.write(producer, "t", 1, "debit");
  await orClosed(old.end(producer, false));
  await cluster.write(producer, "u", 0, "credit");
  expect(await finish(true)).toEqual(["debit", "credit"]);
});

test("a late commit does not publish the next transaction, even if its retry used another listener", async () => {
  const { cluster, connect, old, producer, finish } = await start();
  await cluster.write(producer, "t", 0, "first");
  await finish(true, producer, await connect(9093));
  await cluster.write(producer, "t", 1, "unwanted");
  expect(await orClosed(old.end(producer, true))).toBe("closed");
  expect(await finish(false)).toEqual(["first"]);
});

test("late batches of an aborted transaction do not join the next one", async () => {
  const { cluster, old, producer, finish } = await start();
  await cluster.add(producer, ["u"]);
  await finish(false);
  await cluster.add(producer, ["u"]);
  await cluster.write(producer, "t", 0, "debit");
  const late = [0, 1].map((at) => old.connection.send(apis.produce, 9, produceRequest(producer, "u", at, "unwanted")));
  await cluster.brokers.world.settle(Promise.allSettled(late));
  await cluster.write(producer, "u", 0, "credit");
  expect(await finish(true)).toEqual(["debit", "credit"]);
});

test("a late TxnOffsetCommit does not replace the next transaction's offset", async () => {
  const { cluster, old, producer, finish } = await start();
  await cluster.addOffsets(producer);
  await cluster.commitOffset(producer, 1);
  await finish(true);
  await cluster.addOffsets(producer);
  await cluster.commitOffset(producer, 2);
  await orClosed(old.commitOffset(producer, 1));
  await finish(true);
  expect(await cluster.fetchOffset(true)).toBe("2");
});

test.each(["AddPartitionsToTxn", "AddOffsetsToTxn"])("a late %s does not begin a transaction", async (api) => {
  const { cluster, old, producer, finish } = await start();
  const add = (via: TransactionCluster) =>
    api === "AddOffsetsToTxn" ? via.addOffsets(producer) : via.add(producer, ["t"]);
  await add(cluster);
  await finish(true);
  await orClosed(add(old));
  expect(cluster.state()).toBe("CompleteCommit");
});

test("a late InitProducerId does not fence the producer", async () => {
  const { cluster, old, producer, finish } = await start();
  await cluster.write(producer, "t", 0, "kept");
  await expect(old.init()).rejects.toThrow("COORDINATOR_LOAD_IN_PROGRESS");
  expect(await finish(true)).toEqual(["kept"]);
});

test("a new instance on an older connection takes over, and the fenced one cannot disturb it", async () => {
  const { cluster, old, producer, finish } = await start();
  await cluster.write(producer, "t", 0, "fenced");
  const successor = await old.init().catch(() => old.init());
  await old.write(successor, "t", 0, "debit");
  expect(await cluster.add(producer, ["t"])).toBe("PRODUCER_FENCED");
  expect(await cluster.produce(producer, "t", 1, "fenced")).toBe("INVALID_PRODUCER_EPOCH");
  expect(await cluster.end(producer, true)).toBe("PRODUCER_FENCED");
  await old.write(successor, "u", 0, "credit");
  expect(await finish(true, successor, old)).toEqual(["debit", "credit"]);
});

test("producers may share connections, and use a different one for each kind of request", async () => {
  const { cluster, connect, old, producer, finish } = await start();
  const [other, newer] = [await old.init("y"), await connect()];
  for (const sequence of [0, 1]) {
    for (const [by, control, data] of [
      [producer, old, newer],
      [other, newer, old],
    ] as const) {
      expect(await control.add(by, ["t"])).toBe("NONE");
      expect(await data.produce(by, "t", sequence, by.transactionalId)).toBe("NONE");
      expect(await control.addOffsets(by)).toBe("NONE");
      expect(await data.commitOffset(by, sequence)).toBe("NONE");
      await finish(true, by, control);
    }
  }
  expect(await cluster.read("t")).toEqual(["x", "y", "x", "y"]);
});

test.each([2, 5])(
  "a pool of %i connections that are used in turn gets each request through in one round",
  async (size) => {
    const { cluster, connect, producer, finish } = await start();
    const pool = [];
    while (pool.length < size) pool.push(await connect());
    const send = async (request: (via: TransactionCluster) => Promise<string>) => {
      let outcome = "closed";
      for (let attempt = 0; attempt < size && outcome === "closed"; attempt++) {
        const via = pool.shift();
        outcome = await orClosed(request(via));
        pool.push(outcome === "closed" ? await connect() : via);
      }
      expect(outcome).toBe("NONE");
    };
    const values = Array.from({ length: 10 }, (_, at) => String(at));
    for (const [sequence, value] of values.entries()) {
      await send((via) => via.add(producer, ["t"]));
      await send((via) => via.produce(producer, "t", sequence, value));
      await send((via) => via.end(producer, true));
    }
    expect(await finish(true, producer, cluster)).toEqual(values);
  },
);

test("another process commits with the same epoch, after one reconnect if its connection is older", async () => {
  const { cluster, connect, producer, finish } = await start();
  const machine = cluster.brokers.world.addNode("committer");
  const committer = await connect(9092, machine);
  await cluster.write(producer, "t", 0, "first");
  expect(await finish(true, producer, committer)).toEqual(["first"]);
  await cluster.write(producer, "t", 1, "second");
  await finish(true);
  await cluster.write(producer, "t", 2, "third");
  expect(await orClosed(committer.end(producer, true))).toBe("closed");
  expect(await finish(true, producer, await connect(9092, machine))).toEqual(["first", "second", "third"]);
});

test("a producer goes on after its listener was removed and added again", async () => {
  const { cluster, connect, producer, finish } = await start();
  for (const sequence of [0, 1]) await (await connect(9093)).write(producer, "t", sequence, "before");
  for (const value of ["PLAINTEXT://:9092", LISTENERS]) {
    const resources = [{ resourceType: 4, resourceName: "1", configs: [{ name: "listeners", value }] }];
    await cluster.send(STATE, apis.alterConfigs, 1, { resources, validateOnly: false });
    await cluster.until(() => cluster.brokers.broker(1).ports.has("OTHER") === (value === LISTENERS));
  }
  await (await connect(9093)).write(producer, "t", 2, "after");
  expect(await finish(true)).toEqual(["before", "before", "after"]);
});

test("brokers verify a transaction on connections of any age", async () => {
  const { cluster, connect, old, producer } = await start();
  const own = await connect();
  await own.add(producer, ["t"]);
  for (const via of [cluster, old]) {
    const { resultsByTransaction } = await via.send(STATE, apis.addPartitionsToTxn, 4, {
      transactions: [{ ...producer, verifyOnly: true, topics: [{ name: "t", partitions: [0] }] }],
      v3AndBelowTransactionalId: "",
      v3AndBelowProducerId: -1,
      v3AndBelowProducerEpoch: -1,
      v3AndBelowTopics: [],
    });
    expect(resultsByTransaction[0].topicResults[0].resultsByPartition[0].partitionErrorCode).toBe(ErrorCode.NONE);
  }
  expect(await own.add(producer, ["u"])).toBe("NONE");
});

test("producers without a transactional id use connections of any age", async () => {
  const { cluster, old } = await start();
  const idempotent = await cluster.init(null);
  await old.init(null);
  for (const [sequence, via] of [cluster, old].entries())
    expect(produceErrors(await via.send("t", apis.produce, 9, plainRequest(idempotent, "t", sequence)))).toBe("NONE");
});

test("a client that may not write to the transactional id cannot make its requests late", async () => {
  const { cluster, connect, producer, finish } = await start(
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  );
  const { world, clientNode } = cluster.brokers;
  const writeToId = { resourceType: 5, resourceName: "x", operation: 4, permissionType: 3 };
  const creations = [{ ...writeToId, principal: "User:*", host: clientNode.address }];
  await cluster.send(STATE, apis.createAcls, 1, { creations });
  const own = await connect();
  const stranger = await connect(9092, world.addNode("stranger"));
  const sendAll = async (via: TransactionCluster, by = producer) =>
    new Set([
      await via.add(by, ["t"]),
      await via.produce(by, "t", 0, "kept"),
      await via.addOffsets(by),
      await via.commitOffset(by, 1),
      await via.end(by, true),
    ]);
  await expect(stranger.init()).rejects.toThrow("TRANSACTIONAL_ID_AUTHORIZATION_FAILED");
  expect(await sendAll(stranger)).toEqual(new Set(["TRANSACTIONAL_ID_AUTHORIZATION_FAILED"]));
  const underOtherId = { ...producer, transactionalId: "y" };
  expect(await sendAll(stranger, underOtherId)).toEqual(new Set(["INVALID_PRODUCER_ID_MAPPING"]));
  // Without a transactional batch, nothing authorizes the id that a Produce request names.
  await stranger.send("t", apis.produce, 9, plainRequest(producer, "missing", 0));
  expect(await sendAll(own)).toEqual(new Set(["NONE"]));
  expect(await finish(true)).toEqual(["kept"]);
  expect((await own.init()).producerEpoch).toBe(producer.producerEpoch + 1);
});

function plainRequest({ transactionalId, producerId, producerEpoch }, name: string, baseSequence: number) {
  const records = [
    buildBatch([{ key: null, value: null, timestamp: -1 }], { producerId, producerEpoch, baseSequence }),
  ];
  return { transactionalId, acks: -1, timeoutMs: 1000, topicData: [{ name, partitionData: [{ index: 0, records }] }] };
}
