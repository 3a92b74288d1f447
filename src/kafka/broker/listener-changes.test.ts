import { beforeAll, expect, test } from "vitest";
import { TestAuthority } from "../../../test/support/security/certificates.ts";
import { produceBatch } from "../../../test/support/requests/produce-batch.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { withZooKeeper } from "../../cli/kafka/with-zookeeper.ts";
import { startLoadedBroker } from "../../run/node/kafka-broker.ts";
import { clientSecurityOf } from "../client/connection/security-properties.ts";
import { apis } from "../protocol/apis.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { MODULE_CLASSES } from "../security/sasl/login-modules.ts";
import { changeConfig, readConfig } from "../znodes/operations.ts";
import { paths } from "../znodes/paths.ts";
import { remove, sendOne } from "../znodes/requests.ts";
import { ZooKeeperSession } from "../znodes/zookeeper-session.ts";

const INSIDE = "PLAINTEXT://:9092";
const brokers = new SimulatedBrokers(2, {
  logLinesMax: 10_000,
  settings: [
    `listeners=${INSIDE},OLD://:9093`,
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OLD:PLAINTEXT,NEW:PLAINTEXT,SECURE:SASL_SSL",
    "password.encoder.secret=secret",
    "password.encoder.iterations=1024",
    "min.insync.replicas=2",
  ],
});
const { world } = brokers;
const { host } = brokers.clientNode;

const connect = (id, port, security?) => world.settle(brokers.connect(id, 60_000, { port, security }));
const inZooKeeper = (step) =>
  world.settle(withZooKeeper("zookeeper:2181", 5000, host, (client) => new ZooKeeperSession(client).run(step)));
const stored = (id) => inZooKeeper(readConfig({ type: "brokers", name: String(id) }));

/** Sets the configs, or deletes those that are null. Returns the refusal, if any. */
async function change(id, values, validateOnly = false, cluster = brokers) {
  const configs = Object.entries(values).map(([name, value]) => ({ name, value, configOperation: value ? 0 : 1 }));
  const resources = [{ resourceType: 4, resourceName: String(id), configs }];
  const { responses } = await cluster.send(id, apis.incrementalAlterConfigs, 1, { resources, validateOnly });
  await cluster.world.run({ forMs: 500 });
  expect(responses[0].errorCode).toBe(responses[0].errorMessage === null ? 0 : ErrorCode.INVALID_REQUEST);
  return responses[0].errorMessage;
}

async function addressesSeenOn(connection) {
  const metadata = await world.settle(connection.send(apis.metadata, 1, { topics: [] }));
  return metadata.brokers.map((broker) => `${broker.host}:${broker.port}`).toSorted();
}

beforeAll(async () => {
  for (const id of brokers.ids) await brokers.start(id);
});

test("a removed listener closes with its connections, and leaves the metadata of every broker", async () => {
  const [here, there] = [await connect(2, 9093), await connect(1, 9093)];
  const configs = [{ name: "listeners", value: INSIDE }];
  const resources = [{ resourceType: 4, resourceName: "2", configs }];
  const { responses } = await world.settle(here.send(apis.alterConfigs, 1, { resources, validateOnly: false }));
  expect(responses[0].errorCode).toBe(0);
  await world.run({ forMs: 500 });
  expect(here.closed).toBe(true);
  await expect(connect(2, 9093)).rejects.toMatchObject({ code: "ECONNREFUSED" });
  expect(await addressesSeenOn(there)).toEqual(["kafka1:9093"]);
  expect(await change(2, { listeners: null })).toBe(null);
  expect(await addressesSeenOn(await connect(2, 9093))).toEqual(["kafka1:9093", "kafka2:9093"]);
});

test("a listener can move, and another can take its port in the same change", async () => {
  expect(await change(1, { listeners: `${INSIDE},NEW://:9093,OLD://:9094` })).toBe(null);
  expect(await addressesSeenOn(await connect(1, 9093))).toEqual(["kafka1:9093"]);
  expect(await addressesSeenOn(await connect(2, 9093))).toEqual(["kafka1:9094", "kafka2:9093"]);
});

