import { describe, expect, test } from "vitest";
import { RELEASE, serverFacts, specOf, surveyOf, UNITS, type Situation } from "../../../test/support/surveys.ts";
import type { ClusterSpec } from "../cluster-file/spec.ts";
import { stepTitle } from "../plan/describe.ts";
import { planDeploy } from "../plan/plan.ts";
import { withSafeMinIsr } from "../plan/replicas.ts";
import { planRestart } from "../plan/restart.ts";
import { updatesOf, type Step } from "../plan/steps.ts";
import type { Survey } from "../survey/facts.ts";
import { checkAvailability, checkOnlyCopies, checkRoom } from "./replicas.ts";
import { checkDowntime, checkSkipped } from "./skip.ts";

const [ONE, THREE] = [specOf("1=a"), specOf("1=a 2=b 3=c")];
const FIVE = "1=a 2=b 3=c 4=d 5=e";
const OFFSETS = "__consumer_offsets";

/** Each partition is written as its replicas, and after a slash its ISR if that differs. */
function survey(spec: ClusterSpec, situation: Situation, layout: Record<string, string>): Survey {
  const base = surveyOf(spec, situation);
  const topics = Object.entries(layout).map(([name, text]) => ({
    name,
    minInsyncReplicas: undefined,
    partitions: text.split(" ").map((word, index) => {
      const [replicas = [], isr = replicas] = word.split("/").map((ids) => Array.from(ids, Number));
      return { index, leader: isr[0] ?? -1, replicas, isr, adding: [], removing: [] };
    }),
  }));
  const brokers = new Map([...base.cluster.brokers].map(([address, view]) => [address, { ...view, topics }]));
  return { ...base, cluster: { ...base.cluster, brokers } };
}

const plan = (spec: ClusterSpec, found: Survey): Step[] =>
  planDeploy({ spec: withSafeMinIsr(spec, found), units: UNITS, release: RELEASE }, found);
const minIsrChanges = (steps: readonly Step[]) =>
  updatesOf(steps)
    .flatMap(({ files }) => files.flatMap(({ changes }) => changes ?? []))
    .filter(({ key }) => key === "min.insync.replicas")
    .map(({ to = "1" }) => to);
/** The steps that move replicas, and the rolls of brokers. */
const outline = (steps: readonly Step[]) =>
  steps.flatMap((step) => {
    if (step.kind === "roll") return step.updates.some(({ stop }) => stop.includes("kafka")) ? "roll" : [];
    return ["replicate", "drain", "abandon"].includes(step.kind) ? (stepTitle(step) ?? []) : [];
  });

describe("replication", () => {
  test("growing adds replicas to the offsets before it raises min.insync.replicas", () => {
    const steps = plan(THREE, survey(THREE, { running: ONE }, { [OFFSETS]: "1 1" }));
    expect(outline(steps)).toEqual([`Change ${OFFSETS} to 3 replicas`, "roll"]);
    expect(minIsrChanges(steps)).toEqual(["2"]);
  });

  test("min.insync.replicas is not raised over a topic without a replica to spare, and not lowered for one", () => {
    const found = survey(THREE, { running: specOf("1=a 2=b") }, { orders: "12", own: "1" });
    const topicMinIsr = new Map([["own", 1]]);
    expect(minIsrChanges(plan(THREE, found))).toEqual([]);
    expect(withSafeMinIsr(THREE, { ...found, topicMinIsr }).warnings).toEqual([expect.stringContaining(": orders.")]);
    expect(plan(THREE, survey(THREE, { running: THREE }, { orders: "1" }))).toEqual([]);
  });

  test("a min.insync.replicas of the cluster file's own is refused where it would exceed a topic's replicas", () => {
    const problems = (hosts: string, running: ClusterSpec, layout: Record<string, string>) => {
      const spec = specOf(hosts, "settings: { min.insync.replicas: 2 }");
      return checkRoom(spec, survey(spec, { running }, layout)).map(({ code }) => code);
    };
    expect(problems("1=a 2=b 3=c", ONE, { orders: "1" })).toEqual(["min-isr-too-high"]);
    expect(problems("1=a", THREE, { orders: "123" })).toEqual(["min-isr-too-high"]);
    expect(problems("1=a 2=b 3=c", ONE, { [OFFSETS]: "1" })).toEqual([]);
    expect(problems("1=a 2=b 3=c", THREE, { orders: "1" })).toEqual([]);
  });

  test("programs that may lack reassignment are replaced first, and no advice depends on them", () => {
    const running = specOf("1=a 2=b 3=c", "settings: { min.insync.replicas: 1 }");
    const old = { release: { ...RELEASE, version: "0.1.0", build: undefined, fingerprint: undefined } };
    const found = survey(THREE, { running, facts: { a: old, b: old, c: old } }, { [OFFSETS]: "1 2 3" });
    const steps = plan(THREE, found);
    expect(outline(steps)).toEqual(["roll", `Change ${OFFSETS} to 3 replicas`]);
    expect(checkAvailability(THREE, found, steps)).toMatchObject([
      { fix: expect.stringContaining("after this deploy") },
    ]);
  });

  test("shrinking lowers every minimum before it drops replicas", () => {
    const found = {
      ...survey(ONE, { running: THREE }, { orders: "123", strict: "231" }),
      topicMinIsr: new Map([["strict", 2]]),
    };
    expect(checkRoom(ONE, found)).toMatchObject([
      { severity: "warning", message: expect.stringContaining("orders, strict") },
    ]);
    expect(outline(plan(ONE, found))).toEqual([
      "Change strict to min.insync.replicas=1",
      "roll",
      "Move all replicas off broker 2, 3",
    ]);
  });
});

