import { describe, expect, test } from "vitest";
import { KraftWorld } from "../../../../test/support/deploy/kraft-world.ts";
import { RELEASE, specOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { BUILD } from "../../../lib/build.ts";
import { checkUpgrade } from "../kraft/preflight.ts";
import { planLines } from "../plan/describe.ts";
import { planDeploy } from "../plan/plan.ts";
import { checkRestart } from "../preflight/restart.ts";
import type { Release } from "../survey/facts.ts";
import { FLOOR, isBelowFloor } from "./floor.ts";

const SPEC = specOf("1=a 2=b 3=c");
const releaseOf = (version: string): Release => ({ ...RELEASE, version, build: `${version}-a`, fingerprint: version });
const OLD = releaseOf("0.5.0");

const plan = (world: KraftWorld, release = RELEASE) =>
  planDeploy({ spec: SPEC, units: UNITS, release }, world.survey(SPEC));
const findings = (world: KraftWorld, spec = SPEC, survey = world.survey(spec)) =>
  checkUpgrade(spec, survey, RELEASE, false).map(({ code, message, fix }) => `${code}: ${message} ${fix}`);
const each = (what: string) => ["a", "b", "c"].map((address) => `${address}: ${what}`);

/** A running cluster whose servers have these releases. */
function running(...releases: Release[]): KraftWorld {
  const world = new KraftWorld();
  world.run(SPEC, plan(world));
  for (const [index, server] of [...world.servers.values()].entries()) server.release = releases[index] ?? releases[0];
  world.done.length = 0;
  return world;
}

test("this release is not below its own floor", () => {
  expect(isBelowFloor({ engine: "odradek", version: BUILD.version })).toBe(false);
});

test.each([FLOOR, "0.100.0", "1.0.0"])("a cluster of %s is rolled", (version) => {
  const world = running(releaseOf(version));
  expect(findings(world)).toEqual([]);
  expect(plan(world).map(({ kind }) => kind)).toEqual(["stage", "record", "roll", "check"]);
});

describe.each([
  { ...OLD, version: "0.1.0", build: undefined, fingerprint: undefined },
  releaseOf("0.9.0"),
  releaseOf("0.10.0"),
])("a cluster of $version", (old) => {
  test("gets one refusal, which names both ways", () => {
    expect(findings(running(old))).toEqual([
      expect.stringMatching(
        `^full-stop: Odradek ${old.version} is on .* --allow-downtime .* first upgrade to ${FLOOR}`,
      ),
    ]);
  });

  test("stops on all nodes before any starts", () => {
    const world = running(old);
    expect(planLines(plan(world)).filter((line) => /^\d/.test(line))).toEqual([
      expect.stringMatching(/^1. Upload/),
      "2. Check the cluster's health",
      expect.stringMatching(/^3. Stop kafka on/),
      expect.stringMatching(/^4. Stop zookeeper on/),
      "5. Start",
      "6. Check the cluster's health",
    ]);
    world.run(SPEC, plan(world));
    expect(world.done).toEqual([...each("stop kafka"), ...each("stop zookeeper"), ...each("zookeeper,kafka")]);
    expect([findings(world), plan(world)]).toEqual([[], []]);
  });
});

test("one node below the floor stops the others too", () => {
  const world = running(releaseOf(FLOOR), OLD, releaseOf(FLOOR));
  expect(findings(world)).toEqual([expect.stringMatching(/^full-stop: Odradek 0.5.0 is on node 2 \(b\), and/)]);
  world.run(SPEC, plan(world));
  expect(world.done).toEqual([...each("stop kafka"), ...each("stop zookeeper"), ...each("zookeeper,kafka")]);
});

test.each([1, 4, 7, 8])("a run that is cut off after %i actions goes on where it was", (limit) => {
  const world = running(OLD);
  expect(world.run(SPEC, plan(world), limit)).toBe(false);
  world.run(SPEC, plan(world));
  expect(world.done).toEqual([...each("stop kafka"), ...each("stop zookeeper"), ...each("zookeeper,kafka")]);
  expect(plan(world)).toEqual([]);
});

test("a node that has come back with its old release after an interruption is stopped again", () => {
  const world = running(RELEASE, RELEASE, OLD);
  world.run(SPEC, plan(world));
  expect(world.done).toEqual(["c: stop kafka", "c: stop zookeeper", "c: zookeeper,kafka"]);
});

test("a cluster that is stopped needs no flag", () => {
  const world = running(OLD);
  for (const server of world.servers.values()) server.running.clear();
  expect(findings(world)).toEqual([]);
  world.run(SPEC, plan(world));
  expect(world.done).toEqual(each("zookeeper,kafka"));
});

test("restart refuses to start releases from both sides of the floor", () => {
  const codes = (world: KraftWorld) => checkRestart(SPEC, world.survey(SPEC), [3]).map(({ code }) => code);
  const world = running(OLD);
  expect(codes(world)).toEqual([]);
  world.run(SPEC, plan(world), 8);
  expect(codes(world)).toEqual(["half-upgraded"]);
});

test("the full stop does not also change the hosts", () => {
  expect(findings(running(OLD), specOf("1=a 2=b"))).toEqual([
    expect.stringMatching(`^full-stop-and-change: .*the hosts.* first upgrade to ${FLOOR}`),
  ]);
});

test("the full stop needs every node", () => {
  const world = running(OLD);
  const survey = world.survey(SPEC);
  const skipped = { ...survey.servers[2]!, facts: undefined, failure: { kind: "skipped", detail: "" } as const };
  expect(findings(world, SPEC, { ...survey, servers: survey.servers.with(2, skipped) })).toEqual([
    expect.stringMatching(/^skip-stages: .*Bring node 3 back/),
  ]);
});
