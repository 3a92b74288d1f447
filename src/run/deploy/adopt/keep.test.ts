// @tier release
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { APACHE, brokerText, JAAS_OPTION, launchWith, MEMBER_TEXT } from "../../../../test/support/deploy/by-hand.ts";
import { RELEASE, serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { decodeProperties } from "../../../lib/java/properties.ts";
import { nodeFiles } from "../node-files/files.ts";
import { memberSettings } from "../node-files/settings.ts";
import { planLines } from "../plan/describe.ts";
import { planDeploy } from "../plan/plan.ts";
import { risksOf } from "../plan/risks.ts";
import { updatesOf } from "../plan/steps.ts";
import { launchOf } from "../survey/launch.ts";
import { withKeptSettings } from "./keep.ts";
import { withNamedFiles } from "./named-files.ts";
import { valuesOf } from "./original.ts";

const BROKER = "/opt/kafka/config/server.properties";
const MEMBER = "/opt/kafka/config/zookeeper.properties";
const UNIT = "/etc/systemd/system/kafka.service";
const fileWith = (more = "", hosts = "0=a 1=b 2=c") => specOf(hosts, `zookeeperIdOffset: 1\n${more}`);
const BARE = fileWith();

/** The servers' facts, by address. */
function byHand(more = (_id: number) => "", launch = launchWith({ KAFKA_OPTS: JAAS_OPTION })) {
  const factsOf = (id) => {
    const texts = { [BROKER]: brokerText(id, more(id)), [MEMBER]: MEMBER_TEXT, [UNIT]: "[Service]" };
    const files = new Map(Object.entries(texts).map(([path, text]) => [path, Buffer.from(text)]));
    return { files, release: APACHE, launches: { kafka: launch } };
  };
  return { a: factsOf(0), b: factsOf(1), c: factsOf(2) };
}

/** Plans a deploy, and returns the servers as it leaves them. */
function deploy(file, facts, dead = []) {
  const survey = surveyOf(file, { running: BARE, facts, dead });
  const { spec, findings } = withKeptSettings(file, survey);
  const steps = findings.length > 0 ? [] : planDeploy({ spec, units: UNITS, release: RELEASE }, survey);
  const servers = { ...facts };
  for (const { place, files } of updatesOf(steps)) {
    const written = files.map(({ file: { path, content } }) => [path, Buffer.from(content)]);
    servers[place.address] = { files: new Map([...(servers[place.address]?.files ?? []), ...written]) };
  }
  return { spec, survey, findings, servers, steps, updates: updatesOf(steps), risks: risksOf(steps, survey) };
}

const valuesOn = ({ files }, path = BROKER) => Object.fromEntries(valuesOf(decodeProperties(files.get(path), path)));
const adopted = (...args) => deploy(BARE, byHand(...args)).servers;

test("keeps each server's settings, the defaults that it relied on, and its unit's variables", () => {
  const { servers, risks } = deploy(
    BARE,
    byHand((id) => `num.partitions=${id + 1}\nvendor.key=\\u00e9\\n\\\\`),
  );
  expect(valuesOn(servers.b)).toMatchObject({
    listeners: "SASL_PLAINTEXT://b:9092",
    "log.retention.ms": "-1",
    "num.partitions": "2",
    "vendor.key": "é\n\\",
    "default.replication.factor": "1",
    "min.insync.replicas": "1",
    "zookeeper.session.timeout.ms": "18000",
  });
  expect(valuesOn(servers.b, MEMBER)).toMatchObject({
    tickTime: "3000",
    syncLimit: "5",
    "autopurge.purgeInterval": "0",
    "server.1": "a:2888:3888",
  });
  expect(String(servers.b.files.get(UNIT))).toContain(JAAS_OPTION);
  expect(risks).toEqual([]);
  expect(deploy(BARE, servers).updates).toEqual([]);
});

test("does not limit the new topics of Odradek's brokers to one replica", () => {
  const facts = Object.entries(byHand()).map(([address, server]) => [address, { ...server, release: RELEASE }]);
  const { servers, risks } = deploy(BARE, Object.fromEntries(facts));
  expect(valuesOn(servers.b)).toMatchObject({ "default.replication.factor": "3" });
  expect(valuesOn(servers.b)["min.insync.replicas"]).toBeUndefined();
  expect(risks).toEqual([]);
});

test("says once in the plan what is equal on several nodes, and then what is each node's own", () => {
  const servers = byHand((id) => `num.partitions=${id === 2 ? 9 : 8}\nlog.roll.hours=${id + 2}`);
  const lines = planLines(deploy(fileWith("settings: { num.partitions: 3, log.roll.hours: 1 }"), servers).steps);
  const text = lines.map((line) => line.replace(/^ {5}/, "")).join("\n");
  expect(text).toMatch(/^each of these nodes\n {2}replace Apache Kafka /m);
  expect(text.match(/ExecStart=.*kafka-server-start/g)).toHaveLength(1);
  expect(text).toContain(`
nodes 0, 1
  change ${BROKER}
    ~ num.partitions: 8 -> 3
node 0 (a)
  change ${BROKER}
    ~ log.roll.hours: 2 -> 1
  start zookeeper and kafka
node 1 (b)`);
  expect(text).toMatch(
    /^node 2 \(c\)\n.*\n(?: {4}~ (?:num.partitions: 9 -> 3|log.roll.hours: 4 -> 1)\n){2} {2}start /m,
  );
});

test("keeps what release 0.7.0 stored when it adopted the servers", () => {
  const stored = JSON.parse(
    readFileSync(new URL("../../../../test/fixtures/adopted-3b4b217.json", import.meta.url), "utf8"),
  );
  const factsOf = (texts) => ({
    files: new Map(Object.entries(texts).map(([path, text]) => [path, Buffer.from(text)])),
  });
  const facts = { a: factsOf(stored.a), b: factsOf(stored.b), c: factsOf(stored.c) };
  const { servers, risks } = deploy(
    fileWith("settings: { log.roll.hours: 1 }\nzookeeperSettings: { initLimit: 7 }"),
    facts,
  );
  expect(valuesOn(servers.b)).toMatchObject({
    "log.roll.hours": "1",
    "log.retention.ms": "-1",
    "num.partitions": "2",
    "vendor.key": "é\n\\",
  });
  expect(valuesOn(servers.b, MEMBER)).toMatchObject({ initLimit: "7", tickTime: "3000" });
  expect(String(servers.b.files.get(UNIT))).toContain(`${JAAS_OPTION}"\nEnvironmentFile=-/etc/default/kafka\n`);
  expect(risks).toEqual([]);
  // The stored original is written again as it was.
  const storedPart = (text) => String(text).slice(String(text).lastIndexOf("\n\n"));
  expect(storedPart(servers.b.files.get(BROKER))).toBe(storedPart(stored.b[BROKER]));
});

test("ends with the same files after a run that wrote only some", () => {
  const [before, after] = [byHand(), adopted()];
  const halfDone = { files: new Map([...after.b.files, [UNIT, before.b.files.get(UNIT)]]) };
  expect(deploy(BARE, { a: after.a, b: halfDone, c: before.c }).servers).toEqual(after);
});

test("lets a synonym in the cluster file override a kept setting, for as long as it is there", () => {
  const { servers, risks } = deploy(fileWith("settings: {log.retention.hours: 1}"), byHand());
  expect(valuesOn(servers.a)["log.retention.ms"]).toBeUndefined();
  expect(risks).toMatchObject([{ from: "log.retention.ms=-1", to: "log.retention.hours=1", nodes: [0, 1, 2] }]);
  expect(deploy(BARE, servers).servers).toEqual(adopted());
});

test("forgets a password that the cluster file replaces", () => {
  const { servers } = deploy(fileWith("settings: {password.encoder.secret: other}"), adopted());
  expect(String(servers.a.files.get(BROKER))).not.toContain("hunter2");
});

test("refuses a setting that Odradek can't serve, until it is unset", () => {
  const facts = byHand(() => "authorizer.class.name=com.example.Authorizer");
  expect(deploy(BARE, facts).findings).toMatchObject([{ code: "kept-setting", fix: expect.stringContaining("unset") }]);
  expect(deploy(fileWith("unset: authorizer.class.name"), facts)).toMatchObject({
    findings: [],
    risks: [{ kind: "access", from: "com.example.Authorizer", to: null }],
  });
});

describe("a member's client address", () => {
  function withMemberLine(line) {
    const facts = byHand();
    facts.a.files.set(MEMBER, Buffer.from(MEMBER_TEXT + line));
    return facts;
  }

  test("is kept from its server line, and the plan says when it is dropped", () => {
    const facts = withMemberLine("server.1=a:2888:3888;a:2181");
    const { servers, risks } = deploy(BARE, facts);
    expect([valuesOn(servers.a, MEMBER).clientPortAddress, risks]).toEqual(["a", []]);
    expect(deploy(fileWith("unset: clientPortAddress"), facts).risks).toMatchObject([
      { kind: "access", subject: "clientPortAddress", from: "a", to: null, nodes: [0] },
    ]);
  });

  test("stays on all addresses, and only the ports that deploy opens are limited", () => {
    const { servers, risks } = deploy(fileWith("ports: {metrics: 9404, zookeeperMetrics: 7000}"), byHand());
    const member = valuesOn(servers.a, MEMBER);
    expect(risks).toEqual([]);
    expect([member.clientPortAddress, member["admin.serverAddress"]]).toEqual([undefined, undefined]);
    expect([member["metricsProvider.httpHost"], valuesOn(servers.a)["odradek.metrics.host"]]).toEqual(["a", "a"]);
  });

  test("goes over to the secure port", () => {
    const secureAddress = (facts) => {
      const file = fileWith("security: true");
      const { spec } = withKeptSettings(file, surveyOf(file, { running: BARE, facts }));
      return memberSettings(spec, spec.nodes[0], spec.nodes).get("secureClientPortAddress")?.value;
    };
    expect([secureAddress(withMemberLine("clientPortAddress=a")), secureAddress(byHand())]).toEqual(["a", undefined]);
  });

  test.each(["clientPortAddress=127.0.0.1", "server.1=a:2888:3888;localhost:2181"])("is refused with %s", (line) => {
    const facts = withMemberLine(line);
    expect(deploy(BARE, facts).findings).toMatchObject([
      { severity: "problem", message: expect.stringContaining("connects the brokers to a") },
    ]);
    expect(deploy(fileWith('zookeeperSettings: {clientPortAddress: "{address}"}'), facts).findings).toEqual([]);
  });

  test("is named if it is another one, and the member does not respond at the host's", () => {
    const { survey, findings } = deploy(BARE, withMemberLine("clientPortAddress=10.0.0.1"));
    expect(findings).toEqual([]);
    const silent = { ...survey, cluster: { ...survey.cluster, members: new Map() } };
    expect(withKeptSettings(BARE, silent).findings).toMatchObject([{ severity: "warning" }]);
  });
});

test("leaves the spec of a cluster that deploy has set up as it is", () => {
  const running = fileWith("settings: {log.retention.hours: 999}");
  expect(withKeptSettings(BARE, surveyOf(BARE, { running })).spec).toBe(BARE);
});

test("plans no change where an earlier release has left a hand-written file and a drop-in", () => {
  const files = new Map(serverFacts(BARE, "a", BARE.nodes[0]).files);
  for (const path of [BROKER, MEMBER]) files.set(path, Buffer.from(String(files.get(path)).replace(/.*/, "")));
  expect(deploy(BARE, { a: { files, launches: { kafka: launchWith({ ODRADEK_MEMORY: "1g" }) } } }).updates).toEqual([]);
});

test.each(["security: true", "engine: apache\ntarball: k.tgz\nkraft: true"])(
  "goes on keeping settings with %j",
  (more) => {
    const facts = adopted(() => "listeners=PLAINTEXT://:9092\nsecurity.inter.broker.protocol=PLAINTEXT");
    const file = fileWith(more);
    const { spec, findings } = withKeptSettings(file, surveyOf(file, { running: BARE, facts }));
    expect(findings).toEqual([]);
    expect(nodeFiles(spec, spec.nodes[0], UNITS).find(({ path }) => path === BROKER).content).toMatch(
      /^log.retention.ms=-1$/m,
    );
  },
);

test("names an added JAAS file only if the broker runs, since its start script may have the option", () => {
  const file = fileWith(`environment.kafka.KAFKA_OPTS: ${JAAS_OPTION}`);
  const facts = byHand(undefined, launchWith({}));
  const { units } = serverFacts(BARE, "b", BARE.nodes[1]);
  const stopped = { ...facts.b, units: { ...units, kafka: { ...units.kafka, state: "failed" } } };
  expect(deploy(file, { ...facts, b: stopped }).risks).toMatchObject([{ to: "/etc/jaas.conf", nodes: [0, 2] }]);
});

describe("a new server", () => {
  const [ADDED, REPLACED] = [fileWith("", "0=a 1=b 2=c 3=d"), fileWith("", "0=a 1=b 2=d")];

  test("gets what most servers have, with its own address", () => {
    const { servers } = deploy(
      ADDED,
      adopted((id) => (id === 0 ? "num.partitions=9" : "")),
    );
    expect(valuesOn(servers.d)).toEqual({
      ...valuesOn(servers.b),
      "broker.id": "3",
      listeners: "SASL_PLAINTEXT://d:9092",
    });
    expect(String(servers.d.files.get(UNIT))).toContain(JAAS_OPTION);
  });

  test("takes after the one that it replaces, and is refused if that is dead and the others differ", () => {
    const facts = adopted((id) => `num.partitions=${id + 1}`);
    const { servers } = deploy(REPLACED, facts);
    expect(valuesOn(servers.d)["num.partitions"]).toBe("3");
    expect(valuesOn(servers.d, MEMBER)).toMatchObject({ tickTime: "3000", "server.3": "d:2888:3888" });
    expect(deploy(REPLACED, facts, ["c"]).findings).toMatchObject([
      { message: expect.stringContaining("num.partitions") },
    ]);
  });

  test("gets a copy of the JAAS file, but of no key store", async () => {
    const { spec, survey } = deploy(
      ADDED,
      adopted(() => "ssl.keystore.location=/etc/own.jks"),
    );
    const named = await withNamedFiles(spec, survey, async ({ place }) =>
      place.id === 3 ? "missing" : Buffer.from("users"),
    );
    const copies = named.spec.nodes.map((node) =>
      nodeFiles(named.spec, node, UNITS).filter(({ role }) => role === "secret"),
    );
    expect(copies).toMatchObject([[], [], [], [{ path: "/etc/jaas.conf", content: "users", mode: 0o640 }]]);
    expect(named.findings).toMatchObject([{ message: expect.stringContaining("/etc/own.jks, which does not exist") }]);
  });
});

test.each([
  [
    "would start without it",
    launchWith({}, { environment: { KAFKA_OPTS: JAAS_OPTION }, scriptOptions: [JAAS_OPTION] }),
  ],
  ["among the programs", launchWith({ KAFKA_OPTS: JAAS_OPTION.replace("/etc", "/opt/kafka/bin") })],
  ["hide the home directories", launchWith({ KAFKA_OPTS: JAAS_OPTION.replace("/etc", "/home/me") })],
  ["kafka can't read", launchWith({ KAFKA_OPTS: JAAS_OPTION })],
])("refuses to lose the JAAS file: %s", async (message, launch) => {
  const { spec, survey } = deploy(BARE, byHand(undefined, launch));
  const { findings } = await withNamedFiles(spec, survey, async () => "denied");
  expect(findings[0]).toMatchObject({ severity: "problem", message: expect.stringContaining(message) });
});

test("names the monitoring that ends with the JVM, also if a start script adds it", async () => {
  const shown = "LoadState=loaded\nEnvironment=JMX_PORT=9999";
  const options = "-javaagent:/opt/exporter.jar=7071:/rules.yml\n-Dcom.sun.management.jmxremote.port=9999";
  const { monitoring } = await launchOf({ shown, unit: "", dropIns: "", options }, async () => undefined);
  const { spec, survey } = deploy(BARE, byHand(undefined, launchWith({}, { monitoring })));
  const findingsFor = async (engine) =>
    (await withNamedFiles({ ...spec, engine }, survey, async () => "missing")).findings;
  expect((await findingsFor("odradek")).slice(0, 2)).toMatchObject([
    {
      severity: "warning",
      message: expect.stringContaining("-javaagent:/opt/exporter.jar ends"),
      fix: expect.stringContaining("ports.metrics to 7071"),
    },
    { severity: "warning", message: expect.stringContaining("JMX_PORT ends") },
  ]);
  expect(await findingsFor("apache")).toEqual([]);
});

test("refuses keytabs that the service would not reach, but not those of other programs", async () => {
  const launch = launchWith({ KAFKA_OPTS: JAAS_OPTION });
  const { spec, survey } = deploy(BARE, byHand(undefined, launch));
  const section = (name, path) =>
    `${name} { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true keyTab="${path}"; };`;
  const jaas =
    section("KafkaServer", "/home/k.keytab") + section("Client", "/etc/z.keytab") + section("KafkaClient", "/c");
  const { findings } = await withNamedFiles(spec, survey, async (_, path) =>
    path === "/etc/jaas.conf" ? Buffer.from(jaas) : "denied",
  );
  const messages = findings.map(({ message }) => message).join("\n");
  expect(messages).toMatch(/k.keytab, but deploy's units hide.*\n.*z.keytab, which \w+ can't read/);
  expect(messages).not.toContain("needs /c,");
});

test("names an environment file in the unit, which all may read, and does not copy its variables", () => {
  const fileVariables = { TOKEN: "hunter2", KAFKA_OPTS: JAAS_OPTION };
  const launch = launchWith(
    {},
    { environmentFiles: ["-/etc/default/kafka"], fileVariables, environment: fileVariables },
  );
  const { servers, risks } = deploy(BARE, byHand(undefined, launch));
  expect(String(servers.a.files.get(UNIT))).toContain("EnvironmentFile=-/etc/default/kafka\n");
  expect(String(servers.a.files.get(UNIT))).not.toContain("hunter2");
  expect(risks).toEqual([]);
});

test("keeps the protocol that an older Kafka speaks by default, which preflight does not mix with Odradek's", () => {
  const release = { ...APACHE, version: "2.6.3" };
  const facts = Object.fromEntries(Object.entries(byHand()).map(([host, one]) => [host, { ...one, release }]));
  const { spec } = withKeptSettings(BARE, surveyOf(BARE, { running: BARE, facts }));
  expect(spec.nodes[0].settings.get("inter.broker.protocol.version")?.value).toBe("2.6");
});

test("a CLASSPATH loses the former installation's jars, and keeps the operator's", () => {
  const ofScript = "/opt/zk/bin/../lib/zookeeper-3.4.14.jar:/opt/zk/bin/../lib/netty.jar:/opt/zk/bin/../conf:";
  const classPathOn = ({ files }) => /"CLASSPATH=(.*)"/.exec(files.get(UNIT))?.[1];
  const kept = (CLASSPATH) => classPathOn(adopted(undefined, launchWith({ KAFKA_OPTS: JAAS_OPTION, CLASSPATH })).b);
  expect(kept(ofScript)).toBeUndefined();
  expect(kept(`${ofScript}/usr/share/java/zookeeper.jar:/opt/zookeeper/lib/*:/srv/login.jar`)).toBe("/srv/login.jar");
  const plugIns = "/opt/ranger/bin/../lib/*:/opt/zookeeper-auth-plugin/*";
  expect(kept(`/opt/kafka_2.13-2.7.1/libs/*:${plugIns}`)).toBe(plugIns);
  const written = fileWith(`environment: { kafka: { CLASSPATH: "${ofScript}/srv/zookeeper-3.5.10.jar" } }`);
  expect(classPathOn(deploy(written, byHand()).servers.b)).toBe("/srv/zookeeper-3.5.10.jar");
});
