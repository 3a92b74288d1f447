import { expect, test } from "vitest";
import { unsignedTokensLine } from "../../../kafka/security/sasl/token-checks.ts";
import { parseClusterFile } from "../cluster-file/load.ts";
import { engineProblems, javaProblems } from "./problems.ts";

const NOTHING = { topics: [], brokers: new Map() };

function problems(engine, text, stored) {
  const spec = parseClusterFile(`${text}\nhosts: [a, b, c]\nengine: ${engine}\ntarball: k.tgz`, "c.yaml");
  return engineProblems(spec, stored).map(({ severity, message }) => `${severity} ${message}`);
}

test.each(["apache", "odradek"])("the defaults suit %s", (engine) => {
  const topics = [{ name: "t", replicationFactor: 3, config: { "retention.ms": "1" } }];
  expect(problems(engine, "", { ...NOTHING, topics })).toEqual([]);
});

test.each([
  ["apache", "settings: {odradek.metrics.port: 9404}", /^warning c.yaml:1: odradek.metrics.port=9404: Apache ignores/],
  ["apache", "settings: {metric.reporters: com.example.R}", /^warning .* unless this class is in/],
  ["odradek", "settings: {metric.reporters: com.example.R}", /^warning .* scrape odradek.metrics.port instead/],
  ["apache", "zookeeperSettings: {jute.maxbuffer: 4000000}", /^error .* add -Djute.maxbuffer=4000000 to KAFKA_OPTS/],
  [
    "apache",
    "settings: {config.providers.e.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider}",
    /^error/,
  ],
  ["apache", "settings: {num.io.threads: 16}", /^warning .* will have one on Apache/],
  ["odradek", "settings: {num.io.threads: 16}", /^warning .* no effect on Odradek: a single event loop/],
  ["apache", "settings: {log.message.format.version: 0.10.2}", /^error .* raise this to 2.7 first/],
  ["odradek", "settings: {inter.broker.protocol.version: 2.6}", /^error .* only share a cluster with 2.7/],
  ["odradek", "settings: {max.connections.per.ip.overrides: 'app:5'}", /^warning .* write addresses/],
  ["odradek", "settings: {listeners: 'PLAINTEXT://:9092'}", /^warning .* set advertised.listeners/],
])("a change to %s names %s, once for all nodes", (engine, text, expected) => {
  expect(problems(engine, text, NOTHING)).toEqual([expect.stringMatching(expected)]);
});

test("a difference does not matter while the engine stays", () => {
  expect(problems("apache", "settings: {num.io.threads: 16, max.connections: 5}", undefined)).toEqual([]);
});

test("a JVM option satisfies a member's setting", () => {
  const text = "zookeeperSettings: {jute.maxbuffer: 9}\nenvironment: {zookeeper: {KAFKA_OPTS: -Djute.maxbuffer=9}}";
  expect(problems("apache", text, NOTHING)).toEqual([]);
});

test("names the configs that Apache's release does not have yet", () => {
  const topics = [
    { name: "t", replicationFactor: 3, config: { "compression.zstd.level": "9", "local.retention.ms": "5" } },
  ];
  const text = "settings: {log.message.timestamp.after.max.ms: 5}\nhosts: [a, b, c]\nengine: apache\ntarball: k.tgz";
  const messages = (version: string): string[] =>
    engineProblems(parseClusterFile(text, "c.yaml"), { ...NOTHING, topics }, version).map(({ message }) => message);
  expect(messages("2.7.1")).toEqual([
    expect.stringMatching(/^c.yaml:1: log.message.timestamp.after.max.ms=5: Apache Kafka 2.7.1 ignores this/),
    expect.stringMatching(/^topic t: compression.zstd.level=9: .* topics alter t --unset compression.zstd.level$/),
    expect.stringMatching(/^topic t: local.retention.ms=5: /),
  ]);
  expect(messages("3.9.2")).toEqual([]);
});

test("a topic's message.format.version must be known to Apache's release", () => {
  const topics = [{ name: "t", replicationFactor: 3, config: { "message.format.version": "3.0-IV1" } }];
  const spec = parseClusterFile("hosts: [a, b, c]\nengine: apache\ntarball: k.tgz", "c.yaml");
  expect(engineProblems(spec, { ...NOTHING, topics }, "2.8.2")).toMatchObject([
    { severity: "error", message: expect.stringContaining("--unset message.format.version") },
  ]);
  expect(engineProblems(spec, { ...NOTHING, topics }, "3.0.2")).toEqual([]);
  expect(problems("odradek", "", { ...NOTHING, topics })).toEqual([]);
});

