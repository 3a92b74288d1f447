// @tier release
import { describe, expect, test } from "vitest";
import { RELEASE, serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { preflight } from "../preflight/preflight.ts";
import { checkSharedReplicas } from "../preflight/shared-hosts.ts";
import { checkDowntime } from "../preflight/skip.ts";
import { actionText } from "./describe.ts";
import { absence, obstacle } from "./gate.ts";
import { planDeploy } from "./plan.ts";
import { planRestart } from "./restart.ts";
import { updatesOf } from "./steps.ts";

const [SINGLE, DOUBLE] = ["1=a 2=b 3=c", "1=a*2 2=b*2 3=c*2"];
const [ONE, TWO] = [specOf(SINGLE), specOf(DOUBLE)];
const NEWER = { ...RELEASE, version: "1.3.0", fingerprint: "def" };
const RUNNING = { running: TWO, replicas: [1, 2002, 2003] };
const CHANGED = specOf(DOUBLE, "settings: { num.partitions: 4 }");

const plan = (spec, situation, release = RELEASE) =>
  planDeploy({ spec, units: UNITS, release }, surveyOf(spec, situation));
const factsOf = (id: number) => serverFacts(TWO, TWO.nodes[id - 1].address, TWO.nodes[id - 1]);
const withUnits = (id: number, services: string[], change: object) => {
  const { units } = factsOf(id);
  return { units: { ...units, ...Object.fromEntries(services.map((one) => [one, { ...units[one], ...change }])) } };
};
const withEntries = (id: number, path: string, change: object) => ({
  directories: factsOf(id).directories.map((one) => (one.path === path ? { ...one, ...change } : one)),
});
const skipping = (survey, id: number) => ({
  ...survey,
  servers: survey.servers.map((one) =>
    one.place.id === id ? { ...one, failure: { kind: "skipped", detail: "" } } : one,
  ),
});

function outline(steps): string[] {
  return steps.flatMap((step) => {
    if (step.kind === "drain" || step.kind === "abandon") return `${step.kind} ${step.brokers.join()}`;
    if (step.kind === "retire") return `${step.place.address}: retire ${step.services.join()}`;
    if (step.kind === "stop") return `stop ${step.service}`;
    return step.updates?.map((one) => `${one.place.address}: ${actionText({ ...one, enable: [] })}`) ?? [];
  });
}

/** For each update, whether the settings that it writes have a rack. */
const racks = (steps) =>
  updatesOf(steps).map(({ files }) => files.some(({ file }) => file.content.includes("\nbroker.rack=")));

describe("deploy", () => {
  test("starts all brokers of a new cluster at once, and then has nothing to do", () => {
    expect(outline(plan(TWO, {}))).toEqual(
      ["a", "b", "c"].map((one) => `${one}: start zookeeper and kafka and kafka-2`),
    );
    expect(plan(TWO, RUNNING)).toEqual([]);
  });

  test("restarts a host's brokers together, behind a gate that has every broker", () => {
    const steps = plan(CHANGED, RUNNING);
    expect(outline(steps)).toEqual(["b", "c", "a"].map((one) => `${one}: restart kafka and kafka-2`));
    const [update] = updatesOf(steps);
    const down = surveyOf(TWO, { running: TWO, facts: { b: withUnits(2, ["kafka-2"], { state: "failed" }) } }).cluster;
    expect(obstacle(surveyOf(TWO, RUNNING).cluster, update.gate)).toBeUndefined();
    expect([obstacle(down, update.gate), absence(down, update)]).toEqual(Array(2).fill("broker 2002 does not respond"));
  });

  test("starts a broker that is down without the others of its host", () => {
    const facts = { b: withUnits(2, ["kafka-2"], { state: "failed" }) };
    expect(outline(plan(TWO, { ...RUNNING, facts }))).toEqual(["b: start kafka-2"]);
    const [upgrade] = updatesOf(plan(TWO, { ...RUNNING, facts }, NEWER));
    expect(upgrade.start).toEqual(["zookeeper", "kafka", "kafka-2"]);
    expect(obstacle(surveyOf(TWO, { ...RUNNING, facts }).cluster, upgrade.gate)).toBeUndefined();
  });

  test("gives every broker a rack before the first further one starts", () => {
    const steps = plan(specOf("1=a*2 2=b 3=c 4=d*2"), { running: ONE });
    expect(outline(steps)).toEqual([
      "d: start kafka",
      ...["b", "c", "d", "a"].map((one) => `${one}: restart kafka`),
      "a: start kafka-2",
      "d: start kafka-2",
    ]);
    expect(racks(steps)).toEqual([false, true, true, true, true, true, true]);
  });

  test("adds brokers after an upgrade, whose gates do not wait for them", () => {
    const steps = plan(specOf("1=a*3 2=b*3 3=c*2"), RUNNING, NEWER);
    expect(outline(steps).slice(3)).toEqual(["a: start kafka-3", "b: start kafka-3"]);
    expect(obstacle(surveyOf(TWO, RUNNING).cluster, updatesOf(steps)[0].gate)).toBeUndefined();
  });

  test("drains brokers before it removes them, and takes the racks away last", () => {
    const steps = plan(specOf(`${SINGLE} 4=d`), RUNNING);
    expect(outline(steps)).toEqual([
      "d: start kafka",
      "drain 2001,2002,2003",
      ...["a", "b", "c"].map((one) => `${one}: retire kafka-2`),
      ...["b", "c", "d", "a"].map((one) => `${one}: restart kafka`),
    ]);
    expect(racks(steps)).toEqual([true, false, false, false, false]);
  });

  test("drains all brokers of a host that leaves", () => {
    expect(outline(plan(TWO, { running: specOf(`${DOUBLE} 4=d*2`) }))).toEqual([
      "drain 4,2004",
      "d: retire kafka,kafka-2",
    ]);
  });

  test("replaces a dead server once none of its brokers is registered", () => {
    const [running, spec] = [specOf(`${DOUBLE} 4=d*2`), specOf(`${DOUBLE} 4=e*2`)];
    const situation = { running, dead: ["d"], replicas: [1, 2, 2004] };
    const steps = plan(spec, situation);
    expect(outline(steps)).toEqual(["e: start kafka and kafka-2"]);
    const { gate } = steps.find((step) => step.gate?.vacant === 4);
    expect(obstacle(surveyOf(spec, situation).cluster, gate)).toBeUndefined();
    const facts = { d: { units: serverFacts(running, "d", running.nodes[3]).units } };
    facts.d.units.kafka.state = "failed";
    expect(obstacle(surveyOf(spec, { running, facts }).cluster, gate)).toBe(
      "the former broker 2004 is still registered",
    );
  });

  test("drains the brokers that a smaller replacement lacks", () => {
    const steps = plan(specOf(`${DOUBLE} 4=e`), { running: specOf(`${DOUBLE} 4=d*2`), replicas: [1, 2, 2004] });
    expect(outline(steps)).toEqual(["drain 2004", "d: retire kafka-2", "d: retire kafka", "e: start kafka"]);
  });

  test("holds back a broker that has lost an only copy", () => {
    const b = {
      ...withUnits(2, ["kafka-2"], { state: "failed" }),
      ...withEntries(2, "/opt/kafka/logs-2", { entries: [] }),
    };
    expect(outline(plan(TWO, { running: TWO, replicas: [2002], facts: { b } }))).toEqual([
      "abandon 2002",
      "b: start kafka-2",
    ]);
  });

  test("stops every broker for a swap that takes a full stop", () => {
    const spec = specOf(DOUBLE, "engine: apache\ntarball: k.tgz\nsettings: { inter.broker.protocol.version: '3.9' }");
    const release = { engine: "apache", version: "3.9.1", build: undefined, fingerprint: "k" };
    expect(outline(plan(spec, RUNNING, release)).slice(0, 4)).toEqual([
      "stop kafka-2",
      "stop kafka",
      "stop zookeeper",
      "a: start zookeeper and kafka and kafka-2",
    ]);
  });

  test("does not wait for any broker of a skipped host, and names the outage", () => {
    const survey = skipping(surveyOf(CHANGED, { ...RUNNING, dead: ["c"] }), 3);
    const steps = planDeploy({ spec: CHANGED, units: UNITS, release: RELEASE }, survey);
    expect(updatesOf(steps).map(({ gate }) => obstacle(survey.cluster, gate))).toEqual([undefined, undefined]);
    expect(checkDowntime(CHANGED, survey, steps).map(({ message }) => message)).toEqual(
      Array(2).fill(expect.stringContaining("(orders-0) below min.insync.replicas")),
    );
  });
});

test("restart takes all services of a node", () => {
  expect(outline(planRestart(TWO, surveyOf(TWO, RUNNING), [2]))).toEqual([
    "b: restart zookeeper and kafka and kafka-2",
  ]);
});

describe("preflight", () => {
  const codesIn = (spec, survey) =>
    preflight({ spec, units: UNITS }, survey, { offer: undefined, findings: [] })
      .flatMap(({ findings }) => findings)
      .map(({ code }) => code);
  const codes = (spec, situation) => codesIn(spec, surveyOf(spec, situation));

  test("passes a healthy cluster, more brokers and fewer", () => {
    expect([codes(TWO, RUNNING), codes(TWO, { running: ONE }), codes(ONE, { running: TWO, replicas: [2002] })]).toEqual(
      [[], [], []],
    );
  });

  test.each([
    ["port-in-use", ONE, { listeningPorts: [9192] }],
    [
      "other-disk",
      TWO,
      withEntries(2, "/opt/kafka/logs-2", {
        exists: false,
        space: { device: 2, freeBytes: 2 ** 36, totalBytes: 2 ** 37 },
      }),
    ],
    ["id-mismatch", TWO, withEntries(2, "/opt/kafka/logs-2", { owner: { brokerId: 2, clusterId: "one" } })],
    ["foreign-unit", TWO, withUnits(2, ["kafka-2"], { command: "start.sh /etc/other.properties" })],
  ])("finds %s", (code, running, b) => {
    expect(codes(TWO, { running, facts: { b } })).toEqual([code]);
  });

  test("warns of more memory than the server has", () => {
    const spec = specOf(DOUBLE, "environment: { kafka: { ODRADEK_MEMORY: 6g } }");
    const facts = { a: { memoryBytes: 2 ** 33 }, b: { memoryBytes: 2 ** 34 } };
    expect(codes(spec, { ...RUNNING, facts })).toEqual(["memory-overcommitted"]);
  });

  test("refuses to give up the only copy on a further broker", () => {
    const down = { b: withUnits(2, ["kafka-2"], { state: "failed" }) };
    expect(codes(ONE, { running: TWO, replicas: [2002], facts: down })).toEqual(["only-replica"]);
    expect(codes(specOf("1=a*2 2=b*2 3=d*2"), { running: TWO, replicas: [3, 2003] })).toEqual(["only-replica"]);
  });

  test("refuses fewer brokers along with other changes, and in a stopped cluster", () => {
    expect(codes(specOf("1=a 2=b 3=d"), RUNNING)).toEqual(["brokers-and-more"]);
    expect(codes(specOf(SINGLE, "engine: apache\ntarball: k.tgz\nkraft: true"), RUNNING)).toContain("brokers-and-more");
    const destroyed = (id: number) => ({
      ...withUnits(id, ["zookeeper", "kafka", "kafka-2"], { isLoaded: false, state: "inactive" }),
      ...withEntries(id, "/opt/kafka/logs-2", { entries: ["meta.properties", ...(id === 2 ? ["orders-0"] : [])] }),
    });
    const facts = { a: destroyed(1), b: destroyed(2), c: destroyed(3) };
    expect([codes(ONE, { ...RUNNING, facts }), codes(TWO, { ...RUNNING, facts })]).toEqual([["brokers-stopped"], []]);
  });

  test("refuses the first further broker while a node is skipped", () => {
    expect(codesIn(TWO, skipping(surveyOf(TWO, { running: ONE, dead: ["c"] }), 3))).toContain("skip-brokers");
  });

  test("warns before it restarts two replicas of a partition together", () => {
    const found = (replicas: number[]) =>
      checkSharedReplicas(surveyOf(CHANGED, { running: TWO, replicas }), plan(CHANGED, RUNNING)).map(
        ({ code }) => code,
      );
    expect([found([1, 2001, 2]), found([1, 2002, 3])]).toEqual([["replicas-share-machine"], []]);
  });
});
