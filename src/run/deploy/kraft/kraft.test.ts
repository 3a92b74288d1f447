// @tier release
import { describe, expect, test } from "vitest";
import { shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { KraftWorld } from "../../../../test/support/deploy/kraft-world.ts";
import { RELEASE, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { CONTROLLER, type ClusterSpec } from "../cluster-file/spec.ts";
import { nodeFiles } from "../node-files/files.ts";
import { planDeploy } from "../plan/plan.ts";
import { widenings } from "../plan/replicas.ts";
import { planRestart } from "../plan/restart.ts";
import { preflight } from "../preflight/preflight.ts";
import type { Release } from "../survey/facts.ts";
import { checkWaitingGroups, NO_WAITING_GROUPS } from "./groups/plan.ts";
import { checkUpgrade, pointOfNoReturn } from "./preflight.ts";
import { progressOf } from "./progress.ts";
import { kraftBrokerSettings } from "./settings.ts";
import { withKraft } from "./stages.ts";

const THREE = "1=a 2=b 3=c";
const RAISED = 'settings: { inter.broker.protocol.version: "3.9" }';

interface Wish {
  readonly spec: ClusterSpec;
  readonly release: Release;
}

const apache = (version: string, more = "", hosts = THREE): Wish => ({
  spec: specOf(hosts, `engine: apache\ntarball: kafka.tgz\n${more}`),
  release: { engine: "apache", version, build: undefined, fingerprint: version },
});
const four = (hosts: string): Wish => apache("4.4.0", "kraft: true", hosts);

const WAY = {
  odradek: { spec: specOf(THREE), release: RELEASE },
  swapped: apache("3.9.2"),
  raised: apache("3.9.2", RAISED),
  migrated: apache("3.9.2", `${RAISED}\nkraft: true`),
  upgraded: four(THREE),
  final: apache("4.4.0", 'kraft: true\nmetadataVersion: "4.4"'),
};
type StageName = keyof typeof WAY;
const NAMES = Object.keys(WAY) as StageName[];

function findings(world: KraftWorld, { spec, release }: Wish, severity = "problem"): string[] {
  const survey = world.survey(spec);
  const offer = { release, architecture: undefined, unpackedBytes: 0 };
  const general = preflight({ spec, units: UNITS }, survey, { offer, findings: [] }).flatMap((check) => check.findings);
  return [...checkUpgrade(spec, survey, release, false), ...general]
    .filter((finding) => finding.severity === severity)
    .map(({ code, message, fix }) => `${code}: ${message} ${fix}`);
}

function plan(world: KraftWorld, { spec, release }: Wish, waiting = NO_WAITING_GROUPS) {
  const survey = world.survey(spec);
  const stages = withKraft(
    [{ title: undefined, spec, secretFiles: undefined, access: undefined }],
    survey,
    "one",
    waiting,
  );
  return planDeploy({ spec, units: UNITS, release, stages }, survey);
}

/** Returns what was done, or undefined if the run was cut off. */
function deploy(world: KraftWorld, wish: Wish, limit?: number): string[] | undefined {
  expect(findings(world, wish)).toEqual([]);
  const before = world.done.length;
  return world.run(wish.spec, plan(world, wish), limit) ? world.done.slice(before) : undefined;
}

function worldAt(stage: StageName): KraftWorld {
  const world = new KraftWorld();
  const last = NAMES.indexOf(stage);
  for (const name of NAMES.slice(Math.min(last, NAMES.indexOf("raised")), last + 1)) deploy(world, WAY[name]);
  return world;
}

/** Cuts the deploy off after each thing that it does, and runs it again. */
function expectResumable(start: () => KraftWorld, wish: Wish): void {
  const state = ({ servers, voters, registered, level }: KraftWorld) => ({
    servers: [...servers.values()].map(({ running, release }) => [[...running].toSorted(), release]),
    voters: [...voters.keys()].toSorted((a, b) => a - b),
    registered,
    level,
  });
  const whole = start();
  const count = deploy(whole, wish)?.length ?? 0;
  for (let limit = 1; limit <= count; limit += shortOrFull(5, 1)) {
    const world = start();
    deploy(world, wish, limit);
    deploy(world, wish);
    expect(state(world)).toEqual(state(whole));
    expect(plan(world, wish)).toEqual([]);
  }
}

describe("the way to Kafka 4", () => {
  test("writes protocol 2.7 into the files of the swap, since a later Kafka would take its own", () => {
    const world = worldAt("odradek");
    deploy(world, WAY.swapped);
    expect(world.has("a", "kafka", "inter.broker.protocol.version=2.7\n")).toBe(true);
    expect(deploy(world, WAY.odradek)).toHaveLength(3);
  });

  test("migrates in Apache's order", () => {
    const brokers = ["b: kafka", "c: kafka", "a: kafka"];
    expect(deploy(worldAt("raised"), WAY.migrated)).toEqual([
      ...["a", "b", "c"].map((address) => `${address}: ${CONTROLLER}`),
      ...brokers,
      "await-copy",
      ...brokers,
      ...["a", "b", "c"].map((address) => `${address}: ${CONTROLLER}`),
      ...["a", "b", "c"].map((address) => `${address}: retire zookeeper`),
    ]);
  });

  test.each(NAMES.slice(1))("reaches %s after any interruption", (name) => {
    expect.hasAssertions();
    expectResumable(() => worldAt(NAMES[NAMES.indexOf(name) - 1] ?? name), WAY[name]);
  });

  test("asks before each point of no return, and not afterwards", () => {
    const world = worldAt("odradek");
    const asked = NAMES.map((name) => {
      const { spec } = WAY[name];
      const before = pointOfNoReturn(spec, world.survey(spec));
      deploy(world, WAY[name]);
      expect(pointOfNoReturn(spec, world.survey(spec))).toBeUndefined();
      return /never again \w+ \w+/.exec(before ?? "")?.[0];
    });
    expect(asked).toEqual([
      undefined,
      undefined,
      "never again lower it",
      "never again use ZooKeeper",
      undefined,
      "never again run an",
    ]);
  });

  test.each<[StageName, StageName | Wish, RegExp]>([
    ["odradek", "raised", /^full-stop.*first deploy with inter.broker.protocol.version 2.7/],
    ["odradek", "migrated", /^stage-skipped.*"engine: apache" and "tarball: kafka_2.13-3.9.2.tgz"/],
    ["odradek", "final", /^stage-skipped.*"engine: apache"/],
    ["swapped", "migrated", /^stage-skipped.*protocol.version: "3.9"/],
    ["raised", "upgraded", /^stage-skipped.*"kraft: true"/],
    ["raised", apache("4.4.0"), /^stage-skipped.*has no ZooKeeper.*"kraft: true"/],
    ["raised", apache("3.9.2", "kraft: true", `${THREE} 4=d`), /^migration-and-change.*hosts/],
    ["migrated", "final", /^stage-skipped.*tarball of 4.4/],
    ["raised", "odradek", /^full-stop/],
    ["migrated", "odradek", /^no-way-back/],
    ["raised", "swapped", /^no-way-back/],
    ["migrated", "raised", /^no-way-back/],
    ["final", "migrated", /^no-way-back.*4\.4/],
    [
      "migrated",
      apache("4.4.0", "kraft: true\nsettings: { log.message.timestamp.difference.max.ms: 5 }"),
      /ignores this from 4.0/,
    ],
  ])("from %s refuses case %#", (from, to, pattern) => {
    expect(findings(worldAt(from), typeof to === "string" ? WAY[to] : to)[0] ?? "").toMatch(pattern);
  });

  test("refuses a migration over the marks of an earlier one", () => {
    const world = worldAt("raised");
    world.isCopied = true;
    expect(findings(world, WAY.migrated)).toEqual([expect.stringMatching(/^stale-migration/)]);
  });

  test("secures the controllers' listener with their own files, and switches the authorizer", () => {
    const { spec } = apache("4.4.0", "kraft: true\nsecurity: true");
    const [controller, broker] = nodeFiles(spec, spec.nodes[0]!, UNITS).filter(({ role }) => role === "settings");
    for (const { content } of [controller!, broker!]) {
      expect(content).toMatch(/CONTROLLER:SASL_SSL/);
      expect(content).toMatch(/StandardAuthorizer/);
      expect(content).not.toMatch(/zookeeper|password\.encoder/);
    }
    expect(controller?.content).not.toContain("security/kafka/");
  });

  test.each([
    ["kraft: true", /needs engine: apache/],
    ['engine: apache\ntarball: k.tgz\nmetadataVersion: "4.4"', /needs kraft: true/],
    ["engine: apache\ntarball: k.tgz\nkraft: true\nsettings: { node.id: 7 }", /follows from/],
    ["engine: apache\ntarball: k.tgz\nkraft: true\nports: { kafka: 9094 }", /9094 is also/],
    [
      "engine: apache\ntarball: k.tgz\nkraft: true\nsettings: { authorizer.class.name: kafka.security.authorizer.AclAuthorizer }",
      /ANONYMOUS/,
    ],
    [RAISED, /up to 2.7/],
  ])("refuses the cluster file %j", (more, pattern) => {
    expect(() => specOf(THREE, more)).toThrow(pattern);
  });
});

test("warns before Kafka 4 if the stored configs could not be read", () => {
  const [world, { spec, release }] = [new KraftWorld(), WAY.upgraded];
  for (const wish of [WAY.swapped, WAY.raised, WAY.migrated]) deploy(world, wish);
  const warns = (stored) => {
    const survey = { ...world.survey(spec), kraft: { isCopied: true, stored } };
    return checkUpgrade(spec, survey, release, false).some(({ code }) => code === "configs-unread");
  };
  const read = { topics: [], brokers: new Map() };
  expect([read, { ...read, lacksConfigs: true }, undefined].map(warns)).toEqual([false, true, true]);
});

describe("a KRaft cluster", () => {
  function running(...dead: string[]): KraftWorld {
    const world = new KraftWorld();
    deploy(world, four(THREE));
    for (const address of dead) world.dead.add(address);
    return world;
  }

  test("restarts its leading controller last, each time behind a gate on all of them", () => {
    const [world, { spec }] = [running(), four(THREE)];
    const steps = planRestart(spec, world.survey(spec), [1, 2, 3]);
    world.run(spec, steps);
    expect(world.done.slice(-3)).toEqual(["b", "c", "a"].map((address) => `${address}: ${CONTROLLER},kafka`));
    world.servers.get("b")?.running.delete(CONTROLLER);
    expect(() => world.run(spec, steps)).toThrow(/controller 1002/);
  });

  test("unregisters a broker that leaves", () => {
    const world = running();
    expect(deploy(world, four(`${THREE} 4=d`))).toEqual(["d: kafka"]);
    expect(deploy(world, four(THREE))).toEqual(["d: retire kafka", "unregister 4"]);
  });

  test.each<[string, string, ...string[]]>([
    ["replaces a running server", "1=a 2=b 3=d"],
    ["replaces two running servers", "1=a 2=e 3=d"],
    ["replaces a dead server", "1=a 2=b 3=d", "c"],
    ["moves a controller to a new id", "1=a 2=b 4=d"],
    ["gives up a dead controller", "1=a 2=b 4=d", "c"],
  ])("%s, after any interruption", (_, hosts, ...dead) => {
    expect.hasAssertions();
    expectResumable(() => running(...dead), four(hosts));
  });

  test("gives a controller that has lost its data a new vote", () => {
    const world = running();
    world.servers.get("c")?.running.delete(CONTROLLER);
    world.servers.get("c")?.data.delete(CONTROLLER);
    expect(deploy(world, four(THREE))).toEqual(["remove-voter 3", `c: ${CONTROLLER}`, "add-voter c"]);
  });

  test("leaves a skipped controller its vote", () => {
    const [world, { spec, release }] = [running("c"), four(THREE)];
    const found = world.survey(spec);
    const servers = found.servers.map((one) =>
      one.facts ? one : { ...one, failure: { kind: "skipped", detail: "" } as const },
    );
    expect(planDeploy({ spec, units: UNITS, release }, { ...found, servers })).toEqual([]);
  });

  test("is refused without a majority of its controllers", () => {
    expect(findings(running("b", "c"), four("1=a 2=d 3=e"))).toContainEqual(
      expect.stringMatching(/^quorum-lost: Only 1 of 3/),
    );
  });
});

describe("groups on the way to Kafka 4", () => {
  const some = { shareGroups: ["workers"], configured: ["readers"], isComplete: true };
  const unknown = { ...NO_WAITING_GROUPS, isComplete: false };
  const BOTH = ["share-groups-waiting", "group-configs-waiting"];

  test.each([
    ["raised", "migrated", some, ["save-group-configs", "await-copy"], BOTH],
    ["raised", "migrated", unknown, ["save-group-configs", "await-copy"], []],
    ["raised", "migrated", NO_WAITING_GROUPS, ["await-copy"], []],
    ["migrated", "upgraded", some, [], BOTH],
    ["upgraded", "final", some, ["raise-version", "carry-groups-over"], ["share-groups-waiting"]],
    ["upgraded", "final", unknown, ["raise-version", "carry-groups-over"], []],
    ["upgraded", "final", NO_WAITING_GROUPS, ["raise-version"], []],
    ["final", "final", some, ["carry-groups-over"], ["share-groups-waiting"]],
    ["final", "final", unknown, [], ["groups-unread"]],
  ] as const)("from %s to %s with %j", (from, to, waiting, steps, warnings) => {
    const world = worldAt(from);
    const { spec } = WAY[to];
    const planned = plan(world, WAY[to], waiting).filter(({ kind }) => /quorum|group/.test(kind));
    expect(planned.map((step) => (step.kind === "quorum" ? step.action.name : step.kind))).toEqual(steps);
    expect(checkWaitingGroups(spec, progressOf(spec, world.survey(spec)), waiting).map(({ code }) => code)).toEqual(
      warnings,
    );
  });

  test("a setting of theirs that would stop Kafka 3.9 is refused only for that release", () => {
    const setting = "settings: { group.share.max.size: 5 }";
    expect(findings(worldAt("odradek"), apache("3.9.2", setting))).toEqual([
      expect.stringContaining("only 10 to 1000"),
    ]);
    expect(findings(worldAt("migrated"), apache("4.4.0", `kraft: true\n${setting}`))).toEqual([]);
  });

  test("their state topic fits a small cluster, and grows with it", () => {
    const factors = ({ spec }: Wish) =>
      spec.nodes.map(
        (node) => kraftBrokerSettings(spec, node).get("share.coordinator.state.topic.replication.factor")?.value,
      );
    expect(factors(four("1=a 2=b"))).toEqual(["2", "2"]);
    expect(factors(four(THREE))).toEqual([undefined, undefined, undefined]);
    const survey = surveyOf(specOf(THREE), { running: specOf("1=a") });
    Object.assign(survey.cluster.brokers.get("a")?.topics[0] ?? {}, { name: "__share_group_state" });
    expect(widenings(four(THREE).spec, survey)).toEqual([{ topic: "__share_group_state", factor: 3, minIsr: 2 }]);
  });
});

test("a member-only host becomes only a controller, which can be replaced", () => {
  const hosts = "1=a*0 2=b 3=c";
  const world = new KraftWorld();
  deploy(world, { spec: specOf(hosts), release: RELEASE });
  for (const more of ["", RAISED, `${RAISED}\nkraft: true`]) deploy(world, apache("3.9.2", more, hosts));
  deploy(world, four(hosts));
  expect([...world.servers.get("a").running]).toEqual([CONTROLLER]);
  const replaced = four("1=d*0 2=b 3=c*0");
  deploy(world, four("1=d*0 2=b 3=c"));
  deploy(world, replaced);
  expect(["a", "c", "d"].map((address) => [...world.servers.get(address).running])).toEqual([
    [],
    [CONTROLLER],
    [CONTROLLER],
  ]);
  expect(plan(world, replaced)).toEqual([]);
});
