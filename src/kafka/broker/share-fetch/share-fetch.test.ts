// @tier gate
import { beforeAll, expect, test, vi } from "vitest";
import { transactionalProducer } from "../../../../sim/kafka/transaction-clients.ts";
import { aclOf } from "../../../../test/support/requests/authorization-table.ts";
import { Queue, summaryOf } from "../../../../test/support/simulated/share-queue.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { aclsThroughBrokers } from "../../../admin/acls.ts";
import { renderMetrics } from "../../../lib/metrics.ts";
import { TransactionalProducer } from "../../client/producer/transactional-producer.ts";
import { apis } from "../../protocol/apis.ts";
import { AcknowledgeType, AcquireMode } from "../../protocol/messages/share-fetch.ts";
import { batchBaseOffset, Codec } from "../../records/batch.ts";

const { accept, release } = AcknowledgeType;

let brokers: SimulatedBrokers;
let queues = 0;
const newQueue = (partitions = 1, configs = {}) => new Queue(brokers, `q${queues++}`, partitions).create(configs);
const nowMs = () => brokers.clientNode.host.clock.monotonicMs();

beforeAll(async () => {
  brokers = await SimulatedBrokers.start(1, [
    "transaction.state.log.num.partitions=1",
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
  ]);
});

test("a session has an epoch, and closing it releases what the member has not acknowledged", async () => {
  const queue = await newQueue();
  await queue.produce(3);
  const [a, b] = [await queue.worker("a"), await queue.worker("b")];
  const topics = a.answering(0, 0, [accept]);
  expect(await a.fetch({ shareSessionEpoch: 1 })).toBe("SHARE_SESSION_NOT_FOUND");
  expect(await a.fetch({ shareSessionEpoch: 0, topics })).toBe("INVALID_REQUEST");
  expect(await a.fetch()).toBe("0:0-2#1");
  expect(await a.fetch({ shareSessionEpoch: 5, topics })).toBe("INVALID_SHARE_SESSION_EPOCH");
  expect(await b.fetch()).toBe("");
  expect(await a.fetch({ shareSessionEpoch: -1, topics })).toBe("");
  expect(await b.fetch()).toBe("0:1-2#2");
  expect(await a.fetch()).toBe("SHARE_SESSION_NOT_FOUND");
});

test("workers that fetch a backlog together share reads, and each gets its own batch", async () => {
  const own = await SimulatedBrokers.start(1);
  const queue = await new Queue(own, "backlog").create();
  for (let count = 0; count < 9; count++) await queue.produce(1, { bytes: 1000 });
  own.kill(1);
  await own.start(1);
  await queue.pass(2000);
  expect(await (await queue.worker("first")).fetch({ maxRecords: 1, maxWaitMs: 5000 })).toBe("0:0-0#1");
  const workers = [];
  for (let id = 0; id < 8; id++) workers.push(await queue.worker(`w${id}`));
  const reads = vi.spyOn(own.broker(1).partitions.find(({ topic }) => topic === "backlog")!.log, "read");
  // All fetches arrive during the first read.
  own.node(1).disk.hang({ of: ["read"], ms: 50 });
  const fetched = await own.world.settle(Promise.all(workers.map((one) => one.beginFetch({ maxRecords: 1 }))));
  const offsets = fetched.map(({ responses }) => batchBaseOffset(responses[0]!.partitions[0]!.records[0]!, 0));
  expect(fetched.map(summaryOf)).toEqual(offsets.map((offset) => `0:${offset}-${offset}#1`));
  expect(new Set(offsets).size).toBe(workers.length);
  expect(reads.mock.calls.length).toBeLessThan(workers.length);
});

test("a disconnect releases the records, unless the member has a newer session", async () => {
  const queue = await newQueue();
  await queue.produce(2);
  const [old, again, other] = [await queue.worker("a"), await queue.worker("a"), await queue.worker("b")];
  expect([await old.fetch(), await again.fetch()]).toEqual(["0:0-1#1", ""]);
  old.connection.close();
  expect(await other.fetch({ maxWaitMs: 1000 })).toBe("");
  expect(await again.acknowledge(0, 0, [accept])).toBe("NONE");
  again.connection.close();
  expect(await other.fetch({ maxWaitMs: 1000 })).toBe("0:1-1#2");
});

test("the waiting fetch of a member that has disconnected uses up no delivery", async () => {
  const queue = await newQueue();
  const [gone, other] = [await queue.worker("a"), await queue.worker("b")];
  gone.beginFetch({ maxWaitMs: 30_000 }).catch(() => undefined);
  await queue.pass(500);
  gone.connection.close();
  await queue.pass(500);
  await queue.produce(1);
  expect(await other.fetch()).toBe("0:0-0#1");
});

