import { beforeAll, expect, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { produceBatch } from "../../../../test/support/requests/produce-batch.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { createUser, deleteUser, setPassword } from "../../../admin/users.ts";
import { kafkaConfigs } from "../../../cli/kafka/configs.ts";
import { withZooKeeper } from "../../../cli/kafka/with-zookeeper.ts";
import { Logins } from "../../../registry/server/logins.ts";
import { clientSecurityOf } from "../../client/connection/security-properties.ts";
import { apis } from "../../protocol/apis.ts";
import { MODULE_CLASSES } from "../../security/sasl/login-modules.ts";

const [SHA256, SHA512] = ["SCRAM-SHA-256", "SCRAM-SHA-512"];
const brokers = new SimulatedBrokers(2, {
  logLinesMax: 10_000,
  settings: [
    "listeners=SASL_PLAINTEXT://:9092",
    "security.inter.broker.protocol=SASL_PLAINTEXT",
    `sasl.enabled.mechanisms=PLAIN,${SHA256},${SHA512}`,
    `sasl.mechanism.inter.broker.protocol=${SHA512}`,
    `listener.name.sasl_plaintext.plain.sasl.jaas.config=${MODULE_CLASSES.PLAIN} required user_admin=secret user_twin=secret;`,
    `listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=${MODULE_CLASSES[SHA256]} required;`,
    `listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=${MODULE_CLASSES[SHA512]} required username=broker password=secret;`,
  ],
});
const { world, zookeeperNode } = brokers;
const { host } = brokers.clientNode;
const settle = (promise) => world.settle(promise);
const SECRET = { password: "secret" };
let admin;

function securityOf(user, mechanism = SHA512) {
  const login = { "sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": "secret" };
  return settle(clientSecurityOf(host, new Map(Object.entries({ "security.protocol": "SASL_PLAINTEXT", ...login }))));
}
const login = async (user, mechanism?, id = 1) =>
  settle(brokers.connect(id, 60_000, { security: await securityOf(user, mechanism) }));
const inZooKeeper = (use) => settle(withZooKeeper("zookeeper:2181", 5000, host, use));

async function alterInZooKeeper(user, ...change) {
  const argv = ["--zookeeper", "zookeeper:2181", "--alter", "--user", user, ...change];
  expect(await settle(kafkaConfigs(argv, new PrintedIo(host)))).toBe(0);
}

/** Which of the connections are closed, once the brokers have had time to learn of a change. */
async function closed(connections, forMs = 200) {
  await world.run({ forMs });
  return connections.map((connection) => connection.closed);
}

/** Creates the user, and logs in at both brokers. */
async function connected(user) {
  await settle(createUser(admin, user, SECRET));
  await world.run({ forMs: 200 });
  return [await login(user, SHA256, 1), await login(user, SHA512, 2)];
}

/** Cuts broker 2 off from ZooKeeper while `change` runs, and for the given time. */
async function whileCutOff(forMs, change) {
  world.net.partition([brokers.node(2)], [zookeeperNode]);
  await change();
  await world.run({ forMs });
  world.net.heal();
  await world.run({ forMs: 20_000 });
}

beforeAll(async () => {
  await alterInZooKeeper("broker", "--add-config", `${SHA512}=[password=secret]`);
  for (const id of brokers.ids) await brokers.start(id);
  admin = brokers.client({ security: await securityOf("admin", "PLAIN") });
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
  const topics = [{ name: "t", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  const connection = await login("admin", "PLAIN");
  await settle(connection.send(apis.createTopics, 5, { topics, timeoutMs: 10_000, validateOnly: false }));
});

test.each([
  ["the API", "ann@é", (user) => settle(deleteUser(admin, user))],
  ["kafka-configs.sh --zookeeper", "bo", (user) => alterInZooKeeper(user, "--delete-config", `${SHA256},${SHA512}`)],
  ["deleting the znode", "cy", (user) => inZooKeeper((client) => client.delete(`/config/users/${user}`, -1))],
])("a deletion by %s closes the user's connections on all brokers, and no others", async (_, user, remove) => {
  const connections = [...(await connected(user)), await login("broker")];
  await remove(user);
  expect(await closed(connections)).toEqual([true, true, false]);
  await expect(login(user)).rejects.toThrow("invalid credentials");
});

test("a fetch that waits gets no later record", async () => {
  const [connection] = await connected("reader");
  const topics = [{ topic: "t", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 10_000 }] }];
  const fetched = connection
    .send(apis.fetch, 11, { maxWaitMs: 30_000, minBytes: 1, topics, forgottenTopicsData: [] })
    .catch(({ message }) => message);
  await settle(deleteUser(admin, "reader"));
  await world.run({ forMs: 200 });
  expect(await settle(produceBatch(await login("broker"), "t", [{ key: null, value: null, timestamp: 1 }]))).toBe(0);
  expect(await settle(fetched)).toContain("closed the connection");
});

test("only the deleted mechanism's connections close", async () => {
  const connections = [...(await connected("twin")), await login("twin", "PLAIN")];
  await alterInZooKeeper("twin", "--delete-config", SHA256);
  expect(await closed(connections)).toEqual([true, false, false]);
  await settle(deleteUser(admin, "twin"));
  expect(await closed(connections)).toEqual([true, true, false]);
});

test("a changed password or quota closes none, and a later deletion closes those of the old password", async () => {
  const connections = await connected("rotating");
  await settle(setPassword(admin, "rotating", { password: "new" }));
  await alterInZooKeeper("rotating", "--add-config", "producer_byte_rate=1000000");
  expect(await closed(connections)).toEqual([false, false]);
  await settle(deleteUser(admin, "rotating"));
  expect(await closed(connections)).toEqual([true, true]);
});

test("a login that has had its challenge does not outlast the deletion", async () => {
  await connected("slow");
  const connection = await settle(brokers.connect(1));
  const { sasl } = await securityOf("slow");
  let messages = 0;
  const send = async (api, version, request) => {
    if (api === apis.saslAuthenticate && ++messages === 2) {
      await deleteUser(admin, "slow");
      await new Promise((resolve) => host.timers.after(200, resolve));
    }
    return connection.send(api, version, request);
  };
  await expect(settle(sasl.authenticate(send, { host: "kafka1", port: 9092 }))).rejects.toThrow("closed");
  expect(messages).toBe(2);
});

test("users who delete themselves get the response", async () => {
  await connected("self");
  await settle(deleteUser(brokers.client({ security: await securityOf("self") }), "self"));
  await world.run({ forMs: 200 });
  await expect(login("self")).rejects.toThrow("invalid credentials");
});

test("the schema registry refuses a deleted user within 30 s", async () => {
  await connected("schemas");
  const logins = new Logins({
    host,
    brokers: () => [{ host: "kafka1", port: 9092 }],
    tls: undefined,
    mechanism: SHA512,
    topic: "t",
  });
  const ask = () => settle(Promise.resolve(logins.userOf(`Basic ${btoa("schemas:secret")}`)));
  expect(await ask()).toMatchObject({ name: "schemas" });
  await settle(deleteUser(admin, "schemas"));
  await world.run({ forMs: 30_000 });
  await expect(ask()).rejects.toThrow("The user name or the password is wrong");
});

test("the brokers replicate again once their own user is back", async () => {
  await settle(deleteUser(admin, "broker"));
  await world.run({ forMs: 2000 });
  await settle(createUser(admin, "broker", SECRET));
  await world.run({ forMs: 5000 });
  expect(await settle(produceBatch(await login("broker"), "t", [{ key: null, value: null, timestamp: 1 }]))).toBe(0);
  const { topics } = await settle(admin.metadata(["t"]));
  expect(topics[0].partitions[0].isrNodes).toHaveLength(2);
});

test.each([
  ["resumes", 2000],
  ["expires", 15_000],
])("a broker whose session %s closes only the connections of users who were deleted meanwhile", async (name, forMs) => {
  const connections = [];
  for (const user of ["deleted", "garbled", "kept"]) connections.push((await connected(`${user}-${name}`))[1]);
  await whileCutOff(forMs, async () => {
    await alterInZooKeeper(`deleted-${name}`, "--delete-config", SHA512);
    await inZooKeeper((client) => client.setData(`/config/users/garbled-${name}`, Buffer.from("{"), -1));
    expect(await closed(connections)).toEqual([false, false, false]);
  });
  expect(await closed(connections)).toEqual([true, false, false]);
  await inZooKeeper((client) => client.delete(`/config/users/kept-${name}`, -1));
  expect(await closed(connections)).toEqual([true, false, true]);
});

test("a znode that the brokers may not read closes nothing", async () => {
  const connections = await connected("hidden");
  await inZooKeeper(async (client) => {
    await client.setACL("/config/users/hidden", [{ perms: 30, id: { scheme: "world", id: "anyone" } }], -1);
    await client.setData("/config/users/hidden", null, -1);
  });
  await whileCutOff(15_000, () => undefined);
  expect(world.report()).toContain("Failed to read config changes");
  expect(await closed(connections)).toEqual([false, false]);
});
