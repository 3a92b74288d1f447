// @tier release
import { rootCertificates } from "node:tls";
import { Command } from "commander";
import { expect, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { EXPIRED, TestAuthority } from "../../../../test/support/security/certificates.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { kafkaTopics } from "../../../cli/kafka/topics.ts";
import { addTopics } from "../../../cli/odradek/data/topics.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import type { SimNode } from "../../../host/sim/node.ts";
import type { KeyAndCertificate } from "../../../host/tls/certificates.ts";
import { ClusterAdmin } from "../../client/admin/cluster-admin.ts";

const ca = await TestAuthority.create();
const otherCa = await TestAuthority.create("Other CA");
const HOSTS = ["kafka1", "kafka2"];
const broker = await ca.issue("CN=broker", HOSTS);
const renewed = await ca.issue("CN=broker", [...HOSTS, "renewed"]);
const renamed = await ca.issue("CN=other", HOSTS);
const expired = await ca.issue("CN=broker", HOSTS, EXPIRED);
const foreign = await otherCa.issue("CN=broker", HOSTS);
const elsewhere = await ca.issue("CN=broker", ["elsewhere"]);
const early = await ca.issue("CN=broker", HOSTS, {
  notBefore: new Date("2099-01-01"),
  notAfter: new Date("2100-01-01"),
});
const alice = await ca.issue("CN=alice");
const unmapped = await ca.issue("O=nobody");

const pem = ({ key, certificate }: KeyAndCertificate): string => key + certificate;
const lines = (properties: Record<string, string>): string[] =>
  Object.entries(properties).map((pair) => pair.join("="));
const tls = (own?: KeyAndCertificate) => ({ tls: { credentials: ca.credentials(own), verifiesHostName: true } });

async function setUp(count: number, more: readonly string[] = [], own = broker) {
  const brokers = new SimulatedBrokers(count, {
    logLinesMax: 1000,
    settings: [
      ...lines(ca.properties()),
      "inter.broker.listener.name=SSL",
      "listener.name.ssl.ssl.keystore.location=/tls/own.pem",
      ...more,
    ],
  });
  const { world } = brokers;
  const write = async ({ host }: SimNode, name: string, text: string): Promise<void> => {
    await world.settle(host.disk.makeDirectory("/tls"));
    await world.settle(replaceTextFile(host.disk, "/tls", name, text));
  };
  for (const id of brokers.ids) await write(brokers.node(id), "own.pem", pem(own));
  const start = (id: number, settings: readonly string[] = []) =>
    brokers.startOn(brokers.node(id).host, id, [`listeners=SSL://kafka${id}:9092`, ...settings]);
  const servesRenewed = async (): Promise<boolean | undefined> => {
    const { net, tls: upgrade } = brokers.clientNode.host;
    const plain = await world.settle(net.connect({ host: "kafka1", port: 9092, timeoutMs: 1000 }));
    const secured = await world.settle(upgrade.connect(plain, { ...tls().tls, serverName: "kafka1", timeoutMs: 1000 }));
    secured.connection.destroy();
    return secured.peer?.isFor("renewed");
  };
  return { brokers, world, write, start, servesRenewed, log: () => brokers.node(1).log.lines().join("\n") };
}

test("brokers replicate over TLS, and commands connect by Java's or librdkafka's properties", async () => {
  const { brokers, world, write, start, log } = await setUp(2, [
    "ssl.client.auth=required",
    "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/",
  ]);
  for (const id of brokers.ids) await world.settle(start(id));
  const { clientNode } = brokers;
  await write(clientNode, "java", ["security.protocol=SSL", ...lines(ca.properties(alice))].join("\n"));
  await write(clientNode, "ca.pem", ca.root.certificate);
  await write(clientNode, "alice.pem", pem(alice));
  const files = "ssl.ca.location=/tls/ca.pem\nssl.key.location=/tls/alice.pem\nssl.certificate.location=/tls/alice.pem";
  await write(clientNode, "rdkafka", `security.protocol=ssl\n${files}`);

  const io = new PrintedIo(clientNode.host);
  const create = "--bootstrap-server kafka1:9092 --command-config /tls/java --create --topic t --replication-factor 2";
  expect(await world.settle(kafkaTopics(create.split(" "), io))).toBe(0);
  await world.run({ forMs: 50_000 });
  const program = new Command();
  addTopics(program, "/nowhere", async (command) => void (await command(io)));
  const list = "topics list --bootstrap kafka2 --command-config /tls/rdkafka";
  await world.settle(program.parseAsync(list.split(" "), { from: "user" }));
  expect([io.stdout, io.stderr]).toEqual([expect.stringMatching(/^Created topic t\.\n(.*\n)?t\b/), ""]);
  const [topic] = await world.settle(
    new ClusterAdmin(brokers.client({ security: tls(alice) })).topics({ internal: false }),
  );
  expect(topic?.partitions.map(({ isr }) => isr.length)).toEqual([2, 2]);

  await expect(world.settle(brokers.client().metadata([]))).rejects.toThrow("expects TLS, not plaintext");
  const ask = (own?: KeyAndCertificate) => world.settle(brokers.client({ security: tls(own) }).metadata([]));
  await expect(ask()).rejects.toThrow("it requires a client certificate");
  await expect(ask(unmapped)).rejects.toThrow("it does not accept this client's certificate");
  expect(log()).toContain("no rule of ssl.principal.mapping.rules applies to O=nobody");
});

/** Starts a broker whose listener for clients has these authorities, if any. */
async function startForClients(clientAuth: string, authorities?: readonly string[]) {
  const { brokers, world, write, start } = await setUp(1);
  await write(brokers.node(1), "trusted.pem", authorities?.join("\n") ?? "");
  await world.settle(
    start(1, [
      "listeners=SSL://kafka1:9092,BROKERS://kafka1:9091",
      "listener.security.protocol.map=SSL:SSL,BROKERS:PLAINTEXT",
      "inter.broker.listener.name=BROKERS",
      `ssl.client.auth=${clientAuth}`,
      "ssl.truststore.certificates=",
      `ssl.truststore.location=${authorities === undefined ? "" : "/tls/trusted.pem"}`,
    ]),
  );
  return world.settle(brokers.client({ security: tls(alice) }).metadata([]));
}

test.each(["required", "requested"])(
  "with certificates %s, the public authorities are no trust store",
  async (asks) => {
    await expect(startForClients(asks)).rejects.toThrow(
      /no trust store.*set listener.name.ssl.ssl.truststore.location/,
    );
    await expect(startForClients(asks, [ca.root.certificate, ...rootCertificates])).rejects.toThrow(
      /trusted.pem\) holds \d+ public authorities/,
    );
  },
);

