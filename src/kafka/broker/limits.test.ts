// @tier release
import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { FileCache } from "../../host/file-cache.ts";
import type { Connection } from "../../host/net.ts";
import { startLoadedBroker } from "../../run/node/kafka-broker.ts";
import { BrokerConnection } from "../client/connection/broker-connection.ts";
import type { BrokerId } from "../protocol/ids.ts";
import { createTopics } from "../protocol/messages/create-topics.ts";
import { deleteTopics } from "../protocol/messages/delete-topics.ts";
import { fetch } from "../protocol/messages/fetch.ts";
import { produce } from "../protocol/messages/produce.ts";
import { buildBatch } from "../records/build.ts";

/** How many of ten connections a broker with these settings keeps. */
async function kept(settings: readonly string[]): Promise<number> {
  const { world, clientNode } = await SimulatedBrokers.start(1, settings);
  let open = 0;
  const connect = async (): Promise<void> => {
    const connection = await clientNode.host.net.connect({ host: "kafka1", port: 9092, timeoutMs: 1000 });
    open++;
    connection.start({ data: () => undefined, close: () => open-- });
  };
  await world.settle(Promise.all(Array.from({ length: 10 }, connect)));
  await world.run({ forMs: 1000 });
  return open;
}

test("a listener's max.connections closes the excess connections", async () => {
  expect(await kept([])).toBe(10);
  expect(await kept(["listener.name.plaintext.max.connections=4"])).toBe(4);
});

