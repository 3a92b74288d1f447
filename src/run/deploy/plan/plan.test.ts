import { describe, expect, test } from "vitest";
import {
  RELEASE,
  serverFacts,
  specOf,
  surveyOf,
  UNITS,
  type Situation,
} from "../../../../test/support/deploy/surveys.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { actionText, planJson, planLines } from "./describe.ts";
import { nextInRoll, obstacle } from "./gate.ts";
import { planDeploy } from "./plan.ts";
import { planRestart } from "./restart.ts";
import { updatesOf, type Step } from "./steps.ts";

const THREE = specOf("1=a 2=b 3=c");
const factsOf = (spec: ClusterSpec, address: string) =>
  serverFacts(
    spec,
    address,
    spec.nodes.find((node) => node.address === address),
  );

function plan(spec: ClusterSpec, situation: Situation = { running: THREE }, release = RELEASE): Step[] {
  return planDeploy({ spec, units: UNITS, release }, surveyOf(spec, situation));
}

/** One line for each thing that is done to a server. */
function outline(steps: readonly Step[]): string[] {
  return steps.flatMap((step) => {
    if (step.kind === "stage") return `stage ${step.places.map(({ address }) => address).join()}`;
    if (step.kind === "drain") return `drain ${step.brokers.join()}`;
    if (step.kind === "retire") return `${step.place.address}: retire ${step.services.join()}`;
    if (step.kind === "check") return step.gate.vacant === undefined ? [] : `await vacancy of ${step.gate.vacant}`;
    if (step.kind === "record" || step.kind === "protect") return [];
    if (step.kind === "begin") return `${step.stage.title}:`;
    return step.updates.map((one) => `${one.place.address}: ${actionText({ ...one, enable: [] })}`);
  });
}

function stopped(address: string, ...services: ("kafka" | "zookeeper")[]) {
  const { units } = factsOf(THREE, address);
  return {
    units: { ...units, ...Object.fromEntries(services.map((one) => [one, { ...units[one], state: "failed" }])) },
  };
}