test("a new registration and a restart keep the changed listeners", async () => {
  await inZooKeeper(sendOne(remove(paths.broker(1))));
  await world.run({ forMs: 2000 });
  expect(await addressesSeenOn(await connect(2, 9093))).toEqual(["kafka1:9094", "kafka2:9093"]);
  await brokers.stop(1);
  await brokers.start(1);
  expect(Object.fromEntries(brokers.broker(1).ports)).toEqual({ PLAINTEXT: 9092, NEW: 9093, OLD: 9094 });
  await change(1, { listeners: null });
});

test("a change that can't be applied is refused before it is stored", async () => {
  const taken = await world.settle(brokers.node(1).host.net.listen({ host: undefined, port: 7000 }, () => undefined));
  const secure = { listeners: `${INSIDE},SECURE://:9095`, "sasl.enabled.mechanisms": "PLAIN" };
  for (const [values, problem] of [
    [{ listeners: `${INSIDE},NEW://:7000` }, "listener NEW failed to bind :7000"],
    [{ listeners: `${INSIDE},NEW://kafka2:7001` }, "listener NEW failed to bind kafka2:7001"],
    [{ listeners: "OLD://:9093" }, "the inter-broker listener PLAINTEXT must be one of"],
    [{ listeners: "PLAINTEXT://:9000" }, "the inter-broker listener PLAINTEXT://:9092 can't be changed"],
    [{ "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OLD:SSL" }, "while listener OLD is open"],
    [{ "advertised.listeners": "PLAINTEXT://kafka1:9000" }, "can't reach PLAINTEXT://kafka1:9000"],
    [{ "advertised.listeners": `${INSIDE},OLD://kafka2:9093` }, "broker 2 has already registered kafka2:9093"],
    [secure, "listener SECURE can't use TLS"],
    [{ ...secure, "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SECURE:SASL_PLAINTEXT" }, "sasl.jaas.config"],
  ])
    expect(await change(1, values)).toContain(problem);
  expect(await change(1, { listeners: `${INSIDE},NEW://:7001` }, true)).toBe(null);
  expect(await stored(1)).toEqual(new Map());
  await expect(connect(1, 7001)).rejects.toMatchObject({ code: "ECONNREFUSED" });
  await taken.close();
});

test("a listener written to ZooKeeper opens once its port is free, and is advertised only then", async () => {
  const taken = await world.settle(brokers.node(1).host.net.listen({ host: undefined, port: 7000 }, () => undefined));
  const write = async (listeners) => {
    await inZooKeeper(changeConfig({ type: "brokers", name: "1" }, () => new Map([["listeners", listeners]])));
    await world.run({ forMs: 6000 });
  };
  await write(`${INSIDE},OLD://:7000`);
  expect(world.report()).toContain("Failed to apply the config of a listener");
  expect(await addressesSeenOn(await connect(2, 9093))).toEqual(["kafka2:9093"]);
  await taken.close();
  await world.run({ forMs: 6000 });
  expect(await addressesSeenOn(await connect(1, 7000))).toEqual(["kafka1:7000", "kafka2:9093"]);
  await write("PLAINTEXT://:9000");
  expect(Object.fromEntries(brokers.broker(1).ports)).toEqual({ PLAINTEXT: 9092, OLD: 7000 });
  await change(1, { listeners: null });
});

test("a new SASL_SSL listener serves logins, and follows sasl.enabled.mechanisms", async () => {
  const authority = await TestAuthority.create();
  const own = {
    ...authority.properties(await authority.issue("CN=kafka", ["kafka1"])),
    "plain.sasl.jaas.config": `${MODULE_CLASSES.PLAIN} required user_pat=hunter2;`,
  };
  const prefixed = Object.fromEntries(
    Object.entries(own).map(([key, value]) => [`listener.name.secure.${key}`, value]),
  );
  const logIn = async (password) => {
    const login = { "sasl.mechanism": "PLAIN", "sasl.username": "pat", "sasl.password": password };
    const properties = { "security.protocol": "SASL_SSL", ...login, ...authority.properties() };
    return connect(1, 9095, await clientSecurityOf(host, new Map(Object.entries(properties))));
  };
  const listeners = `${INSIDE},SECURE://:9095`;
  expect(await change(1, { ...prefixed, listeners, "sasl.enabled.mechanisms": "PLAIN" })).toBe(null);
  const connection = await logIn("hunter2");
  expect(await addressesSeenOn(connection)).toEqual(["kafka1:9095"]);
  await expect(logIn("wrong")).rejects.toThrow("Invalid username or password");

  const jaas = "listener.name.secure.plain.sasl.jaas.config";
  expect(await change(1, { [jaas]: `${MODULE_CLASSES.PLAIN} required;` })).toContain(`${jaas} can't be changed`);
  expect(await change(1, { "sasl.enabled.mechanisms": "SCRAM-SHA-256" })).toBe(null);
  await expect(logIn("hunter2")).rejects.toThrow("use SCRAM-SHA-256");

  const all = [...(await stored(1)).keys()];
  expect(await change(1, Object.fromEntries(all.map((name) => [name, null])))).toBe(null);
  expect(connection.closed).toBe(true);
  expect(world.report()).not.toContain("hunter2");
});

