// @tier gate
import { describe, expect, test } from "vitest";
import { RELEASE, serverFacts, specOf, surveyOf, UNITS } from "../../../../test/support/deploy/surveys.ts";
import { brokerAddresses } from "../cluster-file/brokers.ts";
import { chooseVoters } from "../cluster-file/racks.ts";
import { withPresentMembers } from "../identity/present-members.ts";
import { kraftBrokerSettings } from "../kraft/settings.ts";
import { nodeFiles } from "../node-files/files.ts";
import { brokerSettings } from "../node-files/settings.ts";
import { checkChanges } from "../preflight/changes.ts";
import { registryInstances } from "../schema-registry/companion.ts";
import { registryUrls } from "../schema-registry/urls.ts";
import { planDeploy } from "./plan.ts";
import { rackReport } from "./rack-report.ts";
import { widenings } from "./replicas.ts";
import { updatesOf } from "./steps.ts";

const SIX = "1=a@x 2=b@x 3=c@y 4=d@y 5=e@z 6=f@z";
const ROOMS = "1=a@x 2=b@x 3=c@y 4=d@y";
const STRETCHED = `${ROOMS} 5=e@z*0`;
const KRAFT = "engine: apache\ntarball: k.tgz\nkraft: true";
const FIRST_THREE = "1=a@x! 2=b@x! 3=c@y! 4=d@y 5=e@z 6=f@z";

const votersOf = ({ nodes }) => nodes.filter((node) => node.isMember || node.isController).map(({ id }) => id);
const found = (spec, situation) => withPresentMembers({ spec }, surveyOf(spec, situation).servers).spec;
const plan = (spec, situation?, release = RELEASE) =>
  planDeploy({ spec, units: UNITS, release }, surveyOf(spec, situation));
const problems = (spec, situation) =>
  checkChanges(spec, surveyOf(spec, situation)).flatMap(({ severity, code }) => (severity === "problem" ? code : []));
const onAll = (spec, change) =>
  Object.fromEntries(spec.nodes.map((node) => [node.address, change(serverFacts(spec, node.address, node))]));
const destroyed = (spec) => onAll(spec, () => ({ units: serverFacts(spec, "").units, roster: [] }));

describe("the members", () => {
  test.each([
    [SIX, [1, 3, 5]],
    [ROOMS, [1, 2, 3]],
    [STRETCHED, [1, 3, 5]],
    ["1=a@x 2=b@x! 3=c@y 4=d@y 5=e@z", [2, 3, 5]],
    [`${ROOMS} 5=e*0`, [1, 3, 5]],
    ["1=a 2=b 3=c 4=d", [1, 2, 3]],
  ])("of a new cluster %s are %j", (hosts, ids) => expect(votersOf(found(specOf(hosts), {}))).toEqual(ids));

  test.each(["", KRAFT])("of an existing cluster stay, whatever is left of it: %j", (more) => {
    const [running, spec] = [specOf(FIRST_THREE, more), specOf(SIX, more)];
    const withoutData = onAll(running, ({ directories }) => ({ directories: directories.slice(0, 1) }));
    for (const situation of [{}, { dead: ["a", "b", "c"] }, { facts: destroyed(running) }, { facts: withoutData }])
      expect(votersOf(found(spec, { running, ...situation }))).toEqual([1, 2, 3]);
    expect(votersOf(found(specOf(SIX.replace("b", "new"), more), { running, dead: ["b"] }))).toEqual([1, 2, 3]);
  });

  test("that share a rack get advice, and move only when the file says so", () => {
    const situation = { running: specOf(FIRST_THREE), replicas: [1, 3, 5] };
    const spec = found(specOf(SIX), situation);
    expect(plan(spec, situation)).toEqual([]);
    expect(rackReport(spec, surveyOf(spec, situation)).findings).toMatchObject([
      { code: "rack-holds-quorum", severity: "warning", fix: expect.stringContaining("zookeeper: true") },
    ]);
    expect(votersOf(found(specOf(`${SIX}!`), situation))).toEqual([1, 3, 6]);
  });

  test("are the same for a run that continues an interrupted change", () => {
    const subsets = (ids) => ids.reduce((all, id) => [...all, ...all.map((some) => [...some, id])], [[]]);
    for (const { nodes } of [specOf(SIX), specOf(`${SIX}!`), specOf(STRETCHED)]) {
      const goalFrom = (ids) => new Set(chooseVoters(nodes, ids).map(({ id }) => id));
      for (const before of subsets([1, 2, 3, 4, 5, 6])) {
        const goal = goalFrom(before);
        const staying = before.filter((id) => goal.has(id));
        const changing = [...before, ...goal].filter((id) => !staying.includes(id));
        for (const some of subsets(changing)) expect(goalFrom([...staying, ...some])).toEqual(goal);
      }
    }
  });
});