test("a waiting fetch ends when the window has room again, and when a lock expires", async () => {
  const queue = await newQueue();
  await queue.configure("share.partition.max.record.locks", "100");
  await queue.produce(100);
  await queue.produce(5);
  const [a, b] = [await queue.worker("a"), await queue.worker("b")];
  expect(await a.fetch()).toBe("0:0-99#1");
  const waiting = b.beginFetch({ maxWaitMs: 50_000 });
  await queue.pass(500);
  await a.acknowledge(0, 99, [accept]);
  expect(summaryOf(await brokers.world.settle(waiting, 500))).toBe("0:100-104#1");
  const lockedMs = nowMs();
  expect(await a.fetch({ maxWaitMs: 50_000 })).toBe("0:100-104#2");
  expect(Math.round((nowMs() - lockedMs) / 1000)).toBe(30);
  expect(await b.acknowledge(100, 104, [accept])).toBe("INVALID_RECORD_STATE");
});

test("a fetch waits for MinBytes, and keeps to MaxBytes after its first batch", async () => {
  const queue = await newQueue();
  const worker = await queue.worker("a");
  const waiting = worker.beginFetch({ minBytes: 1500, maxWaitMs: 50_000 });
  for (let batch = 0; batch < 6; batch++) {
    await queue.pass(200);
    await queue.produce(1, { bytes: 1000 });
  }
  expect(summaryOf(await waiting)).toBe("0:0-1#1");
  expect(await worker.fetch({ maxBytes: 1 })).toBe("0:2-2#1");
  expect(await worker.fetch({ maxBytes: 2500 })).toBe("0:3-4#1");
});

test("the partitions of a session take turns, until one is forgotten", async () => {
  const queue = await newQueue(3);
  for (const index of queue.partitions) await queue.produce(10, { index });
  const worker = await queue.worker("a");
  const one = { maxRecords: 1, shareAcquireMode: AcquireMode.recordLimit };
  expect([await worker.fetch(one), await worker.fetch(one), await worker.fetch(one)]).toEqual([
    "0:0-0#1",
    "1:0-0#1",
    "2:0-0#1",
  ]);
  const forgottenTopicsData = [{ topicId: queue.topicId, partitions: [1] }];
  expect(await worker.fetch({ topics: [], forgottenTopicsData })).toBe("0:1-9#1 2:1-9#1");
});

test("malformed, oversized and repeated acknowledgements change nothing", async () => {
  const queue = await newQueue();
  await queue.produce(3);
  const worker = await queue.worker("a");
  await worker.fetch();
  expect(await worker.acknowledge(0, 2, [accept, accept])).toBe("INVALID_REQUEST");
  expect(await worker.acknowledge(0, Number.MAX_SAFE_INTEGER, [accept])).toBe("INVALID_REQUEST");
  expect(
    await worker.acknowledge(
      0,
      199_999,
      Array.from({ length: 200_000 }, () => accept),
    ),
  ).toBe("INVALID_REQUEST");
  const topics = [...worker.answering(0, 0, [accept]), ...worker.answering(1, 1, [accept])];
  expect(await worker.fetch({ topics })).toBe("INVALID_REQUEST");
  expect(await worker.fetch({ topics: worker.answering(0, 2, [release]) })).toBe("0:0-2#2");
});

test("read_committed skips aborted records, and waits for an open transaction", async () => {
  const queue = await newQueue();
  await queue.configure("share.isolation.level", "read_committed");
  const producer = new TransactionalProducer(brokers.client(), {
    codec: Codec.none,
    lingerMs: 0,
    batchBytes: 1000,
    bufferBytes: 1000,
    recordBytesMax: 1000,
    retries: 10,
    retryBackoffMs: 100,
    requestTimeoutMs: 5000,
    metadataTimeoutMs: 5000,
    transactionalId: "x",
    transactionTimeoutMs: 60_000,
  });
  const send = async () => {
    await producer.begin();
    await producer.send({ topic: queue.name, key: null, value: Buffer.from("job") });
  };
  await brokers.world.settle(
    producer
      .init()
      .then(send)
      .then(() => producer.abort())
      .then(send),
  );
  const worker = await queue.worker("a");
  // Offsets 1 and 3 are markers.
  expect(await worker.fetch()).toBe("");
  await brokers.world.settle(producer.commit());
  expect(await worker.fetch({ maxWaitMs: 1000 })).toBe("0:2-2#1");
});