test("a broker that started without SASL reads the JAAS file for its first SASL listener", async () => {
  const environment = { KAFKA_OPTS: "-Djava.security.auth.login.config=/jaas.conf" };
  const plain = new SimulatedBrokers(1, {
    startBroker: (own, loaded) => startLoadedBroker(own, { ...loaded, environment }),
  });
  const file = await plain.world.settle(plain.node(1).host.disk.open("/jaas.conf", "truncate"));
  const text = `KafkaServer { ${MODULE_CLASSES.PLAIN} required user_pat=hunter2; };`;
  await plain.world.settle(file.write([Buffer.from(text)], 0));
  await plain.start(1);
  const values = { listeners: "PLAINTEXT://kafka1:9092,SASL_PLAINTEXT://:9093", "sasl.enabled.mechanisms": "PLAIN" };
  expect(await change(1, values, false, plain)).toBe(null);
  const login = { "sasl.mechanism": "PLAIN", "sasl.username": "pat", "sasl.password": "hunter2" };
  const properties = new Map(Object.entries({ "security.protocol": "SASL_PLAINTEXT", ...login }));
  const security = await clientSecurityOf(plain.clientNode.host, properties);
  expect((await plain.world.settle(plain.connect(1, 1000, { port: 9093, security }))).closed).toBe(false);
});

test("num.replica.fetchers changes the number of connections to a leader, under load", async () => {
  const partitions = [0, 1, 2, 3];
  const assignments = partitions.map((partitionIndex) => ({ partitionIndex, brokerIds: [1, 2] }));
  const topics = [{ name: "t", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  for (const id of brokers.ids) await brokers.send(id, apis.createTopics, 5, { topics, timeoutMs: 9000 });
  await world.run({ forMs: 1000 });
  const connection = await connect(1, 9092);
  const connections = () => brokers.node(2).resources.connections;
  const before = connections();
  let written = 0;
  for (const fetchers of [2, 4, 2, 1]) {
    const load = (async () => {
      for (let count = 0; count < 20; count++, written++)
        expect(await produceBatch(connection, "t", [{ key: null, value: null, timestamp: 1 }])).toBe(0);
    })();
    expect(await change(2, { "num.replica.fetchers": String(fetchers) })).toBe(null);
    await world.settle(load);
    expect(connections() - before).toBe(fetchers - 1);
  }
  expect(brokers.broker(2).partitions.find(({ partition }) => partition === 0).log.endOffset).toBe(written);
});

test("the controller and fast failover follow a new inter-broker address", async () => {
  const moved = new SimulatedBrokers(2);
  await moved.start(1);
  // The second listener stands for a forwarded port.
  moved.launch(2, [
    `listeners=${INSIDE},FORWARDED://:9093`,
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FORWARDED:PLAINTEXT",
    "advertised.listeners=PLAINTEXT://kafka2:9093",
  ]);
  await moved.whenAllRunning();
  await moved.world.run({ forMs: 500 });
  expect(await change(2, { "advertised.listeners": "PLAINTEXT://kafka2:9092" }, false, moved)).toBe(null);
  expect(await change(2, { listeners: INSIDE }, false, moved)).toBe(null);
  const topics = [{ name: "t", numPartitions: 2, replicationFactor: 2, assignments: [], configs: [] }];
  await moved.send(1, apis.createTopics, 5, { topics, timeoutMs: 9000 });
  await moved.world.run({ until: () => moved.broker(2).partitions.length === 2, withinMs: 1000 });
  expect(moved.world.report()).not.toContain("Removed the registration");
  moved.kill(2);
  await moved.world.run({ forMs: 1000 });
  expect(moved.world.report()).toContain("kafka2:9092 refuses connections");
});