describe("deploy", () => {
  test("starts a new cluster in parallel, and then has nothing to do", () => {
    const steps = plan(THREE, {});
    expect(steps.map(({ kind }) => kind)).toEqual(["stage", "record", "start", "check"]);
    expect(updatesOf(steps).map(({ files }) => files.length)).toEqual([5, 5, 5]);
    expect(plan(THREE)).toEqual([]);
  });

  test("restarts only the service whose setting has changed, the controller last", () => {
    const steps = plan(specOf("1=a 2=b 3=c", "settings: { ssl.key.password: hunter2 }"));
    expect(outline(steps)).toEqual(["b: restart kafka", "c: restart kafka", "a: restart kafka"]);
    expect(updatesOf(steps)[0]?.gate).toMatchObject({ members: { length: 3 }, brokers: { length: 3 }, excused: [] });
    expect(planLines(steps).join() + JSON.stringify(planJson(steps))).not.toContain("hunter2");
  });

  test("upgrades with ZooKeeper's leader before the controller, and uploads only what is missing", () => {
    const newer = { ...RELEASE, version: "1.3.0", fingerprint: "def" };
    expect(outline(plan(THREE, { running: THREE, facts: { b: { staged: "def" } } }, newer))).toEqual([
      "stage c,a",
      ...["c", "b", "a"].map((address) => `${address}: restart zookeeper and kafka`),
    ]);
  });

  test("keeps the programs of an installation by hand, and replaces another build", () => {
    const facts = {
      a: { release: { ...RELEASE, fingerprint: undefined } },
      b: { release: { ...RELEASE, fingerprint: "x" } },
    };
    expect(outline(plan(THREE, { running: THREE, facts }))).toEqual(["stage b", "b: restart zookeeper and kafka"]);
  });

  test("replaces an installation by hand that has the same version number and another build, or none", () => {
    const byHand = (build?: string) => ({ release: { ...RELEASE, build, fingerprint: undefined } });
    const steps = plan(THREE, { running: THREE, facts: { b: byHand("1.2.0-0000000"), c: byHand() } });
    expect(outline(steps)[0]).toBe("stage c,b");
    expect(planLines(steps).join("\n")).toContain("replace Odradek 1.2.0-0000000 with Odradek 1.2.0-1a2b3c4");
    const unnamed = { ...RELEASE, build: undefined };
    const facts = { a: { release: unnamed }, b: byHand(), c: { release: unnamed } };
    expect(outline(plan(THREE, { running: THREE, facts }, unnamed))[0]).toBe("stage b");
  });

  test("starts what is down before it stops anything", () => {
    const spec = specOf("1=a 2=b 3=c", "settings: { log.retention.hours: 1 }");
    const steps = plan(spec, { running: THREE, facts: { c: stopped("c", "kafka") } });
    expect(outline(steps)).toEqual(["c: start kafka", "b: restart kafka", "a: restart kafka"]);
  });

  test("upgrades a half-running node first, and excuses only that node", () => {
    const steps = plan(
      THREE,
      { running: THREE, facts: { b: stopped("b", "kafka") } },
      { ...RELEASE, version: "2.0.0" },
    );
    expect(updatesOf(steps).map(({ place, gate }) => [place.id, gate?.excused])).toEqual([
      [2, [2]],
      [3, []],
      [1, []],
    ]);
  });

  test("restarts a service whose file an interrupted run has written", () => {
    const facts = { b: { unfinished: { toRestart: ["kafka" as const] } }, c: { unfinished: { toRestart: [] } } };
    expect(outline(plan(THREE, { running: THREE, facts }))).toEqual([
      "c: start zookeeper and kafka",
      "b: restart kafka, start zookeeper",
    ]);
  });

  test("leaves the cluster alone that an empty server was cloned from", () => {
    const clone = { ...factsOf(THREE, "a"), ...stopped("a", "zookeeper", "kafka"), bootId: "d", directories: [] };
    expect(outline(plan(specOf("1=d"), { running: THREE, facts: { d: clone } }))).toEqual([
      "d: start zookeeper and kafka",
    ]);
  });

  test("rolls once for each stage that changes something", () => {
    const stage = (title: string, settings = "") => ({
      title,
      spec: specOf("1=a 2=b 3=c", settings),
      secretFiles: undefined,
      access: undefined,
    });
    const stages = [
      stage("done"),
      stage("brokers", "settings: { log.retention.hours: 1 }"),
      stage("members", "settings: { log.retention.hours: 1 }\nzookeeperSettings: { syncLimit: 6 }"),
    ];
    const survey = surveyOf(THREE, { running: THREE });
    const steps = planDeploy({ spec: THREE, units: UNITS, release: RELEASE, stages }, survey);
    expect(steps.map(({ kind }) => kind).join(" ")).toBe("record begin roll check begin roll check");
    expect(outline(steps).join(" ")).toBe(
      "brokers: b: restart kafka c: restart kafka a: restart kafka " +
        "members: a: restart zookeeper c: restart zookeeper b: restart zookeeper",
    );
  });

  test("adds a broker without touching the others", () => {
    expect(outline(plan(specOf("1=a 2=b 3=c 4=d")))).toEqual(["stage d", "d: start kafka"]);
  });

  const replacement = [
    "d: start zookeeper",
    "a: restart zookeeper",
    "b: restart zookeeper",
    "await vacancy of 3",
    "d: start kafka",
    "b: restart kafka",
    "a: restart kafka",
  ];

  test("replaces a running node, and a dead one", () => {
    const spec = specOf("1=a 2=b 3=d");
    expect(outline(plan(spec))).toEqual(["stage d", "c: retire zookeeper,kafka", ...replacement]);
    const steps = plan(spec, { running: THREE, dead: ["c"] });
    expect(outline(steps)).toEqual(["stage d", ...replacement]);
    for (const { gate, stop } of updatesOf(steps))
      if (gate !== undefined)
        expect(gate).toMatchObject({ brokers: { length: stop.includes("kafka") ? 3 : 0 }, excused: [] });
  });

  test("resumes a replacement that has reached only some members", () => {
    const spec = specOf("1=a 2=b 3=d");
    const { files, setup } = factsOf(spec, "a");
    const steps = plan(spec, { running: THREE, dead: ["c"], facts: { a: { files, setup } } });
    expect(outline(steps).filter((line) => /^[ab]/.test(line) && line.includes(":"))).toEqual([
      "b: restart zookeeper",
      "b: restart kafka",
    ]);
  });

  test("takes a server under a new name for the same node", () => {
    const facts = { d: factsOf(THREE, "c") };
    const spec = specOf("1=a 2=b 3=d");
    const survey = surveyOf(spec, { running: THREE, facts });
    const members = new Map([...survey.cluster.members, ["d", { kind: "serving", mode: "follower" } as const]]);
    const steps = planDeploy(
      { spec, units: UNITS, release: RELEASE },
      { ...survey, cluster: { ...survey.cluster, members } },
    );
    expect(outline(steps)).toEqual(["d", "b", "a"].map((address) => `${address}: restart zookeeper and kafka`));
  });

  test("drains a node before it stops it, and changes one member at a time", () => {
    const steps = plan(specOf("1=a 3=c 4=d"));
    expect(outline(steps).join("; ")).toBe(
      "stage d; d: start zookeeper; a: restart zookeeper; c: restart zookeeper; b: restart zookeeper; d: start kafka; " +
        "drain 2; b: retire kafka; b: restart zookeeper; a: restart zookeeper; c: restart zookeeper; d: restart zookeeper; " +
        "b: retire zookeeper; c: restart kafka; a: restart kafka",
    );
    const changed = updatesOf(steps).flatMap(({ files }) => files.flatMap(({ changes }) => changes?.length ?? []));
    expect(new Set(changed)).toEqual(new Set([1]));
  });

  test("takes a dead member out before it adds another", () => {
    const lines = outline(plan(specOf("1=a 2=b 4=d"), { running: THREE, dead: ["c"] }));
    expect(lines.slice(1, 4)).toEqual(["a: restart zookeeper", "b: restart zookeeper", "d: start zookeeper"]);
    expect(lines).toContain("drain 3");
  });

  test("grows a single node into an ensemble", () => {
    expect(outline(plan(THREE, { running: specOf("1=a") })).join("; ")).toBe(
      "stage b,c; b: start zookeeper; a: restart zookeeper; b: start kafka; " +
        "c: start zookeeper; a: restart zookeeper; b: restart zookeeper; c: start kafka; a: restart kafka",
    );
  });
});

