// @tier gate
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
import { stepTitle } from "../plan/describe.ts";
import { obstacle } from "../plan/gate.ts";
import { planDeploy } from "../plan/plan.ts";
import { withSafeMinIsr } from "../plan/replicas.ts";
import { planRestart } from "../plan/restart.ts";
import { updatesOf, type Step } from "../plan/steps.ts";
import type { ServerFacts, SiteFacts } from "../survey/facts.ts";
import { checkOnlyCopies, checkRoom } from "./replicas.ts";
import { checkRestart } from "./restart.ts";
import { checkDowntime, checkSkipped } from "./skip.ts";

const [ONE, THREE] = [specOf("1=a"), specOf("1=a 2=b 3=c")];
const FIVE = "1=a 2=b 3=c 4=d 5=e";
const OFFSETS = "__consumer_offsets";

/** Each partition is written as its replicas, and after a slash its ISR if that differs. */
function survey(spec: ClusterSpec, situation: Situation, layout: Record<string, string>): SiteFacts {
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

/** The server at `address` with its broker stopped, and perhaps retired or with one directory emptied. */
function stopped(address: string, change: { isLoaded?: boolean; empty?: string }, spec = THREE): ServerFacts {
  const { isLoaded = true, empty } = change;
  const facts = serverFacts(
    spec,
    address,
    spec.nodes.find((node) => node.address === address),
  );
  return {
    ...facts,
    units: { ...facts.units, kafka: { ...facts.units.kafka, isLoaded, state: "inactive" } },
    directories: facts.directories.map((one) => ({
      ...one,
      entries: one.path === empty ? [] : [...one.entries, "orders-0"],
    })),
  };
}

const plan = (spec: ClusterSpec, found: SiteFacts): Step[] =>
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
  const apache = (hosts: string) => specOf(hosts, "engine: apache\ntarball: k.tgz");
  const [APACHE_ONE, APACHE_THREE] = [apache("1=a"), apache("1=a 2=b 3=c")];

  test("Odradek's brokers get no min.insync.replicas, and a swap to Apache keeps the minimum of three replicas", () => {
    const narrow = survey(THREE, { running: ONE }, { orders: "1" });
    expect([minIsrChanges(plan(THREE, narrow)), withSafeMinIsr(THREE, narrow).warnings]).toEqual([[], []]);
    const swap = survey(APACHE_THREE, { running: THREE }, { orders: "123", pair: "12" });
    expect(minIsrChanges(plan(APACHE_THREE, swap))).toEqual(["2", "2", "2"]);
  });

  test("growing adds replicas to the offsets before it raises min.insync.replicas", () => {
    const steps = plan(APACHE_THREE, survey(APACHE_THREE, { running: APACHE_ONE }, { [OFFSETS]: "1 1" }));
    expect(outline(steps)).toEqual([`Change ${OFFSETS} to 3 replicas`, "roll"]);
    expect(minIsrChanges(steps)).toEqual(["2"]);
  });

  test("min.insync.replicas is not raised over a topic without a replica to spare, and not lowered for one", () => {
    const found = survey(APACHE_THREE, { running: apache("1=a 2=b") }, { orders: "12", own: "1" });
    const topicMinIsr = new Map([["own", 1]]);
    expect(minIsrChanges(plan(APACHE_THREE, found))).toEqual([]);
    expect(withSafeMinIsr(APACHE_THREE, { ...found, topicMinIsr }).warnings).toEqual([
      expect.stringContaining(": orders."),
    ]);
    expect(plan(APACHE_THREE, survey(APACHE_THREE, { running: APACHE_THREE }, { orders: "1" }))).toEqual([]);
  });

  test.each([true, false])("growing again does not trust the files of drained brokers (with units: %s)", (isLoaded) => {
    const facts = { b: stopped("b", { isLoaded }), c: stopped("c", { isLoaded }) };
    const found = survey(THREE, { running: ONE, facts }, { orders: "1" });
    expect(withSafeMinIsr(APACHE_THREE, found).warnings).toEqual([expect.stringContaining("stays 1")]);
    const strict = specOf("1=a 2=b 3=c", "settings: { min.insync.replicas: 2 }");
    expect(checkRoom(strict, found)).toMatchObject([{ code: "min-isr-too-high" }]);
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

  const emptied = stopped("c", { empty: "/opt/kafka/logs" });
  const cold = { a: stopped("a", {}), b: stopped("b", {}) };

  test.each<[string, string, Situation]>([
    ["lost its log directory", "1=a 2=b 3=c", { facts: { ...cold, c: emptied } }],
    ["was installed anew", "1=a 2=b 3=c", { facts: { ...cold, c: serverFacts(THREE, "c") } }],
    ["is dead and replaced", "1=a 2=b 3=d", { facts: cold, dead: ["c"] }],
  ])("are looked for by the survivors if all brokers are down and one %s", (_, hosts, situation) => {
    const spec = specOf(hosts);
    const found = surveyOf(spec, { running: THREE, ...situation });
    expect(checkOnlyCopies(spec, found)).toMatchObject([
      { severity: "problem", message: expect.stringMatching(/^node 3 .*unknown/) },
    ]);
    const order = plan(spec, found).flatMap((step): unknown[] =>
      step.kind === "abandon"
        ? [step]
        : updatesOf([step]).flatMap(({ place, start }) => (start.includes("kafka") ? place.id : [])),
    );
    expect(order.slice(0, 4)).toEqual([1, 2, { kind: "abandon", brokers: [3], partitions: undefined }, 3]);
  });

  test("are looked for only when every survivor knows the partitions", () => {
    const steps = plan(THREE, surveyOf(THREE, { running: THREE, facts: { ...cold, c: emptied } }));
    const check = steps[steps.findIndex(({ kind }) => kind === "abandon") - 1];
    const after = (known: Record<string, string>) =>
      check?.kind === "check" &&
      obstacle(survey(THREE, { running: THREE, facts: { c: emptied } }, known).cluster, check.gate);
    expect(after({})).toBe("the brokers do not know all partitions yet");
    expect(after(layout)).toBeUndefined();
  });

  test("are drained from a dead host that is removed from a stopped cluster", () => {
    const spec = specOf("1=a 2=b");
    const steps = plan(spec, surveyOf(spec, { running: THREE, facts: cold, dead: ["c"] }));
    expect(steps).toContainEqual({ kind: "drain", brokers: [3], areTopicsUnknown: true });
  });

  test("can't be on a host that is added to a stopped cluster", () => {
    const spec = specOf("1=a 2=b 3=c 4=d");
    expect(checkOnlyCopies(spec, surveyOf(spec, { running: THREE, facts: { ...cold, c: stopped("c", {}) } }))).toEqual(
      [],
    );
  });

  test("may have been in one of several log directories", () => {
    const spec = specOf("1=a 2=b 3=c", "paths: { logDirs: [/data/1, /data/2] }");
    const found = survey(spec, { running: spec, facts: { c: stopped("c", { empty: "/data/2" }, spec) } }, layout);
    expect(checkOnlyCopies(spec, found)).toMatchObject([{ code: "only-replica" }]);
  });

  test.each([{}, cold])("keep restart from starting their emptied holder, and no other node (%#)", (others) => {
    const found = survey(THREE, { running: THREE, facts: { ...others, c: emptied } }, layout);
    const refusal = { severity: "problem", fix: expect.stringContaining("odradek deploy with --accept-data-loss") };
    expect(checkRestart(THREE, found, [3])).toMatchObject([refusal]);
    expect(checkRestart(THREE, found, [1, 2, 3])).toMatchObject([refusal]);
    expect(checkRestart(THREE, found, [1])).toEqual([]);
  });

  test("of the znodes keep restart from starting an empty member without a quorum", () => {
    const found = surveyOf(THREE, { running: THREE, facts: { c: { isUnsynced: true } } });
    expect(checkRestart(THREE, found, [3])).toEqual([]);
    const down = { ...found, cluster: { ...found.cluster, members: new Map() } };
    expect(checkRestart(THREE, down, [3])).toMatchObject([{ code: "empty-member" }]);
  });
});

describe("--skip", () => {
  function skipping(spec: ClusterSpec, running: ClusterSpec, layout: Record<string, string>): SiteFacts {
    const found = survey(spec, { running, dead: ["c"] }, layout);
    const servers = found.servers.map((one) =>
      one.failure ? { ...one, failure: { kind: "skipped" as const, detail: "" } } : one,
    );
    return { ...found, servers };
  }
  const refusals = (spec: ClusterSpec, found: SiteFacts, steps = plan(spec, found)) =>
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
