// @tier gate
import fs from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../../../../test/support/security/certificates.ts";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { checkSecurity } from "../../../admin/doctor/check-security.ts";
import type { Facts } from "../../../admin/doctor/facts.ts";
import { surveyCluster } from "../../../admin/health/survey.ts";
import { unsignedTokensLine } from "../../../kafka/security/sasl/token-checks.ts";
import { openCluster, type ClusterFlags } from "../../local-cluster/cluster-directory.ts";
import { realHost } from "../../../host/real/host.ts";
import { filesIn, loadNode } from "./files.ts";
import { brokerSecurity, memberSecurity } from "./security.ts";

const DAY_MS = 24 * 60 * 60 * 1000;

/** The findings for the files of a new cluster's first node, `days` from now. */
async function findingsOf(flags: ClusterFlags, { days = 0, settings = "", remove = "" } = {}): Promise<string[]> {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const [node] = (await openCluster(directory.path, { nodes: 1, ...flags })).nodes;
  fs.appendFileSync(node!.serverProperties, settings);
  if (remove !== "") fs.rmSync(join(node!.directory, remove));
  const real = realHost({ logLevel: "silent" });
  const host = { ...real, clock: { ...real.clock, wallMs: () => Date.now() + days * DAY_MS } };
  const { broker, member } = await loadNode(host, filesIn(node!.directory)!);
  expect([...broker!.errors, ...broker!.warnings, ...member!.errors, ...member!.warnings]).toEqual([]);
  const services = {
    broker: { security: await brokerSecurity(host, broker!.config!) },
    member: { security: await memberSecurity(host, member!.config!) },
  };
  const facts = { nodes: [{ isLocal: true, ...services }], cluster: undefined } as unknown as Facts;
  return checkSecurity(facts).map(({ severity, code, message }) => `${severity} ${code}: ${message}`);
}

test("plaintext is reported only on a network address", async () => {
  const everywhere = { host: "0.0.0.0", advertise: "localhost" };
  expect(await findingsOf({})).toEqual([]);
  expect(await findingsOf({ ...everywhere, secure: true })).toEqual([]);
  expect(await findingsOf(everywhere)).toEqual([
    expect.stringMatching(/^warning plaintext-listener: .*ZooKeeper \S+:2181, Kafka 0.0.0.0:9092\.$/),
  ]);
});

test("a certificate in a node's files is reported once, from 30 days before its end", async () => {
  expect(await findingsOf({ secure: true }, { days: 790 })).toEqual([]);
  expect(await findingsOf({ secure: true }, { days: 814 })).toEqual([
    expect.stringMatching(
      /^warning certificate-expires: .*CN=odradek of ZooKeeper's client port, the listener SASL_SSL, .* in 10 days/,
    ),
  ]);
  expect(await findingsOf({ secure: true }, { days: 3640 })).toEqual([
    expect.stringMatching(/^problem certificate-expired: .*CN=odradek/),
    expect.stringMatching(/^warning certificate-expires: .*CN=Odradek CA/),
  ]);
  expect(await findingsOf({ secure: true }, { remove: "security/node.pem" })).toContainEqual(
    expect.stringMatching(/^warning unusable-store: .*node\.pem/),
  );
});

test("OAUTHBEARER without keys is reported", async () => {
  const settings = "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER\n";
  expect(await findingsOf({ secure: true }, { settings })).toEqual([
    expect.stringMatching(/^problem config-error: .*no keys/),
  ]);
  const unsigned = `${settings}${unsignedTokensLine("SASL_SSL")}\n`;
  expect(await findingsOf({ secure: true }, { settings: unsigned })).toEqual([
    expect.stringMatching(/^warning unsigned-tokens/),
  ]);
  const signed = `${settings}listener.name.sasl_ssl.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=file:///keys\n`;
  expect(await findingsOf({ secure: true }, { settings: signed })).toEqual([]);
});

test("a listener that asks for certificates without a trust store is reported", async () => {
  const settings = "listener.name.sasl_ssl.ssl.client.auth=required\nssl.truststore.location=\n";
  expect(await findingsOf({ secure: true }, { settings })).toEqual([
    expect.stringMatching(/^problem tls-handshake: .*set listener.name.sasl_ssl.ssl.truststore.location/),
  ]);
});

test("a certificate that a broker presents is reported without any files", async () => {
  const ca = await TestAuthority.create();
  const notAfter = new Date(new SimulatedBrokers(1).clientNode.host.clock.wallMs() + 5 * DAY_MS);
  const own = await ca.issue("CN=kafka1", ["kafka1"], { notBefore: new Date("2000-01-01"), notAfter });
  const settings = { ...ca.properties(own), listeners: "SSL://kafka1:9092", "security.inter.broker.protocol": "SSL" };
  const { world, clientNode } = await SimulatedBrokers.start(
    1,
    Object.entries(settings).map((pair) => pair.join("=")),
  );
  const security = { tls: { credentials: ca.credentials(), verifiesHostName: true } };
  const target = { bootstrap: [{ host: "kafka1", port: 9092 }], security, zookeeper: undefined };
  const cluster = await world.settle(surveyCluster(clientNode.host, target, { timeoutMs: 2000, thorough: false }));
  expect(checkSecurity({ nodes: [], cluster })).toMatchObject([
    { code: "plaintext-listener", message: expect.stringMatching(/: ZooKeeper zookeeper:2181\.$/) },
    { code: "certificate-expires", message: expect.stringContaining("CN=kafka1 of kafka1:9092 expires in 5 days") },
  ]);
});
