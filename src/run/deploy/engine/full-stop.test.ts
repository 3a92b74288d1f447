// @tier release
import { describe, expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { KraftWorld } from "../../../../test/support/deploy/kraft-world.ts";
import { RELEASE, specOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { checkUpgrade, pointOfNoReturn } from "../kraft/preflight.ts";
import { planLines } from "../plan/describe.ts";
import { planDeploy } from "../plan/plan.ts";
import { preflight } from "../preflight/preflight.ts";
import { checkRestart } from "../preflight/restart.ts";

const THREE = "1=a 2=b 3=c";
const SETTINGS = "/opt/kafka/config/server.properties";

const odradek = (more = "", hosts = THREE) => ({ spec: specOf(hosts, more), release: RELEASE });
const apache = (version: string, protocol = version.slice(0, 3)) => ({
  spec: specOf(THREE, `engine: apache\ntarball: k.tgz\nsettings: { inter.broker.protocol.version: "${protocol}" }`),
  release: { engine: "apache", version, build: undefined, fingerprint: version } as const,
});
type Wish = ReturnType<typeof odradek>;

function findings(world: KraftWorld, { spec, release }: Wish, survey = world.survey(spec)): string[] {
  const offer = { release, architecture: undefined, unpackedBytes: 0 };
  const upgrade = checkUpgrade(spec, survey, release, false);
  return preflight({ spec, units: UNITS }, survey, { offer, findings: [] }, [], upgrade)
    .flatMap((check) => check.findings)
    .map(({ severity, code, message, fix }) => `${severity} ${code}: ${message} ${fix}`);
}

const plan = (world: KraftWorld, wish: Wish) => planDeploy({ ...wish, units: UNITS }, world.survey(wish.spec));

/** As with --allow-downtime. Returns what was done. */
function deploy(world: KraftWorld, wish: Wish, limit?: number): string[] {
  expect(findings(world, wish).filter((one) => /^problem (?!full-stop:)/.test(one))).toEqual([]);
  const before = world.done.length;
  world.run(wish.spec, plan(world, wish), limit);
  return world.done.slice(before);
}

function running(wish: Wish): KraftWorld {
  const world = new KraftWorld();
  deploy(world, wish);
  return world;
}

function editSettings(world: KraftWorld, edit: (text: string) => string): void {
  for (const { files } of world.servers.values()) files.set(SETTINGS, Buffer.from(edit(String(files.get(SETTINGS)))));
}

const each = (what: string) => ["a", "b", "c"].map((address) => `${address}: ${what}`);

describe.each(["2.8.2", "3.9.2"])("Apache Kafka %s at its own protocol", (version) => {
  const theirs = apache(version);

  test("is adopted with a full stop, also if its files name no protocol", () => {
    const world = running(theirs);
    editSettings(world, (text) => text.replace(/^inter.broker.protocol.*\n/m, ""));
    expect(findings(world, odradek())).toEqual([
      expect.stringMatching(`^problem full-stop: .* ${version.slice(0, 3)}, .* --allow-downtime to stop the brokers`),
    ]);
    expect(planLines(plan(world, odradek())).filter((line) => /^\d/.test(line))).toEqual([
      expect.stringMatching(/^1. Upload/),
      "2. Check the cluster's health",
      expect.stringMatching(/^3. Stop kafka on/),
      expect.stringMatching(/^4. Stop zookeeper on/),
      "5. Start",
      "6. Check the cluster's health",
    ]);
    expect(deploy(world, odradek())).toEqual([
      ...each("stop kafka"),
      ...each("stop zookeeper"),
      ...each("zookeeper,kafka"),
    ]);
    expect([findings(world, odradek()), plan(world, odradek())]).toEqual([[], []]);
  });

  test("gets its cluster back in one deploy, which is no point of no return", () => {
    const world = running(odradek());
    expect(findings(world, theirs)).toEqual([expect.stringMatching(/^problem full-stop: .* without an outage/)]);
    expect(pointOfNoReturn(theirs.spec, world.survey(theirs.spec))).toBeUndefined();
    expect(deploy(world, theirs)).toEqual([
      ...each("stop kafka"),
      "store-topic-ids",
      ...each("stop zookeeper"),
      ...each("zookeeper,kafka"),
    ]);
  });
});

test.each([
  ["an adoption", apache("3.9.2"), odradek()],
  ["a return", odradek(), apache("3.9.2")],
])("%s that is cut off anywhere can be continued or undone", (_, from, to) => {
  for (let limit = 1; limit <= 10; limit += shortOrFull(3, 1))
    for (const goal of [from, to]) {
      const world = running(from);
      deploy(world, to, limit);
      deploy(world, goal);
      expect([...world.servers.values()].map((one) => [one.release, one.running.size])).toEqual(
        each("").map(() => [goal.release, 2]),
      );
      expect(plan(world, goal)).toEqual([]);
    }
});

test("the servers that an earlier run has swapped go on serving, and restart refuses to start the others", () => {
  const [world, { spec }] = [running(apache("3.9.2")), odradek()];
  deploy(world, odradek(), 8);
  expect(checkRestart(spec, world.survey(spec), [3])).toMatchObject([{ code: "half-swapped" }]);
  expect(findings(world, odradek())).toEqual([]);
  expect(deploy(world, odradek())).toEqual(["c: zookeeper,kafka"]);
});

test("a cluster that is stopped needs no flag, but can't keep Odradek's topic ids", () => {
  const world = running(odradek());
  for (const server of world.servers.values()) server.running.clear();
  expect(findings(world, apache("3.9.2"))).toEqual([expect.stringMatching(/^warning new-topic-ids/)]);
});

describe.each([
  ["an adoption", apache("3.9.2"), odradek()],
  ["a return", odradek(), apache("3.9.2")],
])("%s names the topics that allow unclean elections", (_, from, to) => {
  const UNCLEAN = "unclean.leader.election.enable";
  test.each([
    [{}, ""],
    [{ topic: "true" }, "own"],
    [{ file: "true" }, "own, plain"],
    [{ file: "true", topic: "false" }, "plain"],
    [{ cluster: "true" }, "own, plain"],
    [{ file: "true", cluster: "false" }, ""],
  ])("with %j", ({ topic, file, cluster }, names) => {
    const world = running(from);
    if (file !== undefined) editSettings(world, (text) => `${text}${UNCLEAN}=${file}\n`);
    const configOf = (value) => (value === undefined ? {} : { [UNCLEAN]: value });
    const topics = [
      { name: "own", replicationFactor: 3, config: configOf(topic) },
      { name: "plain", replicationFactor: 3, config: {} },
    ];
    const stored = { topics, brokers: new Map([["<default>", configOf(cluster)]]) };
    const found = findings(world, to, { ...world.survey(to.spec), stored }).join("\n");
    expect(/problem unclean-election: .* true for (.*?)\. /.exec(found)?.[1] ?? "").toBe(names);
  });
});

test("a later release at protocol 2.7 is still swapped by a roll", () => {
  const world = running(apache("3.9.2", "2.7"));
  expect(findings(world, odradek())).toEqual([]);
  expect(plan(world, odradek()).map(({ kind }) => kind)).toEqual(["stage", "record", "roll", "check"]);
});

describe("preflight of an adoption", () => {
  test.each([
    ["remote.log.storage.system.enable=true", /^problem engine: .*server.properties:\d+: .*copy the tiered topics/],
    ["delegation.token.secret.key=hush", /^warning engine: (?!.*hush).*can't come along: delegation tokens/],
    ["create.topic.policy.class.name=a.B", /^warning engine: .*can't come along/],
    ["authorizer.class.name=kafka.security.authorizer.AclAuthorizer", /^warning engine: .*ACLs would no longer apply/],
    ...[
      "principal.builder.class",
      "listener.name.x.principal.builder.class",
      "listener.name.x.ssl.engine.factory.class",
      "listener.name.x.plain.sasl.server.callback.handler.class",
      "listener.name.x.oauthbearer.sasl.login.callback.handler.class",
      "client.quota.callback.class",
      "replica.selector.class",
      "security.providers",
      "metric.reporters",
      "kafka.metrics.reporters",
    ].map((key) => [`${key}=a.B`, RegExp(`^warning engine: .*${key}: this can't come along`)]),
    ["listener.name.x.ssl.client.auth=required", /^warning engine: .*no certificate/],
    ["zookeeper.metadata.migration.enable=true", /^problem no-way-back: .*is moving to KRaft.*revert the migration/],
    ["process.roles=broker", /^problem no-way-back: The cluster uses KRaft/],
  ])("names %s in the servers' files", (line, pattern) => {
    const world = running(apache("3.9.2"));
    editSettings(world, (text) => `${text}${line}\n`);
    expect(findings(world, odradek())).toContainEqual(expect.stringMatching(pattern));
  });

  test("passes over features that are turned off", () => {
    const world = running(apache("3.9.2"));
    editSettings(world, (text) => `${text}remote.log.storage.system.enable=false\nauthorizer.class.name=\n`);
    editSettings(world, (text) => `${text}metric.reporters=org.apache.kafka.common.metrics.JmxReporter\n`);
    expect(findings(world, odradek())).toEqual([expect.stringMatching(/^problem full-stop:/)]);
  });

  const JWKS = "sasl.oauthbearer.jwks.endpoint.url";
  test.each([
    ["listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class=a.B", "", 3],
    [`${JWKS}=https://a/keys`, "", 3],
    ["listener.name.sasl_plaintext.oauthbearer.sasl.server.callback.handler.class=a.B", `${JWKS}: https://a/keys`, 0],
    ["listener.name.sasl_plaintext.plain.sasl.server.callback.handler.class=a.B", "", 0],
  ])("stops if tokens would go unchecked: %s, and '%s' in the cluster file", (line, setting, count) => {
    const world = running(apache("3.9.2"));
    editSettings(world, (text) => `${text}${line}\n`);
    const wish = odradek(`settings:
  listeners: PLAINTEXT://:9092,SASL_PLAINTEXT://:9093
  sasl.enabled.mechanisms: OAUTHBEARER
  ${setting}`);
    expect(findings(world, wish).filter((one) => /^problem .*only accept unsigned tokens/.test(one))).toHaveLength(
      count,
    );
  });

  test("names the dynamic configs that Odradek does not know", () => {
    const [world, wish] = [running(apache("3.9.2")), odradek()];
    const known = { "leader.replication.throttled.rate": "1", "listener.name.x.max.connections": "9" };
    const stored = { topics: [], brokers: new Map([["<default>", { ...known, "log.local.retention.ms": "1" }]]) };
    expect(findings(world, wish, { ...world.survey(wish.spec), stored }).slice(0, -1)).toEqual([
      expect.stringMatching(/^warning engine: .*log.local.retention.ms.*--delete-config/),
    ]);
  });

  test.each([
    ["snapshot.1a.gz", 3],
    ["snapshot.1a.snappy", 3],
    ["snapshot.1a", 0],
  ])("judges the member's %s", (newestSnapshot, count) => {
    const [world, wish] = [running(apache("3.9.2")), odradek()];
    const survey = world.survey(wish.spec);
    const servers = survey.servers.map((one) => ({ ...one, facts: { ...one.facts!, newestSnapshot } }));
    const found = findings(world, wish, { ...survey, servers });
    expect(found.filter((one) => /^problem .* is compressed/.test(one))).toHaveLength(count);
  });

  test.each(["1=a 2=b 3=d", "1=a 2=b", `${THREE} 4=d 5=e`])("refuses the hosts %s", (hosts) => {
    const members = hosts.includes("5")
      ? { ...specOf(hosts), nodes: specOf(hosts).nodes.map(asMember) }
      : specOf(hosts);
    expect(findings(running(apache("3.9.2")), { spec: members, release: RELEASE })).toContainEqual(
      expect.stringMatching(/^problem full-stop-and-change: .*the hosts/),
    );
  });

  test("needs every node", () => {
    const [world, wish] = [running(apache("3.9.2")), odradek()];
    const survey = world.survey(wish.spec);
    const skipped = { ...survey.servers[2]!, facts: undefined, failure: { kind: "skipped", detail: "" } as const };
    expect(findings(world, wish, { ...survey, servers: survey.servers.with(2, skipped) })).toContainEqual(
      expect.stringMatching(/^problem skip-stages: .*Bring node 3 back/),
    );
  });
});

const asMember = <Node>(node: Node) => ({ ...node, isMember: true });
