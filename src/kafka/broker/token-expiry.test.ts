import { beforeAll, expect, test } from "vitest";
import { produceBatch } from "../../../test/support/requests/produce-batch.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { clientSecurityOf } from "../client/connection/security-properties.ts";
import { unsignedTokensLine } from "../security/sasl/token-checks.ts";
import { apis } from "../protocol/apis.ts";
import { MODULE_CLASSES } from "../security/sasl/login-modules.ts";

const jaas = (lifetimeSeconds) =>
  `${MODULE_CLASSES.OAUTHBEARER} required unsecuredLoginStringClaim_sub=tom ` +
  `unsecuredLoginLifetimeSeconds=${lifetimeSeconds};`;
const brokers = new SimulatedBrokers(2, {
  logLinesMax: 10_000,
  settings: [
    "listeners=SASL_PLAINTEXT://:9092",
    "security.inter.broker.protocol=SASL_PLAINTEXT",
    "sasl.enabled.mechanisms=OAUTHBEARER",
    "sasl.mechanism.inter.broker.protocol=OAUTHBEARER",
    `listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config=${jaas(5)}`,
    unsignedTokensLine("SASL_PLAINTEXT"),
    "min.insync.replicas=2",
  ],
});
const { world } = brokers;

async function securityFor(lifetimeSeconds) {
  const properties = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "OAUTHBEARER",
    "sasl.jaas.config": jaas(lifetimeSeconds),
  };
  return world.settle(clientSecurityOf(brokers.clientNode.host, new Map(Object.entries(properties))));
}

/** Logs in once, and never again. */
async function logIn(lifetimeSeconds) {
  const connection = await world.settle(brokers.connect(1));
  const { sasl } = await securityFor(lifetimeSeconds);
  const lifetimeMs = await world.settle(sasl.authenticate(connection.send.bind(connection), { host: "", port: 0 }));
  return { connection, lifetimeMs };
}

beforeAll(async () => {
  for (const id of brokers.ids) await brokers.start(id);
});

test("our client and the links between brokers log in again before their tokens expire", async () => {
  const connection = await world.settle(brokers.connect(1, 60_000, { security: await securityFor(5) }));
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2] }];
  const topics = [{ name: "t", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  await world.settle(connection.send(apis.createTopics, 5, { topics, timeoutMs: 10_000, validateOnly: false }));
  for (const pauseMs of [1000, 3000, 12_000, 700, 4300]) {
    await world.run({ forMs: pauseMs });
    expect(await world.settle(produceBatch(connection, "t", [{ key: null, value: null, timestamp: 1 }]))).toBe(0);
  }
  expect(world.report()).not.toContain("session has expired");
});

test("a session ends with its token, also without connections.max.reauth.ms", async () => {
  const { connection, lifetimeMs } = await logIn(20);
  const request = () => world.settle(connection.send(apis.listGroups, 0, { statesFilter: [] }));
  expect(Math.round(lifetimeMs / 5000)).toBe(4);
  await world.run({ forMs: lifetimeMs - 1000 });
  await request();
  await world.run({ forMs: 2000 });
  await expect(request()).rejects.toThrow("closed the connection");
});

test("a token that lasts for centuries gets a lifetime that Java can count in nanoseconds", async () => {
  const { lifetimeMs } = await logIn(1e11);
  expect(lifetimeMs * 1e6).toBeLessThan(2 ** 62);
});