describe("only copies", () => {
  const layout = { orders: "123 31/3 2 23", solo: "3 3 3 3 3 3" };
  const all = "orders-1, solo-0, solo-1, solo-2, solo-3, solo-4, solo-5.";

  test.each<[string, string, Situation]>([
    ["a running server is replaced", "1=a 2=b 3=d", {}],
    ["a dead server is replaced", "1=a 2=b 3=d", { dead: ["c"] }],
    ["a dead server is removed", "1=a 2=b", { dead: ["c"] }],
    ["a server has lost its disk", "1=a 2=b 3=c", { facts: { c: serverFacts(THREE, "c") } }],
  ])("are all named when %s", (_, hosts, situation) => {
    const spec = specOf(hosts);
    expect(checkOnlyCopies(spec, survey(spec, { running: THREE, ...situation }, layout))).toMatchObject([
      {
        severity: "problem",
        message: expect.stringContaining(`: ${all}`),
        fix: expect.stringContaining("--accept-data-loss"),
      },
    ]);
  });

  test("are not given up by a drain, or by replacing their holders one by one", () => {
    const [removing, replacing] = [specOf("1=a 2=b"), specOf("1=a 2=d 3=e")];
    expect(checkOnlyCopies(removing, survey(removing, { running: THREE }, layout))).toEqual([]);
    expect(checkOnlyCopies(replacing, survey(replacing, { running: THREE }, { orders: "23" }))).toEqual([]);
  });

  test("may be on two dead servers, or unknown", () => {
    const spec = specOf("1=a 2=b 3=c");
    const found = survey(spec, { running: specOf(FIVE), dead: ["d", "e"] }, { orders: "45 14" });
    expect(checkOnlyCopies(spec, found)[0]?.message).toMatch(/^node 4 \(d\) and node 5 \(e\): .*: orders-0\.$/);
    const silent = { ...found, cluster: { ...found.cluster, brokers: new Map() } };
    expect(checkOnlyCopies(spec, silent)[0]?.message).toContain("unknown");
  });

  test("get other leaders before an empty broker starts in their holder's place", () => {
    const steps = plan(THREE, survey(THREE, { running: THREE, facts: { c: serverFacts(THREE, "c") } }, layout));
    const start = steps.findIndex((step) => updatesOf([step]).some((update) => update.start.includes("kafka")));
    expect(steps[start - 1]).toMatchObject({ kind: "abandon", brokers: [3], partitions: { length: 7 } });
  });
});

describe("--skip", () => {
  function skipping(spec: ClusterSpec, running: ClusterSpec, layout: Record<string, string>): Survey {
    const found = survey(spec, { running, dead: ["c"] }, layout);
    const servers = found.servers.map((one) =>
      one.failure ? { ...one, failure: { kind: "skipped" as const, detail: "" } } : one,
    );
    return { ...found, servers };
  }
  const refusals = (spec: ClusterSpec, found: Survey, steps = plan(spec, found)) =>
    checkDowntime(spec, found, steps).map(({ message }) => message.replace("While node 3 is down, restarting ", ""));

  test("changes the others where each partition keeps enough replicas", () => {
    const spec = specOf(FIVE, "settings: { log.retention.hours: 1 }");
    const found = skipping(spec, specOf(FIVE), { orders: "124 1234", solo: "3 1" });
    const steps = plan(spec, found);
    expect(checkSkipped(spec, found)).toMatchObject([{ severity: "warning" }]);
    expect(refusals(spec, found)).toEqual([]);
    expect(updatesOf(steps).map(({ place }) => place.id)).toEqual([2, 4, 5, 1]);
    expect(steps[0]).toMatchObject({ kind: "record", roster: { length: 5 } });
    expect(steps.at(-1)).toMatchObject({ gate: { members: { length: 2 }, brokers: { length: 4 }, excused: [3] } });
  });

  test("names what each restart would take down", () => {
    const found = skipping(THREE, THREE, { orders: "123", pairs: "13" });
    expect(refusals(THREE, found, planRestart(THREE, found, [1]))).toEqual([
      "node 1 (a) would leave ZooKeeper without a quorum.",
      "node 1 (a) would take 1 partition (pairs-0) offline.",
      "node 1 (a) would leave 1 partition (orders-0) below min.insync.replicas, where writes with acks=all fail.",
    ]);
    const spec = specOf("1=a 2=b 3=c", "settings: { log.retention.hours: 1 }");
    expect(
      refusals(spec, { ...skipping(spec, THREE, { orders: "123" }), topicMinIsr: new Map([["orders", 1]]) }),
    ).toEqual([]);
  });

  test("restarts nothing while the dead broker is still registered", () => {
    const found = skipping(THREE, THREE, {});
    const brokers = new Map(
      [...found.cluster.brokers].map(([address, view]) => [address, { ...view, brokers: THREE.nodes }]),
    );
    expect(planRestart(THREE, found, [1])[0]?.kind).toBe("roll");
    const early = { ...found, cluster: { ...found.cluster, brokers } };
    expect(planRestart(THREE, early, [1])[0]).toMatchObject({ kind: "check", gate: { vacant: 3 } });
  });

  test("adds a broker, but moves no node", () => {
    const codes = (hosts: string) =>
      checkSkipped(specOf(hosts), skipping(specOf(hosts), THREE, {})).map(({ code }) => code);
    expect(codes("1=a 2=b 3=c 4=d")).toEqual(["skipped"]);
    expect(codes("1=a 2=d 3=c")).toEqual(["skipped", "skip-hosts"]);
  });
});
