import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { withToolSession } from "../../admin/zookeeper/tool-session.ts";
import { LogFolder } from "../../host/log-folder.ts";
import { startLoadedBroker } from "../../run/node/kafka-broker.ts";
import { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { toBrokerId } from "../protocol/ids.ts";
import { createTopics } from "../protocol/messages/create-topics.ts";
import { deleteTopics } from "../protocol/messages/delete-topics.ts";
import { findCoordinator } from "../protocol/messages/find-coordinator.ts";
import { paths } from "../znodes/paths.ts";

function logged(brokers: SimulatedBrokers, id: number, pattern: RegExp): string[] {
  return brokers
    .node(id)
    .log.lines()
    .map((line) => line.replaceAll(/\s+/g, " "))
    .filter((line) => pattern.test(line));
}

/** Broker 1, which started first, is the controller. */
async function create(
  brokers: SimulatedBrokers,
  name: string,
  brokerIds: number[],
): Promise<string | null | undefined> {
  const assignments = [{ partitionIndex: 0, brokerIds: brokerIds.map(toBrokerId) }];
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  return (await brokers.send(1, createTopics, 4, { topics, timeoutMs: 5000 })).topics[0]?.errorMessage;
}

test("a running broker reports the loss of ZooKeeper, repeats it, and reports its return", async () => {
  const brokers = await SimulatedBrokers.start(1);
  brokers.world.net.isolate(brokers.zookeeperNode);
  await brokers.world.run({ forMs: 15_000 });
  expect(logged(brokers, 1, /warn .*Lost the connection to ZooKeeper.*reason: 'zookeeper:2181: /)).toHaveLength(2);
  brokers.world.net.heal();
  await brokers.world.run({ forMs: 10_000 });
  expect(logged(brokers, 1, /ZooKeeper is available/)).toHaveLength(1);
});

test("a health report that ZooKeeper refuses is logged, but not at every attempt", async () => {
  const brokers = await SimulatedBrokers.start(2);
  const { world } = brokers;
  const client = new ZooKeeperClient(brokers.clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 6000 });
  client.start();
  await world.run({ forMs: 1000 });
  const listed = await world.settle(client.getChildren("/brokers"));
  const report = listed.ok ? listed.value.children.find((name) => name.startsWith("health-1-")) : undefined;
  const readOnly = [{ perms: 1, id: { scheme: "world", id: "anyone" } }];
  expect(await world.settle(client.setACL(`/brokers/${report}`, readOnly))).toMatchObject({ ok: true });
  world.net.partition([brokers.node(1)], [brokers.node(2)]);
  await world.run({ forMs: 15_000 });
  expect(logged(brokers, 1, /warn .*Failed to read or write a znode for failover.*health-1-/)).toHaveLength(2);
});

test("an advertised address that the broker cannot reach is reported until it can", async () => {
  const brokers = new SimulatedBrokers(1, { settings: ["advertised.listeners=PLAINTEXT://client:19092"] });
  await brokers.start(1);
  await brokers.world.run({ forMs: 7000 });
  expect(logged(brokers, 1, /own advertised address.*client:19092.*kafka1:9092.*advertised\.listeners/)).toHaveLength(
    2,
  );
  await brokers.world.settle(
    brokers.clientNode.host.net.listen({ host: undefined, port: 19092 }, (connection) => connection.destroy()),
  );
  await brokers.world.run({ forMs: 6000 });
  expect(logged(brokers, 1, /can reach its advertised address/)).toHaveLength(1);
});

test("a deletion and a partition that wait for a broker name it, in the log and to whoever creates the topic", async () => {
  const brokers = await SimulatedBrokers.start(2);
  await brokers.world.run({ forMs: 500 });
  await create(brokers, "t", [1, 2]);
  await create(brokers, "single", [2]);
  await brokers.stop(2);
  // A controller that finds no list of the brokers that take deletion orders waits for each.
  await brokers.world.settle(
    withToolSession(brokers.clientNode.host, { connect: "zookeeper:2181" }, async (session) => {
      for (const path of [paths.deletions, paths.controller]) await session.delete(path);
    }),
  );
  await brokers.world.run({ forMs: 500 });
  await brokers.send(1, deleteTopics, 3, { topicNames: ["t"], topics: [], timeoutMs: 1000 });
  expect(await create(brokers, "t", [1])).toMatch(/^topic t is marked for deletion, .* broker 2 is down\. Start/);
  await brokers.world.run({ forMs: 6000 });
  expect(logged(brokers, 1, /warn .*Topic deletion is waiting.*'t'.*broker 2 is down/)).toHaveLength(2);
  expect(logged(brokers, 1, / error /)).toEqual([expect.stringMatching(/no leader.*single-0.*broker 2 is down/)]);
  brokers.replace(2);
  await brokers.start(2);
  await brokers.world.run({ forMs: 2000 });
  expect(logged(brokers, 1, /deletion is no longer waiting|have a leader again/)).toHaveLength(2);
  expect(await create(brokers, "t", [1])).toBeNull();
});

test("topics with one replica get a warning only in a cluster of several brokers", async () => {
  const brokers = new SimulatedBrokers(2);
  await brokers.start(1);
  await create(brokers, "alone", [1]);
  await brokers.start(2);
  await brokers.world.run({ forMs: 500 });
  await create(brokers, "safe", [1, 2]);
  await create(brokers, "single", [1]);
  await brokers.send(2, findCoordinator, 0, { key: "g", coordinatorKeys: [] });
  await brokers.world.run({ forMs: 500 });
  expect(logged(brokers, 1, /warn .*only one replica/)).toEqual([
    expect.stringMatching(/'single'.*--replication-factor 2/),
    expect.stringMatching(/'__consumer_offsets'.*offsets\.topic\.replication\.factor=2/),
  ]);
});

test("a broker names the loss of ZooKeeper's data, and founds no cluster there", async () => {
  const brokers = await SimulatedBrokers.start(1);
  const { world } = brokers;
  await brokers.stop(1);
  const start = brokers.startOn(brokers.node(1).host, 1, ["zookeeper.connect=zookeeper:2181/empty"]);
  await expect(world.settle(start)).rejects.toThrow(
    /has no cluster.*lost its data.*find \/kafka\/ -mindepth 1 -delete$/,
  );
  const client = new ZooKeeperClient(brokers.clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 6000 });
  client.start();
  expect(await world.settle(client.exists("/empty/cluster/id"))).toMatchObject({ ok: false });
});

test("through start, failover, restart and stop, brokers log fewer lines than they have partitions", async () => {
  const brokers = new SimulatedBrokers(3, {
    settings: ["offsets.topic.num.partitions=50", "offsets.topic.replication.factor=3"],
    logLinesMax: 1000,
    startBroker: (host, loaded) =>
      startLoadedBroker({ ...host, log: new LogFolder(host.timers).over(host.log) }, loaded),
  });
  for (const id of brokers.ids) await brokers.start(id);
  await brokers.world.run({ forMs: 500 });
  await brokers.send(1, findCoordinator, 0, { key: "g", coordinatorKeys: [] });
  await brokers.world.run({ forMs: 1000 });
  brokers.kill(1);
  await brokers.world.run({ forMs: 8000 });
  await brokers.start(1);
  await brokers.world.run({ forMs: 2000 });
  for (const id of brokers.ids) await brokers.stop(id);
  for (const id of brokers.ids) {
    expect(logged(brokers, id, / (info|warn|error) /).length).toBeLessThan(50);
    expect(logged(brokers, id, / error /)).toEqual([]);
  }
});