test("a release between 2.7 and 3.9 is judged by what it has", () => {
  const provider = "settings: {config.providers.e.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider}";
  const spec = parseClusterFile(`${provider}\nhosts: [a, b, c]\nengine: apache\ntarball: k.tgz`, "c.yaml");
  const stored = { ...NOTHING, hasAddressQuotas: true };
  expect(["2.7.1", "3.4.1", "3.5.2"].map((version) => engineProblems(spec, stored, version).length)).toEqual([2, 1, 0]);
});

test("a topic with tiered storage can't move to Odradek", () => {
  const topics = ["true", "false", ""].map((value) => ({
    name: `t${value}`,
    replicationFactor: 3,
    config: { "remote.storage.enable": value },
  }));
  expect(problems("odradek", "", { ...NOTHING, topics })).toEqual([
    expect.stringMatching(/^error topic ttrue: .* tiered/),
  ]);
});

test("stored settings count too", () => {
  const topics = [
    { name: "single", replicationFactor: 1, config: {} },
    { name: "relaxed", replicationFactor: 1, config: { "min.insync.replicas": "1" } },
    { name: "old", replicationFactor: 3, config: { "message.format.version": "0.10.0" } },
  ];
  expect(problems("apache", "", { topics, brokers: new Map([["2", { "num.io.threads": "9" }]]) })).toEqual([
    expect.stringMatching(/^warning dynamic config of broker 2: num.io.threads=9: /),
    expect.stringMatching(/^error topic single: min.insync.replicas=2: Apache would reject .* --replication-factor 2/),
    expect.stringMatching(/^error topic old: message.format.version=0.10.0: /),
  ]);
  const lowered = new Map([["<default>", { "min.insync.replicas": "1" }]]);
  expect(problems("apache", "", { topics: topics.slice(0, 1), brokers: lowered })).toEqual([]);
});

test.each([
  ['openjdk version "17.0.12" 2024-07-16', 0],
  ['java version "1.8.0_152"', 0],
  ['java version "1.7.0_80"', 1],
  ["sh: 1: java: not found", 1],
  [undefined, 1],
])("Java's output %s has %d problems", (output, count) => {
  expect(javaProblems(output)).toHaveLength(count);
});

test("Java 25 gets a warning only with an old Kafka", () => {
  const output = 'openjdk version "25.0.3" 2026-04-21 LTS';
  expect(javaProblems(output, "2.7.1")).toMatchObject([
    { severity: "warning", message: expect.stringContaining("SASL") },
  ]);
  expect(javaProblems(output, "3.9.0")).toHaveLength(1);
  expect(["3.9.1", "4.4.0"].flatMap((version) => javaProblems(output, version))).toEqual([]);
});

const SASL = "listeners: 'PLAINTEXT://:9092,SASL_SSL://:9093'";
const JAAS = "listener.name.sasl_ssl.plain.sasl.jaas.config";
const PLAIN = `${SASL}, sasl.enabled.mechanisms: PLAIN, ${JAAS}: 'com.example.Login required password=hunter2;'`;

test.each(["apache", "odradek"])("security: true suits %s", (engine) => {
  expect(problems(engine, "security: true", NOTHING)).toEqual([]);
});

