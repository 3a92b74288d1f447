// @tier release
import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { crash, smallCluster, stateMetric } from "../../../test/support/simulated/small-cluster.ts";
import { TransactionCluster } from "../../../test/support/simulated/transaction-cluster.ts";
import { ZooKeeperClient } from "../../zookeeper/client/client.ts";
import { surveyCluster } from "../health/survey.ts";
import { diagnose } from "./diagnose.ts";

async function findings({ world, clientNode }) {
  const target = { bootstrap: [{ host: "kafka1", port: 9092 }], zookeeper: undefined };
  const cluster = await world.settle(surveyCluster(clientNode.host, target, { timeoutMs: 2000, thorough: false }));
  return diagnose({ nodes: [], cluster })
    .find(({ name }) => name === "memory")
    .findings.map(({ severity, message }) => `${severity}: ${message}`);
}

test("reports a broker's state near its limit, who holds it, and its heap", async () => {
  const cluster = await smallCluster();
  expect(await findings(cluster.brokers)).toEqual([]);
  const bytesMax = 0.85 * stateMetric(cluster, "partitions", "limit_bytes");
  for (let count = 0; stateMetric(cluster, "partitions") < bytesMax; count++)
    await cluster.createTopic(`t${count}`, [1]);
  expect(await findings(cluster.brokers)).toEqual([
    expect.stringMatching(
      /^warning: Broker 1 uses 8\d % .* for partitions\. The largest holders .* "10\.[\d.]+" \(about [\d.]+ \w+\)\.$/,
    ),
  ]);
  const node = cluster.brokers.node(1);
  node.memory = { ...node.memory, liveHeapBytes: () => 0.9 * node.memory.heapBytes };
  await crash(cluster);
  expect(await findings(cluster.brokers)).toEqual([
    "problem: Broker 1 uses 90 % of its heap.",
    expect.stringMatching(/^warning: .* for partitions\. It knows no large holder/),
  ]);
});

function smallMember(settings: string[] = []) {
  const brokers = new SimulatedBrokers(1, { settings, zookeeperMemory: { bytes: 2 ** 30, heapBytes: 1_000_000 } });
  const connect = () => {
    const client = new ZooKeeperClient(brokers.clientNode.host, { connect: "zookeeper:2181", sessionTimeoutMs: 6000 });
    client.start();
    return client;
  };
  const works = async (request) => (await brokers.world.settle(request)).ok;
  const fill = async (client) => {
    let count = 0;
    while (count < 1000 && (await works(client.create(`/job-${count}`, Buffer.alloc(1000))))) count++;
    expect(count).toBeLessThan(1000);
  };
  return { brokers, connect, works, fill };
}

test("a member at both its limits refuses watches and large configs, but serves a new broker and the operator", async () => {
  const settings = ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:ANONYMOUS"];
  const { brokers, connect, works, fill } = smallMember(settings);
  await fill(connect());
  const admitted: boolean[] = [];
  for (const client of Array.from({ length: 10 }, connect))
    for (let index = 0; index < 100; index++)
      admitted.push(await works(client.getData(`/job-${index}`, () => undefined)));
  expect([admitted[0], admitted.at(-1), await works(connect().getData("/job-0"))]).toEqual([true, false, true]);
  await brokers.start(1);
  await brokers.world.run({ forMs: 500 });
  await new TransactionCluster(brokers).createTopic("t", [1]);
  expect(await works(connect().setData("/config/topics/t", Buffer.alloc(60_000, " ")))).toBe(false);
  const operator = connect();
  for (const path of ["/config/users/bob", "/config/clients/job", "/kafka-acl/Topic/orders"]) {
    expect(await works(operator.create(path, Buffer.alloc(1000, " ")))).toBe(true);
    expect(await works(operator.setData(path, Buffer.alloc(5000, " ")))).toBe(true);
  }
  expect((await findings(brokers)).join()).toMatch(/znodes, and refuses new ones.*largest holders.*"10\./);
});

test("a member at its limit refuses new znodes, is reported, and still serves Kafka", async () => {
  const { brokers, connect, works, fill } = smallMember();
  await brokers.start(1);
  const client = connect();
  await fill(client);
  expect(await works(client.setData("/job-0", Buffer.alloc(5000)))).toBe(true);
  expect(await works(client.setData("/job-0", Buffer.alloc(50_000)))).toBe(false);
  await brokers.stop(1);
  await brokers.start(1);
  await brokers.world.run({ forMs: 500 });
  await new TransactionCluster(brokers).createTopic("t", [1]);
  expect(await findings(brokers)).toEqual([expect.stringMatching(/^problem: .*member.*znodes, and refuses new ones/)]);
  for (let index = 0; index < 100; index++) expect(await works(client.delete(`/job-${index}`))).toBe(true);
  expect(await works(client.create("/new", null))).toBe(true);
});
