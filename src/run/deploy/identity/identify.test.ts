// @tier gate
import { describe, expect, test } from "vitest";
import { RELEASE, serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { planLines } from "../plan/describe.ts";
import { planDestroy } from "../plan/destroy.ts";
import { planDeploy } from "../plan/plan.ts";
import { checkAvailability } from "../preflight/availability.ts";
import { preflight } from "../preflight/preflight.ts";
import { checkRestart } from "../preflight/restart.ts";
import { misleadingNames } from "../survey/clones.ts";
import { ownAddressesIn } from "../survey/names.ts";
import { identify } from "./identify.ts";

const THREE = specOf("1=a 2=b 3=c");
const TARBALL = { offer: { release: RELEASE, architecture: "x64", unpackedBytes: 1 }, findings: [] };
const NO_UNITS = { units: serverFacts(THREE, "").units };

/** The disk of a node of `THREE`, in the machine at this address. */
const diskOf = (id, address) => ({ ...serverFacts(THREE, address, THREE.nodes[id - 1]), ownAddresses: [address] });
const withLogDir = ({ directories: [first, ...others] }, changes) => ({
  directories: [{ ...first, ...changes }, ...others],
});
const resolving = (name, address) => ({ addressesByName: new Map([[name, [address]]]) });

function look(hosts, situation = {}, more = "") {
  const spec = specOf(hosts, more);
  const survey = surveyOf(spec, { running: THREE, ...situation });
  const checks = preflight({ spec, units: UNITS }, survey, TARBALL).filter(({ name }) => name !== "settings");
  const findings = checks.flatMap((check) => check.findings);
  return {
    spec,
    survey,
    findings,
    codes: findings.map(({ severity, code }) => (severity === "problem" ? code : `(${code})`)),
    kinds: survey.servers.map((visit) => identify(survey, visit).kind),
    plan: () => planDeploy({ spec, units: UNITS, release: RELEASE }, survey),
  };
}

test.each([
  ["member", "3=c", {}],
  ["renamed", "3=d", { facts: { d: { ...diskOf(3, "c"), ...resolving("d", "c") } } }],
  ["moved", "3=d", { dead: ["c"], facts: { d: diskOf(3, "d") } }],
  ["clone", "3=d", { facts: { d: diskOf(3, "d") } }],
  ["clone", "3=c 4=d", { facts: { d: diskOf(1, "d") } }],
  ["retired", "3=c", { facts: { c: NO_UNITS } }],
  ["retired", "3=c", { facts: { a: { roster: THREE.nodes.slice(0, 2), rosterWrittenMs: 2 } } }],
  ["emptied", "3=c", { facts: { c: { directories: [] } } }],
  ["foreign", "3=c", { facts: { c: withLogDir(diskOf(3, "c"), { owner: { brokerId: 3, clusterId: "two" } }) } }],
  ["new", "3=d", {}],
  ["unreadable", "3=c", { dead: ["c"] }],
])("a server is identified as %s (%s)", (kind, hosts, situation) => {
  const { kinds } = look(`1=a 2=b ${hosts}`, situation);
  expect([kinds[1], kinds.at(-1)]).toEqual(["member", kind]);
});

test("a node that joined while another was skipped is not taken for retired", () => {
  const facts = { a: { roster: THREE.nodes.slice(0, 2), rosterWrittenMs: 1 }, c: { rosterWrittenMs: 2 } };
  expect(look("1=a 2=b 3=c", { facts }).kinds).toEqual(["member", "member", "member"]);
});

describe("a retired server", () => {
  const facts = { c: { ...diskOf(3, "c"), ...NO_UNITS } };
  const situation = { running: specOf("1=a 2=b 3=d"), facts };

  test("is wiped alone, and the nodes that it remembers are reported", () => {
    const { spec, survey } = look("3=c", situation);
    expect(planDestroy(spec, survey)).toMatchObject({
      removals: [{ place: { address: "c" } }],
      spared: [{ address: "a" }, { address: "b" }],
      goesOn: true,
      findings: [],
    });
  });

  test("does not take over its former cluster", () => {
    expect(look("3=c", situation).codes).toEqual(["retired-server"]);
  });

  test("shows that a file is outdated, even without earlier rosters", () => {
    const { findings } = look("1=a 2=b 3=c", situation);
    expect(findings.map(({ message }) => message)).toEqual([
      "cluster.yaml reverses a later deploy: it brings back node 3 (c), and removes node 3 (d).",
    ]);
  });

  test("does not stand in for its lost successor's only copies", () => {
    expect(look("1=a 2=b 3=c", { ...situation, dead: ["d"], replicas: [3] }).codes).toContain("only-replica");
  });
});

describe("servers that have all moved", () => {
  const facts = { d: diskOf(1, "d"), e: diskOf(2, "e"), f: diskOf(3, "f") };

  test("need consent, and start their brokers only after the former sessions have expired", () => {
    const { codes, plan } = look("1=d 2=e 3=f", { facts });
    expect(codes).toEqual(["cluster-moved"]);
    expect(plan().map(({ kind, service, updates }) => [kind, service ?? updates?.[0].start].join(" ").trim())).toEqual([
      "record",
      "stop kafka",
      "stop zookeeper",
      "start zookeeper",
      "expire-brokers",
      "start kafka",
      "check",
    ]);
  });

  test("are refused if the file still names one of the originals", () => {
    expect(look("1=d 2=e 3=c", { facts }).codes).toContain("clone-replaces-original");
    expect(look("1=d 2=b 3=c", { facts }).codes).toEqual(["(clone-replaces-original)"]);
  });

  test("still count as moved while only a broker's file names the former members", () => {
    const running = specOf("1=d 2=e 3=f");
    const setup = { ...serverFacts(running, "d", running.nodes[0]).setup, connectHosts: ["a", "b", "c"] };
    const d = { setup, earlierRosters: [{ replacedAt: "", roster: THREE.nodes }] };
    expect(look("1=d 2=e 3=f", { running, facts: { d } }).kinds).toEqual(["moved", "member", "member"]);
  });

  test("are not restarted with their former files", () => {
    const { spec, survey } = look("1=d 2=e 3=f", { facts });
    expect(checkRestart(spec, survey, [1])[0]).toMatchObject({ severity: "problem", code: "server-moved" });
  });

  test("leave the originals alone after their settings were edited by hand", () => {
    const stale = { roster: THREE.nodes };
    const { survey, plan } = look("1=d 2=e 3=f", {
      running: specOf("1=d 2=e 3=f"),
      facts: { d: stale, e: stale, f: stale },
    });
    expect(survey.departed).toEqual([]);
    expect(plan()).toMatchObject([{ kind: "record" }]);
  });
});

test("clones with the same addresses in another network do not log in to an original", () => {
  const { spec } = look("1=a 2=b");
  const clones = { ...spec, nodes: spec.nodes.map((node) => ({ ...node, sshHost: `drill-${node.id}` })) };
  expect(surveyOf(clones, { running: THREE }).departed).toMatchObject([
    { facts: undefined, failure: { kind: "unconfirmed" } },
  ]);
});

test("a name that leads past a clone is found, and one behind NAT is not doubted", () => {
  const facts = {
    a: resolving("b", "192.0.2.2"),
    b: { ...resolving("b", "192.0.2.12"), ownAddresses: ["192.0.2.12"] },
  };
  const running = specOf("1=a 2=b");
  const clones = { ...running, nodes: running.nodes.map((node) => ({ ...node, sshHost: `drill-${node.id}` })) };
  expect(misleadingNames(surveyOf(clones, { running, facts }).servers)).toEqual([
    "On drill-1, node 2 (b) leads to 192.0.2.2, which the server at drill-2 does not have.",
  ]);
  expect(misleadingNames(surveyOf(running, { running, facts }).servers)).toEqual([]);
});

test("a running server that changes to its second address is not awaited there before its restart", () => {
  const d = { ...diskOf(3, "c"), ownAddresses: ["c", "d"] };
  const { kinds, plan } = look("1=a 2=b 3=d", { facts: { d } });
  expect(kinds).toEqual(["member", "member", "moved"]);
  expect(plan().slice(1, 3)).toMatchObject([{ kind: "stop", service: "kafka" }, { gate: { excused: [3] } }]);
});

test("destroy refuses a host whose ssh still leads to the original", () => {
  const spec = specOf("1=d");
  const copied = { ...spec, nodes: [{ ...spec.nodes[0], sshHost: "a" }] };
  const survey = surveyOf(copied, { running: THREE, facts: { d: diskOf(1, "a") } });
  expect(planDestroy(copied, survey).findings).toMatchObject([{ code: "other-server" }]);
});

test("a clone with a new id is told only to run fresh", () => {
  const { findings } = look("1=a 2=b 3=c 4=d", { facts: { d: diskOf(1, "d") } });
  expect(findings).toMatchObject([
    { commands: ["systemctl stop kafka zookeeper", "/opt/kafka/bin/odradek fresh /opt/kafka --yes"] },
  ]);
});

test("partitions without meta.properties count as data", () => {
  const cleaned = withLogDir(diskOf(3, "c"), { entries: ["orders-0"], owner: undefined, hasSegments: true });
  expect(look("1=a 2=b 3=c", { facts: { c: cleaned }, replicas: [3] }).codes).toEqual(["(meta-properties-missing)"]);
});

test.each([
  [["name-on-loopback"], "1=a 2=b 3=c", "127.0.1.1", ""],
  [["(name-on-loopback)"], "1=a", "127.0.1.1", ""],
  [["address-not-local"], "1=a 2=b 3=c", "192.0.2.9", ""],
  [[], "1=a 2=b 3=c", "192.0.2.1", ""],
  [
    [],
    "1=a 2=b 3=c",
    "127.0.1.1",
    'settings: { listeners: "PLAINTEXT://:9092", advertised.listeners: "PLAINTEXT://{address}:9092" }\n' +
      "zookeeperSettings: { quorumListenOnAllIPs: true }",
  ],
])("a server's own name is reported with %j (%s, %s)", (expected, hosts, address, more) => {
  const facts = { a: { ...resolving("a", address), ownAddresses: ["192.0.2.1"] } };
  expect(look(hosts, { running: undefined, facts }, more).codes).toEqual(expected);
});

test("a server is not stopped for a new name that does not resolve on it", () => {
  const running = specOf("1=a");
  const facts = { d: { ...serverFacts(running, "a", running.nodes[0]), ownAddresses: ["a"] } };
  expect(look("1=d", { running, facts }).codes).toContain("address-not-local");
});

test("a plan says that it restarts nodes that run without a quorum, and warns of the outage", () => {
  const listening = { listeningPorts: [9092] };
  const { spec, survey } = look("1=a 2=b 3=c", { facts: { a: listening } }, "settings: { log.retention.hours: 1 }");
  const silent = { ...survey, cluster: { members: new Map(), brokers: new Map() } };
  const steps = planDeploy({ spec, units: UNITS, release: RELEASE }, silent);
  expect(planLines(steps).join("\n")).toMatch(/^1. Restart these nodes at once.*restart kafka/s);
  expect(checkAvailability(spec, silent, steps)).toMatchObject([{ code: "outage" }]);
});

test("a server's own addresses are read from the kernel's tables", () => {
  const routes = "     |-- 127.0.0.1\n        /32 host LOCAL\n--\n     |-- 192.0.2.1\n        /32 host LOCAL";
  const interfaces = "20010db8000000000000000000000001 02 40 00 80     eth0";
  expect(ownAddressesIn(routes, interfaces)).toEqual(["127.0.0.1", "192.0.2.1", "2001:db8::1"]);
});