test("deleted records leave the window, and a deleted topic ends a waiting fetch", async () => {
  const queue = await newQueue();
  await queue.produce(6);
  const worker = await queue.worker("a");
  await worker.fetch();
  const topics = [{ name: queue.name, partitions: [{ partitionIndex: 0, offset: 4 }] }];
  await brokers.send(1, apis.deleteRecords, 2, { topics, timeoutMs: 1000 });
  expect(await worker.fetch({ topics: worker.answering(0, 5, [release]) })).toBe("0:4-5#2");
  const waiting = worker.beginFetch({ maxWaitMs: 50_000 });
  await brokers.send(1, apis.deleteTopics, 4, { topicNames: [queue.name], topics: [], timeoutMs: 5000 });
  expect(summaryOf(await brokers.world.settle(waiting, 1000))).toBe("NOT_LEADER_OR_FOLLOWER");
  expect(await worker.acknowledge(4, 5, [accept])).toBe("UNKNOWN_TOPIC_ID");
});

test("all records of a compressed message in an old format are delivered", async () => {
  const queue = await newQueue(1, { "message.format.version": "0.10.2" });
  await queue.produce(5, { codec: Codec.gzip });
  await queue.produce(2);
  expect(await (await queue.worker("a")).fetch()).toBe("0:0-6#1");
});

test("a reset reaches a new session at once, and an idle one within a minute", async () => {
  const queue = await newQueue();
  await queue.produce(3);
  const [a, b] = [await queue.worker("a"), await queue.worker("b")];
  await a.fetch();
  await a.acknowledge(0, 2, [accept]);
  await queue.reset(1);
  expect(await b.fetch()).toBe("0:1-2#1");
  await b.acknowledge(1, 2, [accept]);
  await queue.reset(0);
  await queue.pass(61_000);
  expect(await a.fetch()).toBe("0:0-2#1");
});

test("a throttled fetch acquires nothing, but its acknowledgements count", async () => {
  const queue = await newQueue();
  const ops = [{ key: "consumer_byte_rate", value: 1000, remove: false }];
  const entries = [{ entity: [{ entityType: "client-id", entityName: queue.name }], ops }];
  await brokers.send(1, apis.alterClientQuotas, 1, { entries, validateOnly: false });
  await queue.pass(500);
  await queue.produce(1, { bytes: 50_000 });
  await queue.produce(1);
  const worker = await queue.worker("a");
  expect(await worker.fetch()).toBe("0:0-0#1");
  const throttled = await brokers.world.settle(worker.beginFetch({ topics: worker.answering(0, 0, [accept]) }));
  expect(summaryOf(throttled)).toBe("");
  expect(throttled.throttleTimeMs).toBeGreaterThan(0);
  await queue.pass(60_000);
  expect(await worker.fetch()).toBe("0:1-1#1");
});

test("a member that loses the right to read a topic can neither fetch nor acknowledge there", async () => {
  const secured = await SimulatedBrokers.start(1, [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  ]);
  const queue = await new Queue(secured, "q").create();
  await queue.produce(2);
  const worker = await queue.worker("a");
  expect(await worker.fetch({ maxRecords: 1, shareAcquireMode: AcquireMode.recordLimit })).toBe("0:0-0#1");
  await secured.world.settle(
    aclsThroughBrokers(secured.client()).add([aclOf("Describe Topic:q", "User:ANONYMOUS", "*")]),
  );
  expect(await worker.fetch({ topics: [] })).toBe("TOPIC_AUTHORIZATION_FAILED");
  expect(await worker.acknowledge(0, 0, [accept])).toBe("TOPIC_AUTHORIZATION_FAILED");
});

test("sessions count against the pool, which refuses new ones and lets a running queue go on", async () => {
  const small = new SimulatedBrokers(1);
  small.node(1).kill();
  small.node(1).memory = { ...small.node(1).memory, heapBytes: 2 ** 21 };
  await small.start(1);
  const queue = await new Queue(small, "q").create();
  await queue.produce(3);
  const [worker, careless] = [await queue.worker("a"), await queue.worker("b")];
  expect(await worker.fetch()).toBe("0:0-2#1");
  const open = (index: number) => careless.fetch({ shareSessionEpoch: 0, groupId: `${index}`.padEnd(5000, "g") });
  let opened = 0;
  while (opened < 500 && (await open(opened)) === "") opened++;
  expect(await open(opened)).toBe("SHARE_SESSION_LIMIT_REACHED");
  expect(await worker.fetch({ topics: worker.answering(0, 2, [release]) })).toBe("0:0-2#2");
  careless.connection.close();
  await worker.fetch({ shareSessionEpoch: -1 });
  await queue.pass(1000);
  expect([...renderMetrics(small.broker(1).families)].join("")).toContain(
    'odradek_state_bytes{kind="share_sessions"} 0\n',
  );
});