describe("a host with brokers: 0", () => {
  const spec = specOf(STRETCHED);
  const startedOnIt = (steps) => updatesOf(steps).flatMap(({ place, start }) => (place.id === 5 ? start : []));

  test.each([
    ["1=a 2=b*0", "replicas: 2", "replicas: expected at most 1, the number of hosts with a broker"],
    ["1=a 2=b*0", "settings: { default.replication.factor: 2 }", "expected at most 1"],
    ["1=a 2=b*0", "backup: { host: 2, directory: /b }", "host 2 has no broker"],
    ["1=a 2=b*0,zookeeper:\tfalse", "", "this host would run nothing"],
  ])("is refused in %s with %j", (hosts, more, message) => expect(() => specOf(hosts, more)).toThrow(message));

  test("gets only a member, or only a controller", () => {
    expect(startedOnIt(plan(spec))).toEqual(["zookeeper"]);
    expect(startedOnIt(plan(spec, { running: spec }, { ...RELEASE, fingerprint: "new" }))).toEqual(["zookeeper"]);
    expect(plan(spec, { running: spec })).toEqual([]);
    const kraft = specOf(STRETCHED, KRAFT);
    expect(new Set(nodeFiles(kraft, kraft.nodes[4], UNITS).map(({ service }) => service))).toEqual(
      new Set(["kafka-controller"]),
    );
  });

  test("has no registry, and no address for clients", () => {
    const own = specOf(STRETCHED, "registry: true");
    const instances = registryInstances({ spec: own, units: UNITS }, surveyOf(own));
    expect([instances.length, registryUrls(own).length, brokerAddresses(own).length]).toEqual([4, 4, 4]);
    expect(instances[0].files[0].file.content).toContain("--replication-factor 4");
  });

  test("is not taken for a lost broker when the cluster is stopped", () => {
    expect(problems(spec, { running: spec, facts: destroyed(spec) })).toEqual([]);
  });

  test("has its broker drained, but only in a running cluster", () => {
    const running = specOf(`${ROOMS} 5=e@z`);
    const steps = plan(spec, { running, replicas: [1, 3, 5] });
    expect(steps.filter(({ kind }) => kind === "drain" || kind === "retire")).toMatchObject([
      { brokers: [5] },
      { services: ["kafka"] },
    ]);
    const facts = destroyed(running);
    facts.e.directories = serverFacts(running, "e", running.nodes[4]).directories.map((one) => ({
      ...one,
      hasSegments: true,
    }));
    expect(problems(spec, { running, facts })).toEqual(["brokers-stopped"]);
  });

  test("may be an emptied clone, whose broker needs no drain", () => {
    const running = specOf(ROOMS);
    const { units } = serverFacts(spec, "e");
    const kafka = { ...serverFacts(running, "a", running.nodes[0]).units.kafka, state: "inactive" };
    const situation = { running, facts: { e: { units: { ...units, kafka } } } };
    expect(problems(spec, situation)).toEqual([]);
    expect(plan(spec, situation).find(({ kind }) => kind === "drain" || kind === "retire")).toMatchObject({
      place: { id: 5 },
      services: ["kafka"],
    });
  });

  test("brings no old metadata into a new cluster", () => {
    const replaced = specOf("1=p@x 2=q@x 3=r@y 4=s@y 5=e@z*0");
    expect(problems(replaced, { running: spec, dead: ["a", "b", "c", "d"] })).toEqual(["brokers-lost"]);
  });
});

