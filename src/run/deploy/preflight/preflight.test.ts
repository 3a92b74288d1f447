import { expect, test } from "vitest";
import {
  RELEASE,
  serverFacts,
  specOf,
  surveyOf,
  UNITS,
  type Situation,
} from "../../../../test/support/deploy/surveys.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { planDestroy } from "../plan/destroy.ts";
import { planDeploy } from "../plan/plan.ts";
import type { ServerFacts } from "../survey/facts.ts";
import { checkAvailability } from "./availability.ts";
import { checkMissedDeletions } from "./missed-deletions.ts";
import { preflight } from "./preflight.ts";
import type { Offer } from "./release.ts";

const THREE = specOf("1=a 2=b 3=c");
const OFFER = { release: RELEASE, architecture: "x64", unpackedBytes: 1 } as const;
const BARE = serverFacts(THREE, "b");
const RUNNING = serverFacts(THREE, "b", THREE.nodes[1]);

function findings(spec: ClusterSpec, situation: Situation, offer: Offer = OFFER) {
  const checks = preflight({ spec, units: UNITS }, surveyOf(spec, situation), { offer, findings: [] });
  return checks.flatMap((check) => check.findings);
}

const codes = (spec: ClusterSpec, situation: Situation) =>
  findings(spec, situation).map(({ severity, code }) => (severity === "problem" ? code : `(${code})`));
const withLogDir = (facts: ServerFacts, changes: object) => ({
  directories: facts.directories.map((one, index) => (index === 0 ? { ...one, ...changes } : one)),
});
const peer = (error: string) => ({ peers: [{ address: { host: "c", port: 2888 }, error }] });

test("bare servers and a healthy cluster pass", () => {
  expect(codes(THREE, { facts: { b: peer("ECONNREFUSED") } })).toEqual([]);
  expect(codes(THREE, { running: THREE })).toEqual([]);
});

test.each<[string, Partial<ServerFacts>]>([
  ["architecture", { machine: "aarch64" }],
  ["architecture", { hasGlibc: false }],
  ["port-in-use", { listeningPorts: [2181] }],
  ["port-unreachable", peer("ETIMEDOUT")],
  ["same-server", { bootId: "a" }],
  ["(clock-skew)", { clockOffsetMs: { min: 5000, max: 5100 } }],
  ["clock-skew", { clockOffsetMs: { min: -90_000, max: -80_000 } }],
  ["disk-space", withLogDir(BARE, { space: { device: 2, freeBytes: 1, totalBytes: 2 ** 30 } })],
  ["disk-not-mounted", withLogDir(BARE, { missingMount: "/opt" })],
  ["temporary-directory", withLogDir(BARE, { isTemporary: true })],
  ["foreign-directory", withLogDir(BARE, { entries: ["mysql"] })],
  ["id-mismatch", withLogDir(BARE, { owner: { brokerId: 7, clusterId: "one" } })],
  ["foreign-unit", { units: { ...BARE.units, kafka: { ...RUNNING.units.kafka, command: "start /etc/kafka.conf" } } }],
])("a new server is reported with %s", (code, facts) => {
  const found = findings(THREE, { facts: { b: facts } });
  expect(codes(THREE, { facts: { b: facts } })).toEqual([code]);
  expect(found[0]?.message).toContain("node 2 (b)");
});

test.each<[Partial<ServerFacts>, string[]]>([
  [{ machine: "aarch64", libraries: { glibc: "2.28", glibcxx: "3.4.25" } }, []],
  [{ libraries: { glibc: "2.100", glibcxx: undefined } }, []],
  [{ machine: "riscv64" }, ["architecture"]],
  [{ libraries: { glibc: "2.26", glibcxx: "3.4.25" } }, ["libraries"]],
  [{ libraries: { glibc: "2.28", glibcxx: "3.4.9" } }, ["libraries"]],
  [{ libraries: { glibc: "2.28", glibcxx: "" } }, ["libraries"]],
  [{ release: { ...RELEASE, runtime: "26.16.0" } }, ["runtime-downgrade"]],
])("the pinned Node.js on a server with %j is reported with %j", (facts, expected) => {
  const offer = { ...OFFER, release: { ...RELEASE, runtime: "26.15.1" }, architecture: "both" } as const;
  expect(findings(THREE, { facts: { b: facts } }, offer).map(({ code }) => code)).toEqual(expected);
});

test.each([
  ["1.9.0", "1.10.0", []],
  ["1.10.0", "1.9.0", ["downgrade"]],
])("going from %s to %s is reported with %j", (installed, version, expected) => {
  const facts = { b: { release: { ...RELEASE, version: installed } } };
  const offer = { ...OFFER, release: { ...RELEASE, version } };
  expect(findings(THREE, { facts }, offer).map(({ code }) => code)).toEqual(expected);
});

test("CentOS 7 is sent to newer servers, and not to another Node.js", () => {
  const facts = { b: { libraries: { glibc: "2.17", glibcxx: "3.4.19" } } };
  const [{ fix }] = findings(THREE, { facts }, { ...OFFER, architecture: "both" });
  expect(fix).toMatch(/Use servers with.*RHEL 8.*Copying to a new cluster/);
  expect(fix).not.toMatch(/tarball|Node/);
});

test("a slow connection is not taken for clock skew", () => {
  expect(codes(THREE, { facts: { b: { clockOffsetMs: { min: -9000, max: 9000 } } } })).toEqual([]);
});

