import { expect, test } from "vitest";
import { EXPIRED, TestAuthority } from "../../../../test/support/security/certificates.ts";
import { diagnose } from "../../../admin/doctor/diagnose.ts";
import { surveyCluster } from "../../../admin/health/survey.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import { World } from "../../../host/sim/world.ts";
import { clientSecurityOf } from "../../../kafka/client/connection/security-properties.ts";
import { readBrokerConfig } from "../../../kafka/config/broker-config.ts";
import { parseProperties } from "../../../lib/java/properties.ts";
import { loadZooKeeperSecurity } from "../../../zookeeper/client/security.ts";
import { readMemberConfig } from "../../../zookeeper/config/member-config.ts";
import { startLoadedBroker } from "../kafka-broker.ts";
import { startLoadedMember } from "../zookeeper-member.ts";

const ca = await TestAuthority.create();
const startMs = new World({ seed: 1 }).addNode("n").host.clock.wallMs();
const [ending, renewed, expired] = await Promise.all([
  ca.issue("CN=n", ["n"], { notBefore: new Date(0), notAfter: new Date(startMs + 60_000) }),
  ca.issue("CN=n", ["n"]),
  ca.issue("CN=n", ["n"], EXPIRED),
]);

const STORES = `ssl.keystore.type=PEM\nssl.keystore.location=/own.pem\nssl.truststore.type=PEM\nssl.truststore.location=/ca.pem
zookeeper.ssl.client.enable=true\nzookeeper.ssl.keystore.location=/own.pem\nzookeeper.ssl.truststore.location=/ca.pem`;
const BROKER = `broker.id=1\nlisteners=SSL://n:9092\nsecurity.inter.broker.protocol=SSL\nssl.client.auth=required
zookeeper.connect=n:2281\n${STORES}`;
const MEMBER =
  "dataDir=/zk\npreAllocSize=64\nsecureClientPort=2281\nssl.keyStore.location=/own.pem\nssl.trustStore.location=/ca.pem";

/** A member, a broker and a long-running client, which share a certificate in its last minute. */
async function startNode() {
  const world = new World({ seed: 1, logLinesMax: 1000 });
  const node = world.addNode("n");
  const { host } = node;
  const write = (name, text) => world.settle(replaceTextFile(host.disk, "/", name, text));
  const install = ({ key, certificate }) => write("own.pem", key + certificate);
  await write("ca.pem", ca.root.certificate);
  await install(ending);
  const main = parseProperties(MEMBER, "zoo.cfg");
  const startMember = () => world.settle(startLoadedMember(host, readMemberConfig({ main, origin: "zoo.cfg" })));
  const member = await startMember();
  const properties = parseProperties(BROKER, "server.properties");
  await world.settle(
    startLoadedBroker(host, { ...readBrokerConfig(properties, "server.properties"), static: properties }),
  );
  const client = parseProperties(`security.protocol=SSL\n${STORES}`, "client.properties");
  const target = {
    bootstrap: [{ host: "n", port: 9092 }],
    security: await world.settle(clientSecurityOf(host, new Map([...client].map(([key, { value }]) => [key, value])))),
    zookeeperSecurity: await world.settle(loadZooKeeperSecurity(host, client, {})),
  };
  const survey = () => world.settle(surveyCluster(host, target, { timeoutMs: 2000, thorough: false }));
  const findings = async () =>
    diagnose({ nodes: [], cluster: await survey() }).find(({ name }) => name === "security").findings;
  const logged = (text) => node.log.lines().filter((line) => line.includes(text));
  return { world, member, startMember, install, write, target, survey, findings, logged };
}

const SERVING = {
  members: [{ state: { kind: "serving" } }],
  brokers: [{ registered: true, advertised: { error: undefined } }],
};

test("a member, a broker and a client all use a renewed certificate after the old one has expired", async () => {
  const { world, member, startMember, install, survey, findings, logged } = await startNode();
  expect(logged("expires soon").join()).toMatch(
    /ZooKeeper's client port[^]*the listener SSL, the broker's ZooKeeper client/,
  );
  expect(await findings()).toMatchObject([
    { severity: "warning", message: expect.stringContaining("/own.pem, n:2281, n:9092") },
  ]);
  await install(renewed);
  await world.run({ forMs: 70_000 });
  expect(await survey()).toMatchObject(SERVING);
  await world.settle(member.close());
  await startMember();
  await world.run({ forMs: 30_000 });
  expect(await survey()).toMatchObject(SERVING);
  expect(await findings()).toEqual([]);
  expect(logged("have been renewed")).toHaveLength(2);
});

test("clients follow the trust store, and keep their certificate if the next is damaged or has expired", async () => {
  const other = await TestAuthority.create("Next CA");
  const { world, install, write, target, survey } = await startNode();
  await write("ca.pem", ca.root.certificate + other.root.certificate);
  for (const own of [ending, { key: renewed.key, certificate: "" }, expired]) {
    await install(own);
    await world.run({ forMs: 6000 });
    expect(await survey()).toMatchObject(SERVING);
  }
  for (const { tls } of [target.security, target.zookeeperSecurity]) expect(tls.credentials.trusted).toHaveLength(2);
});

test("an expired certificate is named although no server can be reached", async () => {
  const { world, findings, logged } = await startNode();
  await world.run({ forMs: 75_000 });
  expect(await findings()).toMatchObject([{ severity: "problem", code: "certificate-expired" }]);
  expect(logged("A TLS certificate has expired")).not.toEqual([]);
});
