import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated-brokers.ts";
import { BrokerConnection } from "../client/broker-connection.ts";
import { createTopics } from "../protocol/messages/create-topics.ts";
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