test("a session beyond the broker's limit is refused until another has ended", async () => {
  const queue = await new Queue(await SimulatedBrokers.start(1, ["group.share.max.share.sessions=1"]), "q").create();
  const [a, b] = [await queue.worker("a"), await queue.worker("b")];
  expect([await a.fetch(), await b.fetch()]).toEqual(["", "SHARE_SESSION_LIMIT_REACHED"]);
  await a.fetch({ shareSessionEpoch: -1 });
  expect(await b.fetch({ shareSessionEpoch: 0 })).toBe("");
});

test("new records are delivered if a power loss has taken finished ones", async () => {
  // Only the offsets topic is flushed.
  const single = await SimulatedBrokers.start(1, ["log.flush.interval.messages=1"]);
  const queue = await new Queue(single, "q").create({ "flush.messages": "1000" });
  await queue.pass(30_000);
  for (let batch = 0; batch < 10; batch++) await queue.produce(1, { bytes: 10_000 });
  const worker = await queue.worker("a");
  await worker.fetch();
  expect(await worker.acknowledge(0, 9, [accept])).toBe("NONE");
  await queue.pass(500);
  single.node(1).powerLoss();
  single.kill(1);
  await single.start(1);
  await queue.pass(5000);
  const topics = [{ name: "q", partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  const ends = await single.send(1, apis.listOffsets, 5, { replicaId: -1, isolationLevel: 0, topics });
  const endOffset = ends.topics[0]?.partitions[0]?.offset ?? NaN;
  expect(endOffset).toBeLessThan(10);
  await queue.produce(20);
  const first = single.broker(1).partitions.find(({ topic }) => topic === "q").losses.last.to;
  expect(await (await queue.worker("b")).fetch({ maxWaitMs: 1000 })).toBe(`0:${first}-${first + 19}#1`);
});

test("a transaction's marker is finished without a delivery", async () => {
  const queue = await newQueue();
  const worker = await queue.worker("a");
  const producer = transactionalProducer(brokers.client(), queue.name, 60_000);
  await brokers.world.settle(producer.init());
  await brokers.world.settle(producer.begin());
  await brokers.world.settle(producer.send({ topic: queue.name, key: null, value: Buffer.from("job") }));
  expect(await worker.fetch()).toBe("0:0-0#1");
  await worker.acknowledge(0, 0, [accept]);
  await brokers.world.settle(producer.commit());
  expect(await worker.fetch({ maxWaitMs: 1000 })).toBe("");
  expect(await queue.positions()).toMatchObject([{ startOffset: 2, lag: 0, dropped: 0 }]);
});

test("a last attempt has the response to itself, and gets its turn among busy partitions", async () => {
  const queue = await newQueue(3);
  await queue.configure("share.delivery.count.limit", "3");
  await queue.produce(1);
  const worker = await queue.worker("a");
  for (const count of [1, 2]) {
    expect(await worker.fetch()).toBe(`0:0-0#${count}`);
    await worker.acknowledge(0, 0, [release]);
  }
  for (const expected of ["1:0-0#1 2:0-0#1", "0:0-0#3", "1:1-2#1 2:1-2#1"]) {
    for (const index of [1, 2]) await queue.produce(1, { index });
    expect(await worker.fetch()).toBe(expected);
  }
  await worker.acknowledge(0, 0, [release]);
  expect(await queue.positions()).toMatchObject([{ dropped: 1, deadLetters: 0 }, { dropped: 0 }, { dropped: 0 }]);
});

test("the start offset and the lag follow deleted records and added partitions while no worker runs", async () => {
  const queue = await newQueue();
  await queue.produce(10);
  const worker = await queue.worker("a");
  await worker.fetch();
  await worker.acknowledge(2, 5, [accept]);
  worker.connection.close();
  await queue.pass(500);
  const [{ name }, timeoutMs] = [queue, 5000];
  await brokers.send(1, apis.deleteRecords, 2, {
    topics: [{ name, partitions: [{ partitionIndex: 0, offset: 4 }] }],
    timeoutMs,
  });
  await brokers.send(1, apis.createPartitions, 3, {
    topics: [{ name, count: 2, assignments: null }],
    timeoutMs,
    validateOnly: false,
  });
  await queue.produce(3, { index: 1 });
  expect(await queue.positions()).toMatchObject([
    { startOffset: 6, lag: 4, storedStartOffset: 0 },
    { startOffset: 0, lag: 3, storedStartOffset: -1 },
  ]);
});
