import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { withCompanion } from "../companions/plan.ts";
import { planJson, planLines } from "../plan/describe.ts";
import { risksOf } from "../plan/risks.ts";
import { FOLLOWER_COMPANION, followerInstances } from "./companion.ts";
import type { InstalledFollower } from "./installed.ts";
import { checkStandby } from "./preflight.ts";
import { installFollowerScript, removeFollowerScript } from "./scripts.ts";
import { addressesIn, LOGIN_FILE } from "./source.ts";
import { followerNode, type FollowerHost, type StandbySurvey } from "./survey.ts";
import { followerUnitText } from "./unit.ts";

const HOSTS = "1=a 2=b 3=c";
const SECTION = { host: 1, directory: "/mnt/standby", from: "a.yaml" };
const ADDRESSES = { bootstrap: "[fd00::1]:9092,x:9092", zookeeper: "x:2181/kafka" };
const SECRET = Buffer.from("hunter2");
const SOURCE = { ...ADDRESSES, files: new Map([[LOGIN_FILE, SECRET]]) };
const withStandby = (keys = {}, more = "") =>
  specOf(HOSTS, `standby: ${JSON.stringify({ ...SECTION, ...keys })}\n${more}`);
const [on, off] = [withStandby(), specOf(HOSTS)];
const UNIT = followerUnitText(on, on.standby!, followerNode(on), UNITS, SOURCE);

interface Situation extends Partial<FollowerHost> {
  readonly state?: StandbySurvey["state"];
  /** What the first host has. */
  readonly follower?: Partial<InstalledFollower> | null;
}

function deploy(spec: ClusterSpec, { state = "following", follower: given, ...more }: Situation = {}) {
  const follower =
    given === null ? undefined : { unit: UNIT, isEnabled: true, state: "running" as const, isForeign: false, ...given };
  const survey = surveyOf(spec, { running: off, facts: { a: { follower } } });
  const { standby } = spec;
  const host = standby && {
    standby,
    node: followerNode(spec),
    facts: survey.servers[standby.hostId - 1]!.facts!,
    directory: { ...serverFacts(off, "a").directories[0]!, path: standby.directory, space: undefined },
    otherEntry: undefined,
    isWritable: true,
    hasCuts: true,
    installedLogin: SOURCE.files,
    source: SOURCE,
    sourceError: undefined,
    ...more,
  };
  const target = { spec, units: UNITS, fingerprint: undefined };
  const inspection = { instances: () => followerInstances(target, { state, host }) };
  const steps = withCompanion([], FOLLOWER_COMPANION, inspection, target, survey);
  const { findings } = checkStandby(spec, survey, { state, host });
  return {
    steps,
    risks: risksOf(steps, survey),
    findings: findings.map(({ severity, code }) => `${severity} ${code}`),
  };
}

test.each([
  [{ host: 4 }, "", "standby.host: there is no host 4"],
  [{ directory: "/opt/kafka/standby" }, "", "with the files in /opt/kafka"],
  [{}, "backup: { host: 1, directory: /mnt }", "the scheduled backups use /mnt"],
  [{}, "engine: apache\ntarball: k.tgz", "needs Odradek's brokers"],
  [{}, "engine: apache\ntarball: k.tgz\nkraft: true", "needs Odradek's brokers"],
  [{ from: undefined }, "", "name the source"],
  [{ from: "cluster.yaml" }, "", "can't follow itself"],
  [{ fromProfile: "old" }, "", "keep one of the two"],
  [{ from: undefined, fromBootstrap: "x\nUser=root" }, "", "expected addresses"],
  [{ interval: "10ms" }, "", "at least 100ms"],
  [{ interval: "5m" }, "", "twice the interval"],
  [{ throttle: "fast" }, "", "bytes per second"],
])("the section refuses %j %j", (keys, more, message) => expect(() => withStandby(keys, more)).toThrow(message));

test("the unit restarts after failures, and its source can be read back", () => {
  expect(UNIT.match(/^(?:Restart|WantedBy)=.*/gm)).toEqual(["Restart=on-failure", "WantedBy=multi-user.target"]);
  expect(addressesIn(UNIT)).toEqual(ADDRESSES);
});

test("a stopped follower is started, unless the cluster has taken over", () => {
  const follower = { state: "stopped" } as const;
  expect(deploy(on)).toEqual({ steps: [], risks: [], findings: [] });
  expect(deploy(on, { follower }).steps).toMatchObject([{ instances: [{ starts: true }] }]);
  expect(deploy(on, { follower, state: "taken-over" })).toMatchObject({ steps: [], findings: [] });
  expect(deploy(withStandby({ throttle: "5M" }), { follower, state: "taken-over" }).steps).toMatchObject([
    { instances: [{ starts: false }] },
  ]);
});

test("a new login is written without showing in the plan", () => {
  const { steps } = deploy(on, { installedLogin: new Map([[LOGIN_FILE, Buffer.from("old")]]) });
  const shown = JSON.stringify([planLines(steps), planJson(steps)]);
  expect(shown).toContain(`change /opt/kafka/config/standby-source/${LOGIN_FILE}`);
  for (const encoding of ["utf8", "base64"] as const) expect(shown).not.toContain(SECRET.toString(encoding));
  const script = installFollowerScript(on, steps[0].instances[0]).toString();
  expect(script).toContain(`${LOGIN_FILE} 600 kafka:kafka`);
  execFileSync("bash", ["-n"], { input: `${script}\n${removeFollowerScript(on).toString()}` });
});

test.each([{ host: 2 }, { directory: "/mnt/other" }])("a change to %j must not strand the follower", (keys) => {
  const moved = withStandby(keys);
  for (const state of ["following", "taking-over", "unknown"] as const)
    expect(deploy(moved, { state }).findings).toEqual(["problem standby-moved"]);
  for (const state of ["new", "taken-over"] as const) expect(deploy(moved, { state }).findings).toEqual([]);
  expect(deploy(moved, { follower: null }).findings).toEqual([]);
  expect(deploy(moved, { follower: null, hasCuts: false }).findings).toEqual(["warning standby-directory"]);
});

test("only deploy's own unit is removed with the section", () => {
  expect(deploy(off)).toMatchObject({ steps: [{ action: "remove" }], findings: ["warning standby-removed"] });
  expect(deploy(off, { state: "taken-over" }).findings).toEqual([]);
  expect(deploy(off, { follower: { isForeign: true } }).steps).toEqual([]);
  expect(deploy(on, { follower: { isForeign: true } }).findings).toEqual(["problem foreign-unit"]);
});

test("preflight names lost files, a failing service and a shorter keep", () => {
  expect(deploy(on, { sourceError: "gone" }).findings).toEqual(["warning standby-source"]);
  expect(deploy(on, { sourceError: "gone", source: undefined }).findings).toEqual(["problem standby-source"]);
  expect(deploy(on, { follower: { state: "failing" } }).findings).toEqual(["warning standby-failed"]);
  expect(deploy(withStandby({ keep: "1h" })).risks).toMatchObject([{ subject: "standby.keep", from: "1d", to: "1h" }]);
});
