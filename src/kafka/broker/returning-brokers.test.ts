import { expect, test } from "vitest";
import { BrokerConnection } from "../client/connection/broker-connection.ts";
import { ClusterAdmin } from "../client/admin/cluster-admin.ts";
import { metadata } from "../protocol/messages/metadata.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";

/** Tests what a broker knows and leads when it returns after being away. */

/** The topic ids by name, as this broker reports them. */
async function idsAt(brokers: SimulatedBrokers, id: number): Promise<Record<string, string>> {
  const ask = async (): Promise<Record<string, string>> => {
    const connection = await BrokerConnection.connect(brokers.clientNode.host, {
      host: `kafka${id}`,
      port: 9092,
      clientId: "test",
      connectTimeoutMs: 1000,
      requestTimeoutMs: 20_000,
    });
    const { topics } = await connection.send(metadata, 12, {
      topics: null,
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    });
    connection.close();
    return Object.fromEntries(topics.map(({ name, topicId }) => [name ?? "", topicId]));
  };
  return brokers.world.settle(ask());
}

test("a broker that was partitioned drops a deleted topic and learns the new id of a recreated one", async () => {
  const brokers = await SimulatedBrokers.start(2);
  const admin = new ClusterAdmin(brokers.client());
  const make = (name: string) => brokers.world.settle(admin.createTopic({ name, assignment: [[1]] }));
  for (const name of ["gone", "again", "kept"]) expect(await make(name)).toMatchObject({ code: 0 });
  const before = await idsAt(brokers, 2);
  expect(Object.keys(before).toSorted()).toEqual(["again", "gone", "kept"]);
  brokers.world.net.isolate("kafka2");
  // Wait for its session to expire.
  await brokers.world.run({ forMs: 10_000 });
  await brokers.world.settle(admin.deleteTopics(["gone", "again"]));
  await brokers.world.run({ forMs: 1000 });
  expect(await make("again")).toMatchObject({ code: 0 });
  brokers.world.net.heal();
  await brokers.world.run({ forMs: 10_000 });
  const after = await idsAt(brokers, 2);
  expect(after).toEqual(await idsAt(brokers, 1));
  expect([Object.keys(after).toSorted(), after["kept"], after["again"] === before["again"]]).toEqual([
    ["again", "kept"],
    before["kept"],
    false,
  ]);
});

test("of two replicas killed together, the one that restarts leads although the other is still registered", async () => {
  const brokers = await SimulatedBrokers.start(3, ["odradek.fast.failover.enable=false"]);
  const admin = new ClusterAdmin(brokers.client());
  // Broker 1 is also the controller, which must fail over while broker 3 still looks alive.
  await brokers.world.settle(admin.createTopic({ name: "t", assignment: [[1, 3]] }));
  await brokers.world.run({ forMs: 1000 });
  for (const id of [1, 3]) brokers.kill(id);
  await brokers.start(1);
  await brokers.world.run({ forMs: 20_000 });
  const [topic] = await brokers.world.settle(admin.topics({ internal: false }));
  expect(topic?.partitions).toMatchObject([{ leader: 1, isr: [1] }]);
});

test("a topic that never had a leader does not delay the clients of a starting broker", async () => {
  const brokers = await SimulatedBrokers.start(2);
  const admin = new ClusterAdmin(brokers.client());
  await brokers.world.settle(admin.createTopic({ name: "t", assignment: [[1, 2]] }));
  await brokers.world.settle(admin.createTopic({ name: "leaderless", assignment: [[9]] }));
  brokers.kill(2);
  await brokers.start(2);
  const started = brokers.world.nowMs;
  expect(Object.keys(await idsAt(brokers, 2))).toEqual(["t"]);
  expect(brokers.world.nowMs - started).toBeLessThan(2000);
});

test("a relative log directory resolves to the same path after a restart with dynamic broker configs", async () => {
  const brokers = await SimulatedBrokers.start(1, ["log.dirs=kafka-logs"]);
  const admin = new ClusterAdmin(brokers.client());
  expect(await brokers.world.settle(admin.createTopic({ name: "t", assignment: [[1]] }))).toMatchObject({ code: 0 });
  expect(
    await brokers.world.settle(
      admin.alterConfigs({ type: "broker", name: "" }, [{ kind: "set", name: "log.retention.ms", value: "3600000" }]),
    ),
  ).toMatchObject({ code: 0 });
  brokers.kill(1);
  await brokers.start(1);
  await brokers.world.run({ forMs: 1000 });
  expect(Array.from(brokers.broker(1).partitions, ({ topic }) => topic)).toEqual(["t"]);
});