test("concurrent fetches share a memory budget, so a large group with a backlog cannot exhaust memory", async () => {
  const { world, clientNode } = await SimulatedBrokers.start(1);
  const connect = (): Promise<BrokerConnection> =>
    BrokerConnection.connect(clientNode.host, {
      host: "kafka1",
      port: 9092,
      clientId: "test",
      connectTimeoutMs: 1000,
      requestTimeoutMs: 100_000,
    });
  const first = await world.settle(connect());
  await world.settle(
    first.send(createTopics, 5, {
      topics: [{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
      timeoutMs: 10_000,
      validateOnly: false,
    }),
  );
  const records = buildBatch([
    { timestamp: clientNode.host.clock.wallMs(), key: null, value: Buffer.alloc(900_000, 1), headers: [] },
  ]);
  for (let times = 0; times < 4; times++) {
    await world.settle(
      first.send(produce, 8, {
        transactionalId: null,
        acks: 1,
        timeoutMs: 1000,
        topicData: [{ name: "t", partitionData: [{ index: 0, records: [records] }] }],
      }),
    );
  }
  const ask = async (connection: BrokerConnection, fetchOffset: number): Promise<number> => {
    const topics = [
      {
        topic: "t",
        partitions: [
          { partition: 0, currentLeaderEpoch: -1, fetchOffset, logStartOffset: -1, partitionMaxBytes: 50_000_000 },
        ],
      },
    ];
    const { responses } = await connection.send(fetch, 11, {
      maxWaitMs: 60_000,
      minBytes: 1,
      maxBytes: 50_000_000,
      topics,
      forgottenTopicsData: [],
    });
    return Buffer.concat(responses[0]?.partitions[0]?.records ?? []).length;
  };
  expect(await world.settle(ask(first, 0))).toBe(4 * records.length);
  const waiting = await world.settle(Promise.all(Array.from({ length: 127 }, connect)));
  for (const connection of waiting) ask(connection, 4).catch(() => undefined);
  await world.run({ forMs: 1000 });
  expect(await world.settle(ask(first, 0))).toBe(records.length);
  for (const connection of waiting) connection.close();
  await world.run({ forMs: 61_000 });
  expect(await world.settle(ask(first, 0))).toBe(4 * records.length);
});

test("a topic with one replica accepts acks=all although min.insync.replicas is 2", async () => {
  const { world, clientNode } = await SimulatedBrokers.start(1, ["min.insync.replicas=2"]);
  const connection = await world.settle(
    BrokerConnection.connect(clientNode.host, {
      host: "kafka1",
      port: 9092,
      clientId: "test",
      connectTimeoutMs: 1000,
      requestTimeoutMs: 10_000,
    }),
  );
  await world.settle(
    connection.send(createTopics, 5, {
      topics: [{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
      timeoutMs: 10_000,
      validateOnly: false,
    }),
  );
  const records = buildBatch([{ timestamp: clientNode.host.clock.wallMs(), key: null, value: Buffer.from("v") }]);
  const { responses } = await world.settle(
    connection.send(produce, 8, {
      transactionalId: null,
      acks: -1,
      timeoutMs: 1000,
      topicData: [{ name: "t", partitionData: [{ index: 0, records: [records] }] }],
    }),
  );
  expect(responses[0]?.partitionResponses[0]?.errorCode).toBe(0);
});

const MIB = 1024 * 1024;

async function createTopic(brokers: SimulatedBrokers, replicas: readonly (readonly number[])[]): Promise<void> {
  const assignments = replicas.map((brokerIds, partitionIndex) => ({
    partitionIndex,
    brokerIds: brokerIds as BrokerId[],
  }));
  const topics = [{ name: "t", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  expect(await brokers.send(1, createTopics, 5, { topics })).toMatchObject({ topics: [{ errorCode: 0 }] });
}

function producing(partitions: number, valueBytes: number) {
  const partitionData = Array.from({ length: partitions }, (_, index) => ({
    index,
    records: [buildBatch([{ timestamp: 1_767_225_600_000, key: null, value: Buffer.alloc(valueBytes, index) }])],
  }));
  return { acks: -1, timeoutMs: 30_000, topicData: [{ name: "t", partitionData }] };
}

function errorsOf({ responses }: { responses: { partitionResponses: { errorCode: number }[] }[] }): number[] {
  return responses.flatMap(({ partitionResponses }) => partitionResponses.map(({ errorCode }) => errorCode));
}

test("clients that stall in large requests hold only the budget, delay no one else, and time out", async () => {
  const brokers = await SimulatedBrokers.start(2, [
    `queued.max.request.bytes=${8 * MIB}`,
    `socket.request.max.bytes=${4 * MIB}`,
  ]);
  const { world, clientNode } = brokers;
  await createTopic(brokers, [
    [1, 2],
    [1, 2],
    [1, 2],
    [1, 2],
  ]);
  const allButOneByte = Buffer.alloc(3 + 3 * MIB);
  allButOneByte.writeInt32BE(3 * MIB);
  const stall = async (): Promise<Connection> => {
    const connection = await clientNode.host.net.connect({ host: "kafka1", port: 9092, timeoutMs: 1000 });
    connection.start({ data: () => undefined, close: () => undefined });
    connection.write(allButOneByte);
    return connection;
  };
  const stalled = await world.settle(Promise.all(Array.from({ length: 40 }, stall)));
  await world.run({ forMs: 1000 });
  expect(stalled.filter(({ bufferedBytes }) => bufferedBytes < 2 * MIB)).toHaveLength(2);

  for (const valueBytes of [10, 900_000])
    expect(errorsOf(await brokers.send(1, produce, 8, producing(1, valueBytes)))).toEqual([0]);
  expect(stalled.filter(({ closed }) => closed)).toEqual([]);

  // A request may wait for memory for one timeout, and then stall for another.
  await world.run({ until: () => stalled.every(({ closed }) => closed), withinMs: 70_000 });
  expect(brokers.node(1).log.lines().join("\n")).toContain("an incomplete request timed out");
  expect(errorsOf(await brokers.send(1, produce, 8, producing(4, 1_000_000)))).toEqual([0, 0, 0, 0]);
});

test("produces that wait for a follower keep their memory, and a large fetch still gets through", async () => {
  const brokers = await SimulatedBrokers.start(2, [
    `queued.max.request.bytes=${2 * MIB}`,
    `socket.request.max.bytes=${MIB}`,
  ]);
  const { world } = brokers;
  await createTopic(brokers, [[1, 2]]);
  const producers = await world.settle(Promise.all(Array.from({ length: 20 }, () => brokers.connect(1))));
  brokers.node(2).pause();
  const responses = Promise.all(producers.map((producer) => producer.send(produce, 8, producing(1, 200_000))));
  await world.run({ forMs: 2000 });
  const written = brokers.node(1).disk.peek("/kafka/t-0/00000000000000000000.log")?.length ?? 0;
  expect(Math.floor(written / 200_000)).toBe(9);
  const partitions = Array.from({ length: 3000 }, (_, partition) => ({
    partition,
    fetchOffset: 0,
    partitionMaxBytes: 1,
  }));
  const fetched = await brokers.send(1, fetch, 11, {
    maxWaitMs: 0,
    minBytes: 0,
    topics: [{ topic: "t", partitions }],
    forgottenTopicsData: [],
  });
  expect(fetched.responses[0]?.partitions).toHaveLength(3000);
  brokers.node(2).resume();
  expect((await world.settle(responses)).flatMap(errorsOf)).toEqual(producers.map(() => 0));
});

test("a broker with 8 descriptors for files produces to, recovers, serves and deletes 40 partitions", async () => {
  const brokers = new SimulatedBrokers(1, {
    settings: ["log.segment.bytes=1000", "log.segment.delete.delay.ms=0", "log.index.size.max.bytes=1000"],
    startBroker: (host, loaded) => startLoadedBroker({ ...host, disk: new FileCache(8).over(host.disk) }, loaded),
  });
  const node = brokers.node(1);
  let mostOpen = 0;
  node.afterEvent.push(() => (mostOpen = Math.max(mostOpen, node.resources.files.length)));
  await brokers.start(1);
  const indexes = Array.from({ length: 40 }, (_, index) => index);
  await createTopic(
    brokers,
    indexes.map(() => [1]),
  );
  for (let times = 0; times < 2; times++)
    expect(errorsOf(await brokers.send(1, produce, 8, producing(40, 600)))).toEqual(indexes.map(() => 0));
  brokers.kill(1);
  await brokers.start(1);
  await brokers.world.run({ forMs: 2000 });
  for (const fetchOffset of [0, 1]) {
    const partitions = indexes.map((partition) => ({ partition, fetchOffset, partitionMaxBytes: 700 }));
    const { responses } = await brokers.send(1, fetch, 11, {
      maxWaitMs: 0,
      minBytes: 0,
      topics: [{ topic: "t", partitions }],
      forgottenTopicsData: [],
    });
    expect(responses[0]?.partitions.map(({ records }) => Buffer.concat(records ?? []).at(-2))).toEqual(indexes);
  }
  await brokers.send(1, deleteTopics, 4, { topics: [], topicNames: ["t"], timeoutMs: 10_000 });
  await brokers.world.run({ forMs: 2000 });
  expect([mostOpen, node.resources.files]).toEqual([8, []]);
});
