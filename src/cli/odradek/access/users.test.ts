// @tier gate
import { expect, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { aclOf } from "../../../../test/support/requests/authorization-table.ts";
import { aclsThroughBrokers } from "../../../admin/acls.ts";
import { adminOf } from "../../../admin/admin.ts";
import { applicationFindings, surveyApplications } from "../../../admin/applications/survey.ts";
import { surveyConnections } from "../../../admin/user-connections.ts";
import { createUser, deleteUser, setPassword } from "../../../admin/users.ts";
import { loadDeclared } from "../../../apply/load.ts";
import { prepareApply } from "../../../apply/prepare.ts";
import { clientSecurityOf } from "../../../kafka/client/connection/security-properties.ts";
import { MODULE_CLASSES } from "../../../kafka/security/sasl/login-modules.ts";
import { errorCode } from "../../../lib/error.ts";
import { doctor } from "../health/doctor.ts";
import { deleteCommand, passwordCommand } from "./users.ts";

/** Applications log in to simulated brokers while their users change. */

const SETTINGS = [
  "listeners=SASL_PLAINTEXT://:9092",
  "security.inter.broker.protocol=SASL_PLAINTEXT",
  "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
  "sasl.mechanism.inter.broker.protocol=PLAIN",
  `listener.name.sasl_plaintext.plain.sasl.jaas.config=${MODULE_CLASSES.PLAIN} required username=admin password=secret user_admin=secret;`,
  `listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=${MODULE_CLASSES["SCRAM-SHA-512"]} required;`,
  "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
  "super.users=User:admin",
  "log.retention.ms=-1",
];

const propertiesOf = (user: string, password: string, mechanism = "SCRAM-SHA-512") => ({
  "security.protocol": "SASL_PLAINTEXT",
  "sasl.mechanism": mechanism,
  "sasl.username": user,
  "sasl.password": password,
});

async function setUp(count = 1) {
  const brokers = await SimulatedBrokers.start(count, SETTINGS);
  const { world } = brokers;
  const { host, address } = brokers.clientNode;
  const settle = (promise) => world.settle(promise);
  const securityOf = (...login) => settle(clientSecurityOf(host, new Map(Object.entries(propertiesOf(...login)))));
  const clientOf = async (...login) => {
    const client = brokers.client({ clientId: "tool", security: await securityOf(...login) });
    await settle(client.metadata([]));
    return client;
  };
  const write = async (path: string, text: string) => {
    const file = await settle(host.disk.open(path, "truncate"));
    await settle(file.write([Buffer.from(text)], 0));
    await settle(file.close());
  };
  const admin = adminOf(await clientOf("admin", "secret", "PLAIN"), 5000);
  const change = async (promise) => {
    const result = await settle(promise);
    await world.run({ forMs: 200 });
    return result;
  };
  await write("/password", "second\n");
  await change(createUser(admin.client, "shop", { password: "first" }));
  const run = async (command, options = {}, login = ["admin", "secret", "PLAIN"]) => {
    const lines = Object.entries(propertiesOf(...login)).map((pair) => pair.join("="));
    await write("/client.properties", lines.join("\n"));
    const io = new PrintedIo(host);
    const usual = { dir: "/nowhere", bootstrap: "kafka1", commandConfig: "/client.properties", timeout: 30_000 };
    const code = await change(command({ ...usual, passwordFile: "/password", ...options }, io));
    return { code, stdout: io.stdout, stderr: io.stderr };
  };
  const connect = async (user: string, password: string, clientId = "app", id = 1) =>
    settle(brokers.connect(id, 60_000, { clientId, security: await securityOf(user, password) }));
  const fail = async (...login) => expect(await connect(...login).catch(errorCode)).toBe("SASL_AUTHENTICATION_FAILED");
  return {
    brokers,
    world,
    address,
    admin,
    settle,
    change,
    clientOf,
    write,
    run,
    connect,
    fail,
    keepFailing: async (...login) => {
      for (let attempt = 0; attempt < 3; attempt++) {
        await fail(...login);
        await world.run({ forMs: 6000 });
      }
    },
    findings: async (asker = admin) =>
      applicationFindings(await settle(surveyApplications(asker, 5000))).map(({ message }) => message),
    grant: (user: string, ...grants: string[]) =>
      change(aclsThroughBrokers(admin.client).add(grants.map((grant) => aclOf(grant, `User:${user}`, "*")))),
  };
}

const setting = (user: string) => (options, io) => passwordCommand("set-password", user, options, io);
const deleting = (user: string) => (options, io) => deleteCommand(user, options, io);

test("doctor names the user and the address of logins that keep failing, until they stop", async () => {
  const { world, address, admin, change, clientOf, run, fail, keepFailing, findings } = await setUp(2);
  await change(createUser(admin.client, "other", { password: "first" }));
  for (let broker = 0; broker < 3; broker++) await fail("other", "mistyped");
  await change(setPassword(admin.client, "shop", { password: "second" }));
  await keepFailing("shop", "first");
  const message = `Logins as User:shop keep failing: wrong password. This has affected 3 logins of "app" at ${address},`;
  expect(await findings()).toEqual([expect.stringContaining(message)]);
  expect((await run(doctor)).stdout.replaceAll(/\s+/g, " ")).toContain(message);
  expect(await findings(adminOf(await clientOf("other", "first"), 5000))).toEqual([]);
  await world.run({ forMs: 5 * 60_000 });
  expect(await findings()).toEqual([]);
});

test("a deleted user is named, also after a restart, but no name that may be a password", async () => {
  const { brokers, world, address, admin, change, run, fail, keepFailing, findings } = await setUp();
  await change(deleteUser(admin.client, "shop"));
  await brokers.stop(1);
  await brokers.start(1);
  await keepFailing("shop", "first");
  for (let guess = 0; guess < 150; guess++) await fail(`hunter${guess}`, "x", `\u001b[2J\n${guess}`.padEnd(200, "x"));
  const found = await findings();
  expect(found).toEqual([
    expect.stringMatching(new RegExp(`^Logins without a known user keep failing.* 100 logins .* at ${address}`)),
    expect.stringContaining("Logins as User:shop keep failing: the user has no SCRAM-SHA-512 credential."),
  ]);
  expect(found[0].length).toBeLessThan(3000);
  const { stdout } = await run(doctor);
  expect(stdout).toContain(String.raw`"\u001b[2J\n`);
  expect(stdout + world.report()).not.toContain("hunter");
});

test("set-password, delete and a prune say who is connected to any broker", async () => {
  const { brokers, address, admin, settle, write, run, connect } = await setUp(2);
  await connect("shop", "first", "till", 2);
  await connect("shop", "first", "till", 1);
  await connect("shop", "first", "web", 2);
  (await connect("shop", "first", "gone")).close();
  const warning = `user shop is in use by 2 clients, whose logins fail after this change: "till" at ${address}, "web" at ${address}`;
  // apply loads this at its first use, and simulated time would run on meanwhile.
  await import("../../../apply/file/text.ts");
  await write("/file.yaml", "owns: [shop]\n");
  const declared = await settle(loadDeclared(brokers.clientNode.host.disk, "/file.yaml"));
  expect((await settle(prepareApply(admin, declared, { prune: true }))).notes).toEqual([warning]);
  for (const result of [
    await run(setting("shop")),
    await run(deleting("shop"), { dryRun: true }),
    await run(deleting("shop")),
  ])
    expect(result).toMatchObject({ code: 0, stderr: expect.stringContaining(`warning: ${warning}\n`) });
});

test("a command says that it locks itself out only if it logs in with that credential", async () => {
  const { admin, change, run, grant } = await setUp();
  await change(createUser(admin.client, "admin", { password: "first" }));
  expect((await run(setting("admin"))).stderr).toBe("");
  await grant("shop", "Alter Cluster kafka-cluster");
  expect((await run(setting("shop"), {}, ["shop", "first"])).stderr).toMatch(/^warning: this command logs in as shop/);
});

test("a broker that hangs or refuses is named as unknown, and stops no deletion", async () => {
  const { brokers, settle, clientOf, run } = await setUp(2);
  const [refused] = await settle(surveyConnections(await clientOf("shop", "first"), ["shop"]));
  expect(refused).toMatchObject({ clients: [], unknownBrokers: [1, 2] });
  brokers.node(2).pause();
  expect(await run(deleting("shop"))).toEqual({
    code: 0,
    stdout: "deleted user shop\n",
    stderr: expect.stringContaining("warning: broker 2 did not tell who is connected as shop\n"),
  });
});