test.each([
  ["apache", `${PLAIN}, sasl.oauthbearer.jwks.endpoint.url: 'https://idp/keys'`, /would accept unsigned tokens/],
  ["apache", `${PLAIN}, listener.name.sasl_ssl.ssl.client.auth: required`, /asks for no certificate/],
  ["apache", `${PLAIN}, ssl.truststore.location: /ca.pem`, /set ssl.truststore.type to PEM/],
  ["apache", `${PLAIN}, ssl.keystore.location: /a.pem, ssl.keystore.type: PEM`, /only an encrypted key/],
  ["apache", `${SASL}, sasl.enabled.mechanisms: SCRAM-SHA-256`, /add listener.name.sasl_ssl.scram-sha-256.sasl.jaas/],
  ["apache", "zookeeper.ssl.client.enable: true", /ClientCnxnSocketNetty/],
  ["apache", "zookeeper.ssl.truststore.location: /ca.crt", /set zookeeper.ssl.truststore.type/],
  ["odradek", PLAIN, /^(?!.*hunter2).*com.example.Login: Java classes can't be loaded/],
])("%s refuses %s", (engine, settings, expected) => {
  const found = problems(engine, `settings: {${settings}}`, undefined);
  expect(found).toEqual([expect.stringMatching(expected)]);
  expect(found[0]).toMatch(/^error /);
});

const OAUTH = `${SASL}, sasl.enabled.mechanisms: OAUTHBEARER`;
const SSL = "listeners: 'PLAINTEXT://:9092,SSL://:9093'";

test.each([
  [OAUTH, /needs sasl.oauthbearer.jwks.endpoint.url.* add listener.name.sasl_ssl.oauthbearer.sasl.server.callback/],
  [`${SSL}, ssl.client.auth: requested`, /set listener.name.ssl.ssl.truststore.location/],
  [`${SSL}, ssl.client.auth: required, listener.name.other.ssl.truststore.location: /ca.pem`, /has no trust store/],
  [`${OAUTH}, ${unsignedTokensLine("SASL_SSL").replace("=", ": ")}`, undefined],
  [`${OAUTH}, sasl.oauthbearer.jwks.endpoint.url: 'https://idp/keys'`, undefined],
  [`${SASL}, sasl.enabled.mechanisms: PLAIN, ssl.client.auth: required`, undefined],
  [`${SSL}, ssl.client.auth: required, ssl.truststore.location: /ca.pem`, undefined],
  [`${SSL}, ssl.client.auth: required, listener.name.ssl.ssl.client.auth: none`, undefined],
])("Odradek needs something to check tokens and certificates against: %s", (settings, expected) => {
  expect(problems("odradek", `settings: {${settings}}`, undefined)).toEqual(
    expected === undefined ? [] : [expect.stringMatching(expected)],
  );
});

test("Java's default trust store may name the clients' authorities", () => {
  const environment = "environment: {kafka: {KAFKA_OPTS: -Djavax.net.ssl.trustStore=/ca.jks}}";
  expect(problems("odradek", `settings: {${SSL}, ssl.client.auth: required}\n${environment}`, undefined)).toEqual([]);
});

test("Apache's member needs Netty for TLS", () => {
  const stores = "ssl.keyStore.location: /a.pem, ssl.trustStore.location: /ca.pem";
  expect(problems("apache", `zookeeperSettings: {secureClientPort: 2281, ${stores}}`, undefined)).toEqual([
    expect.stringMatching(/^error .*NettyServerCnxnFactory/),
  ]);
});

test.each([
  `${PLAIN}, listener.name.sasl_ssl.plain.sasl.server.callback.handler.class: com.example.Check`,
  `${PLAIN}, ssl.provider: Conscrypt, principal.builder.class: com.example.Names`,
  "authorizer.class.name: com.example.Rules",
])("only Apache serves %s", (settings) => {
  const text = `settings: {${settings}}\nenvironment: {kafka: {KAFKA_OPTS: -Djava.security.auth.login.config=/j}}`;
  expect(problems("apache", text, undefined).filter((one) => one.startsWith("error"))).toEqual([]);
  expect(() => problems("odradek", text, undefined)).toThrow(/Java classes/);
});

test("Kerberos, which is the default mechanism, needs a JAAS entry", () => {
  const text = `settings: {${SASL}, sasl.kerberos.service.name: kafka}`;
  expect(problems("odradek", text, undefined)).toEqual([expect.stringMatching(/^error .*Kerberos .* needs/)]);
  const withFile = `${text}\nenvironment: {kafka: {KAFKA_OPTS: -Djava.security.auth.login.config=/j}}`;
  expect(problems("odradek", withFile, undefined)).toEqual([]);
});

test("stored security settings count too", () => {
  expect(problems("apache", "", { ...NOTHING, hasAddressQuotas: true })).toEqual([
    expect.stringMatching(/^warning .* quotas of IP addresses/),
  ]);
  const brokers = new Map([["1", { "listener.name.sasl_ssl.ssl.provider": "Conscrypt" }]]);
  expect(problems("odradek", "security: true", { topics: [], brokers })).toEqual([
    expect.stringMatching(/^error dynamic config of broker 1: .* Odradek refuses this/),
  ]);
});

test("names what Kafka 3.6 added and Odradek lacks", () => {
  expect(problems("odradek", "settings: {transaction.partition.verification.enable: false}", NOTHING)).toEqual([
    expect.stringMatching(/^warning .* always verified/),
  ]);
  const sharedPort = `settings:
  listeners: PLAINTEXT://127.0.0.1:9092,V6://[::1]:9092
  listener.security.protocol.map: PLAINTEXT:PLAINTEXT,V6:PLAINTEXT`;
  expect(() => problems("odradek", sharedPort, NOTHING)).toThrow("more than one listener uses port 9092");
});