test.each([
  ["none", undefined],
  ["none", rootCertificates],
  ["required", [ca.root.certificate, ...rootCertificates.slice(0, 10)]],
])("a listener may ask for no certificate, or name a few public authorities (%#)", async (asks, authorities) => {
  expect((await startForClients(asks, authorities)).brokers).toHaveLength(1);
});

test("TLS against a plaintext port says so", async () => {
  const brokers = await SimulatedBrokers.start(1);
  const asking = brokers.client({ security: tls() }).metadata([]);
  await expect(brokers.world.settle(asking)).rejects.toThrow("check that this port uses TLS");
});

test.each([
  ["it has no key", broker, ["listener.name.ssl.ssl.keystore.location="]],
  ["ssl.keystore.location (/no): the file can't be read", broker, ["listener.name.ssl.ssl.keystore.location=/no"]],
  ["ssl.keystore.location (/tls/own.pem): its certificate CN=broker has expired", expired, []],
  ["ssl.keystore.location (/tls/own.pem): its certificate CN=broker is not valid before", early, []],
  [
    "ssl.keystore.location (/tls/own.pem): its certificate CN=broker is not trusted: the issuer CN=Other CA",
    foreign,
    [],
  ],
  ["ssl.keystore.location (/tls/own.pem): its certificate CN=broker is not for kafka1, the host in", elsewhere, []],
])("a broker does not start if %s", async (message, own, settings) => {
  const { world, start } = await setUp(1, settings, own);
  await expect(world.settle(start(1))).rejects.toThrow(`listener SSL can't use TLS: ${message}`);
});