test.each<[string[], ClusterSpec, Situation]>([
  [["data-would-be-lost"], specOf("1=a 2=b 3=c", "paths: { logDirs: [/data] }"), {}],
  [["data-would-be-lost"], specOf("1=a 2=b 3=c", "paths: { chroot: /other }"), {}],
  [["port-change"], specOf("1=a 2=b 3=c", "ports: { quorum: 2999 }"), {}],
  [["port-in-use"], specOf("1=a 2=b 3=c", "ports: { metrics: 9404 }"), { facts: { b: { listeningPorts: [9404] } } }],
  [["downgrade"], THREE, { facts: { b: { release: { ...RELEASE, version: "1.10.0" } } } }],
  [["cluster-id-mismatch"], THREE, { facts: { b: withLogDir(RUNNING, { owner: { brokerId: 2, clusterId: "two" } }) } }],
  [["members-disagree"], THREE, { facts: { b: { setup: { ...RUNNING.setup, members: [] } } } }],
  [
    ["(disk-space)"],
    THREE,
    { facts: { b: withLogDir(RUNNING, { space: { device: 2, freeBytes: 1, totalBytes: 9 } }) } },
  ],
  [
    ["(unfinished-restore)"],
    THREE,
    { facts: { b: withLogDir(RUNNING, { unfinishedRestore: "/restore-in-progress" }) } },
  ],
  [["ssh"], THREE, { dead: ["c"] }],
  [["(too-few-brokers)"], specOf("1=a 2=b"), {}],
  [["only-replica"], specOf("1=a 2=b 3=d"), { replicas: [3] }],
  [["(former-node-lost)", "only-replica"], specOf("1=a 2=b 3=d"), { replicas: [3], dead: ["c"] }],
  [["quorum-lost", "(former-node-lost)"], specOf("1=a 2=d 3=e"), { dead: ["b", "c"], replicas: [2, 3] }],
])("a running cluster is reported with %j", (expected, spec, situation) => {
  expect(codes(spec, { running: THREE, ...situation })).toEqual(expect.arrayContaining(expected));
});

test("the plan says that a topic with one replica will be unavailable", () => {
  const spec = specOf("1=a 2=b 3=c", "settings: { log.retention.hours: 1 }");
  const warnings = (replicas: number[], running = THREE) => {
    const survey = surveyOf(spec, { running, replicas });
    return checkAvailability(spec, survey, planDeploy({ spec, units: UNITS, release: RELEASE }, survey));
  };
  expect(warnings([2])).toMatchObject([{ code: "single-replica", message: expect.stringContaining("orders") }]);
  expect(warnings([2, 3])).toEqual([]);
  const strict = specOf("1=a 2=b 3=c", "settings: { min.insync.replicas: 2 }");
  expect(warnings([2, 3], strict)).toMatchObject([
    { code: "outage", message: expect.stringMatching(/acks=all.*orders/) },
  ]);
  expect(warnings([1, 2, 3])).toEqual([]);
});

test("destroy does not count a directory with other files as data", () => {
  const survey = surveyOf(THREE, { running: THREE, facts: { b: withLogDir(RUNNING, { entries: ["photos"] }) } });
  const { removals } = planDestroy(THREE, survey);
  expect(removals.map(({ data }) => data.includes("/opt/kafka/logs"))).toEqual([true, false, true]);
});

test("firewalld's closed ports come with the commands that open them", () => {
  const found = findings(THREE, {
    facts: { b: peer("EHOSTUNREACH"), c: { firewalldPorts: ["2000-2999/tcp", "9092/udp"] } },
  });
  const commands = ["firewall-cmd --permanent --add-port=9092/tcp --add-port=3888/tcp", "firewall-cmd --reload"];
  expect(found).toMatchObject([
    { code: "port-unreachable", commands },
    { code: "firewalld", severity: "warning", commands },
  ]);
  expect(codes(THREE, { facts: { c: { firewalldPorts: ["2000-9999/tcp"] } } })).toEqual([]);
  expect(codes(THREE, { running: THREE, facts: { c: { firewalldPorts: [] } } })).toEqual([]);
});

test("under SELinux, an installation directory that systemd may not run comes with the commands that label it", () => {
  expect(codes(THREE, { facts: { b: { selinux: { installType: "usr_t" } } } })).toEqual([]);
  expect(findings(THREE, { facts: { b: { selinux: { installType: "default_t" } } } })).toMatchObject([
    {
      code: "selinux",
      commands: ["mkdir -p /opt/kafka", "semanage fcontext -a -t usr_t '/opt/kafka(/.*)?'", "restorecon -R /opt/kafka"],
    },
  ]);
});

test("a swap to Apache is refused while one of the cluster's brokers has missed a deletion", () => {
  const spec = specOf("1=a 2=b 3=c", "engine: apache\ntarball: k.tgz");
  const check = (missedDeletions) => checkMissedDeletions(spec, { ...surveyOf(spec), missedDeletions });
  expect(check([{ broker: 3, topics: ["t"] }])).toMatchObject([{ severity: "problem", code: "deletion-missed" }]);
  expect(check([{ broker: 4, topics: ["t"] }])).toEqual([]);
  expect(check("unknown")).toMatchObject([{ severity: "warning" }]);
});