test.each([
  [STRETCHED, "", 4, 2],
  [ROOMS, "replicas: 4", 4, 2],
  [ROOMS, "", 3, 2],
  ["1=a@x 2=b@x 3=c@y 4=d@z*0", "", 3, 2],
  ["1=a@x 2=b@y 3=c@z*0", "", 2, 1],
])("%s with %j has %i replicas, of which %i must be in sync", (hosts, more, factor, minIsr) => {
  const [spec, kraft] = [specOf(hosts, more), specOf(hosts, `${KRAFT}\n${more}`)];
  const settings = [...brokerSettings({ ...spec, engine: "apache" }, spec.nodes[0], []).values()];
  const values = (pattern) => settings.filter(({ key }) => pattern.test(key)).map(({ value }) => Number(value));
  expect([values(/\.factor$/), values(/min\.i/)]).toEqual([
    [factor, factor, factor],
    [minIsr, minIsr],
  ]);
  const shareState = kraftBrokerSettings(kraft, kraft.nodes[0]).get("share.coordinator.state.topic.replication.factor");
  expect(Number(shareState?.value ?? 3)).toBe(factor);
});

test("two rooms may have several brokers on a host, once they have four replicas", () => {
  const hosts = ROOMS.replace("@x", "@x*2");
  const onePerRack = (spec) => brokerSettings(spec, spec.nodes[0], []).has("odradek.one.replica.per.rack");
  expect(() => specOf(hosts)).toThrow("or set replicas: 4");
  expect([4, 2].map((count) => onePerRack(specOf(hosts, `replicas: ${count}`)))).toEqual([false, true]);
});

test("two rooms that get a third member get four replicas of their internal topics", () => {
  const spec = specOf(STRETCHED, "registry: true");
  const survey = surveyOf(spec, { running: specOf(ROOMS) });
  const { topics } = survey.cluster.brokers.get("a");
  const internal = ["__consumer_offsets", "__transaction_state", "_schemas"];
  for (const name of internal) topics.push({ ...topics[0], name });
  expect(widenings(spec, survey)).toMatchObject(internal.map((topic) => ({ topic, factor: 4 })));
  expect(widenings(specOf(ROOMS, "registry: true"), survey)).toEqual([]);
});

describe("the plan's report on racks", () => {
  const report = (hosts, situation?) => rackReport(specOf(hosts), surveyOf(specOf(hosts), situation));

  test.each(["1=a 2=b 3=c", "1=a@x 2=b@x 3=c@x", "1=a*2 2=b*2 3=c*2"])("is absent for %s", (hosts) => {
    expect(report(hosts)).toBeUndefined();
  });

  test("judges the members, the defaults and the existing topics", () => {
    expect([report(SIX).findings, report(STRETCHED).findings]).toEqual([[], []]);
    expect(report(ROOMS).findings.map(({ code }) => code)).toEqual(["rack-holds-quorum", "rack-unsafe-defaults"]);
    const { losses } = report(STRETCHED, { running: specOf(ROOMS), replicas: [1, 2, 3] });
    expect(losses.map(({ unwritableTopics }) => unwritableTopics)).toEqual([["orders"], [], []]);
  });

  test("warns of two spellings of a rack, also on a host without a broker", () => {
    for (const hosts of ["1=a@x 2=b@X 3=c@y", `${ROOMS} 5=e@X*0`])
      expect(report(hosts).findings).toContainEqual(expect.objectContaining({ code: "similar-racks" }));
  });

  test("names the topics that it can't judge, because the plan moves them", () => {
    expect(report(STRETCHED, { running: specOf(SIX), replicas: [1, 6] }).lines.join()).toContain(
      "orders are not known yet",
    );
  });
});