test("restart starts what is down, and then rolls the rest", () => {
  const survey = surveyOf(THREE, { running: THREE, facts: { c: stopped("c", "kafka") } });
  expect(outline(planRestart(THREE, survey, [1, 3]))).toEqual([
    "c: start kafka",
    "c: restart zookeeper",
    "a: restart zookeeper and kafka",
  ]);
});

describe("a gate", () => {
  const whole = { members: THREE.nodes, brokers: THREE.nodes, excused: [] };
  const firstTwo = { members: THREE.nodes.slice(0, 2), brokers: THREE.nodes.slice(0, 2), excused: [] };
  const healthy = surveyOf(THREE, { running: THREE }).cluster;
  const degraded = surveyOf(THREE, { running: THREE, dead: ["c"] }).cluster;

  test("names what keeps it closed", () => {
    expect(obstacle(healthy, whole)).toBeUndefined();
    expect(obstacle(degraded, whole)).toBe("ZooKeeper member 3: no response");
    expect(obstacle(degraded, { ...whole, members: [] })).toBe("broker 3 does not respond");
    expect(obstacle(degraded, firstTwo)).toBe("1 partition under-replicated or without a leader: orders-0");
    expect(obstacle(degraded, { ...firstTwo, excused: [3], vacant: 3 })).toBeUndefined();
    expect(obstacle(healthy, { ...firstTwo, vacant: 3 })).toBe("the former broker 3 is still registered");
  });

  test("stays closed while one broker still has an older view", () => {
    const brokers = new Map([...healthy.brokers, ...[...degraded.brokers].slice(1)]);
    expect(obstacle({ ...healthy, brokers }, whole)).toBe("broker 3 has not joined the cluster");
  });
});

test.each([
  ["log.retention.hours", "orders", [1, 3], 1, undefined],
  ["log.retention.hours", "__consumer_offsets", [2, 3], 1, undefined],
  ["log.retention.hours", "__consumer_offsets", [1, 3], 1, expect.stringContaining("under-replicated")],
  ["num.io.threads", "orders", [2, 3], 3, expect.stringContaining("the disk of broker 1, 2 is full")],
])(
  "a change of %s while brokers 1 and 2 are full and %s has the ISR %j begins with node %i",
  (key, name, isr, id, expected) => {
    const { cluster } = surveyOf(THREE, { running: THREE });
    const topics = [{ name, partitions: [{ index: 0, leader: 3, replicas: [1, 2, 3], isr, adding: [] }] }];
    const brokers = new Map([...cluster.brokers].map(([at, view]) => [at, { ...view, topics, isFull: at !== "c" }]));
    const updates = updatesOf(plan(specOf("1=a 2=b 3=c", `settings: { ${key}: 1 }`))).toReversed();
    const { next } = nextInRoll(
      { ...cluster, brokers },
      updates.filter(({ place }) => place.id !== 2),
    );
    expect([next.place.id, obstacle({ ...cluster, brokers }, next.gate)]).toEqual([id, expected]);
  },
);