const FOR_CLIENTS = ["listeners=SSL://kafka1:9092,PLAINTEXT://kafka1:9093", "inter.broker.listener.name=PLAINTEXT"];

test.each([
  [/Some clients will refuse.*the issuer CN=Other CA is neither in its chain/, foreign],
  [/handshakes with this port will fail.*has expired.*openssl req/, expired],
  [/handshakes with this port will fail.*not for kafka1.*subjectAltName=DNS:elsewhere,DNS:kafka1/, elsewhere],
])("a listener for clients starts with the warning %s, and takes a better certificate", async (warning, own) => {
  const { brokers, world, write, start, servesRenewed, log } = await setUp(1, [], own);
  await world.settle(start(1, FOR_CLIENTS));
  expect(log()).toMatch(warning);
  for (const next of [renewed, elsewhere, expired]) {
    await write(brokers.node(1), "own.pem", pem(next));
    await world.run({ forMs: 15_000 });
    expect(await servesRenewed()).toBe(true);
  }
});

test("a changed file is loaded, and an unusable one leaves the previous certificate in place", async () => {
  const { brokers, world, write, start, servesRenewed, log } = await setUp(1);
  await world.settle(start(1));
  for (const [text, expected] of [
    ["half a file", false],
    [pem(renewed), true],
    [pem(foreign), true],
  ] as const) {
    await write(brokers.node(1), "own.pem", text);
    await world.run({ forMs: 15_000 });
    expect(await servesRenewed()).toBe(expected);
  }
  expect(log()).toMatch(/can't be used.*not PEM[^]*Reloaded TLS certificates[^]*can't be used.*is not trusted/);
});

test("a dynamic config replaces the certificate; its passwords are encrypted, and survive a change of the secret", async () => {
  const { brokers, world, start, servesRenewed, log } = await setUp(1, ["password.encoder.iterations=1024"]);
  const resource = { type: "broker", name: "1" } as const;
  const admin = () => new ClusterAdmin(brokers.client({ security: tls() }));
  const alter = async ({ key, certificate }: KeyAndCertificate): Promise<string> => {
    const values = { location: "", key, "certificate.chain": certificate };
    const changes = Object.entries(values).map(([name, value]) => ({
      kind: "set" as const,
      name: `listener.name.ssl.ssl.keystore.${name}`,
      value,
    }));
    return JSON.stringify(await world.settle(admin().alterConfigs(resource, changes)));
  };
  let running = await world.settle(start(1));
  const restart = async (...settings: string[]): Promise<void> => {
    await world.settle(running.stop());
    running = await world.settle(start(1, settings));
  };
  expect(await alter(renewed)).toContain("set password.encoder.secret");
  await restart("password.encoder.secret=one");
  expect(await alter(renamed)).toContain("the subject would change");
  expect(await alter({ ...renewed, key: alice.key })).toContain("no certificate for the private key");
  expect(await servesRenewed()).toBe(false);
  expect(await alter(renewed)).toContain('"code":0');
  await world.run({ forMs: 500 });
  expect(await servesRenewed()).toBe(true);
  const described = await world.settle(admin().describeConfigs([resource], { synonyms: true }));
  expect(JSON.stringify(described) + log()).not.toMatch(/BEGIN|encryptedPassword/);

  await restart("password.encoder.secret=two", "password.encoder.old.secret=one");
  await restart("password.encoder.secret=two");
  expect(await servesRenewed()).toBe(true);
  await expect(restart("password.encoder.secret=one")).rejects.toThrow("it has no key");
  expect(log()).toContain("ssl.keystore.key can't be decrypted");
});
