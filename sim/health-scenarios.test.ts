// @tier release
import { expect, test } from "vitest";
import { diagnose } from "../src/admin/doctor/diagnose.ts";
import { clusterHealth } from "../src/admin/health/facts.ts";
import type { Health } from "../src/admin/health/health.ts";
import type { HealthLevel } from "../src/admin/health/predicates.ts";
import { surveyCluster } from "../src/admin/health/survey.ts";
import { surveyedStatus } from "../src/cli/odradek/health/status.ts";
import { clusterStatus } from "../src/run/local-cluster/status.ts";
import { services } from "../src/console/routes/cluster/services.ts";
import { overviewOf } from "../src/console/routes/cluster/views.ts";
import { openContext } from "../src/console/server/context.ts";
import { topicSummaries, topicView, type TopicSummary } from "../src/console/views/topics.ts";
import { obstacle } from "../src/run/deploy/plan/gate.ts";
import { planRestart } from "../src/run/deploy/plan/restart.ts";
import { updatesOf } from "../src/run/deploy/plan/steps.ts";
import { checkAvailability } from "../src/run/deploy/preflight/availability.ts";
import { viewCluster } from "../src/run/deploy/survey/cluster-view.ts";
import type { Host } from "../src/host/host.ts";
import { ignoreOperational, OperationalError, relayed } from "../src/lib/error.ts";
import { PrintedIo } from "../test/support/commands/admin-io.ts";
import { specOf, surveyOf } from "../test/support/deploy/surveys.ts";
import { watched } from "../test/support/simulated/watched-console.ts";
import { Scenario } from "./kafka/scenario.ts";

/** Every view of health, while each source of its facts is missing, stale or hung. */

const IDS = [1, 2, 3];
const SPEC = specOf("1=kafka1 2=kafka2 3=kafka3");
const [KAFKA, ZOOKEEPER] = [9092, 2181];
const at = (port: number) => IDS.map((id) => ({ host: `kafka${id}`, port }));
const TARGET = { bootstrap: at(KAFKA), zookeeper: { servers: at(ZOOKEEPER), chroot: "" }, brokerIds: IDS };
const TIMEOUT_MS = 500;
/** Sessions outlast a look at the cluster, so that the metadata is as stale as it can be. */
const SETTINGS = [
  "min.insync.replicas=2",
  "default.replication.factor=3",
  "offsets.topic.replication.factor=3",
  "zookeeper.session.timeout.ms=10000",
  "replica.lag.time.max.ms=600000",
];

/** Servers are named as in "b1 m3", for broker 1 and member 3. */
interface Fault {
  readonly killed?: string;
  readonly paused?: string;
  /** These brokers go on responding, without ZooKeeper. */
  readonly cutFromZooKeeper?: string;
  /** The error with which only the operator's connections to these servers fail. */
  readonly hidden?: readonly [servers: string, code: string];
}

/** `starts`: it first restarts, without a gate, what the cluster does not rely on. `waits`: its first gate is closed. */
type Restart = "rolls" | "waits" | "starts" | "needs consent";

/** `health` is what both kinds of status and the doctor say. `badge` is that of a topic which broker 1 leads. */
type Row = [name: string, fault: Fault, health: Health, overview: HealthLevel, badge: string, restart: Restart];

const ALL = "b1 b2 b3 m1 m2 m3";
const ROWS: Row[] = [
  ["nothing is wrong", {}, "healthy", "healthy", "in sync", "rolls"],
  ["a follower is dead", { killed: "b3" }, "down", "degraded", "under-replicated", "starts"],
  ["a follower hangs", { paused: "b3" }, "down", "degraded", "under-replicated", "starts"],
  ["a broker is stale", { cutFromZooKeeper: "b3" }, "down", "degraded", "under-replicated", "starts"],
  ["a member is dead", { killed: "m1" }, "down", "degraded", "in sync", "starts"],
  ["a member hangs", { paused: "m1" }, "down", "degraded", "in sync", "waits"],
  ["all members are dead", { killed: "m1 m2 m3" }, "down", "degraded", "in sync", "starts"],
  ["all members hang", { paused: "m1 m2 m3" }, "down", "degraded", "in sync", "waits"],
  ["two nodes die with the leader", { killed: "b1 b2 m1 m2" }, "down", "unavailable", "unavailable", "starts"],
  ["two nodes hang with the leader", { paused: "b1 b2 m1 m2" }, "down", "unavailable", "unavailable", "starts"],
  ["two nodes die with the followers", { killed: "b2 b3 m2 m3" }, "down", "degraded", "unwritable", "starts"],
  ["all brokers are dead", { killed: "b1 b2 b3" }, "down", "unreachable", "no response", "starts"],
  ["all brokers hang", { paused: "b1 b2 b3" }, "down", "unreachable", "no response", "needs consent"],
  ["everything is dead", { killed: ALL }, "down", "unreachable", "no response", "starts"],
  ["everything hangs", { paused: ALL }, "down", "unreachable", "no response", "needs consent"],
  ["ssh fails", { hidden: [ALL, "ERR_SSH"] }, "unknown", "unreachable", "no response", "needs consent"],
  ["no tunnel opens", { hidden: [ALL, "ERR_SSH_TUNNEL"] }, "unknown", "unreachable", "no response", "needs consent"],
  ["one node's tunnels fail", { hidden: ["b3 m3", "ERR_SSH_TUNNEL"] }, "unknown", "degraded", "unknown", "starts"],
  [
    "the members' certificates are not trusted",
    { hidden: ["m1 m2 m3", "ERR_TLS_UNTRUSTED"] },
    "unknown",
    "unknown",
    "in sync",
    "needs consent",
  ],
  [
    "all certificates have expired",
    { hidden: [ALL, "ERR_TLS_EXPIRED"] },
    "down",
    "unreachable",
    "no response",
    "starts",
  ],
];

const namesIn = (list = "") => list.split(" ").filter(Boolean);
const nodeOf = ({ cluster }: Scenario, name: string) =>
  (name.startsWith("b") ? cluster.brokers : cluster.members)[Number(name[1]) - 1];

/** The operator's machine, to which each member seems to share its broker's server. */
function operatorOf(s: Scenario, errorOf: (server: string) => string | undefined): Host {
  const { host } = s.client;
  const connect: Host["net"]["connect"] = (to) => {
    const id = to.host.at(-1);
    const server = `${to.port === KAFKA ? "b" : "m"}${id}`;
    const code = errorOf(server);
    if (code !== undefined) return Promise.reject(new OperationalError(relayed(code), `${server} is hidden`));
    return host.net.connect({ ...to, host: nodeOf(s, server).name });
  };
  return { ...host, net: { connect, listen: (...given) => host.net.listen(...given) } };
}

const verdictOf = ({ healthy, checked }: { healthy: boolean; checked?: false }) =>
  healthy ? "healthy" : checked === false ? "unknown" : "down";

async function statusOf(host: Host) {
  const [json, text] = [new PrintedIo(host), new PrintedIo(host)];
  const [code] = await Promise.all([
    surveyedStatus(TARGET, { json: true, timeout: TIMEOUT_MS }, json),
    surveyedStatus(TARGET, { timeout: TIMEOUT_MS }, text),
  ]);
  return { code, verdict: verdictOf(JSON.parse(json.stdout)), claimsFault: /down|fail on/.test(text.stdout) };
}

async function doctorOf(host: Host) {
  const cluster = await surveyCluster(host, TARGET, { timeoutMs: TIMEOUT_MS, thorough: true });
  const checks = diagnose({ nodes: [], cluster });
  const codes = checks.flatMap(({ findings }) => findings.filter(({ severity }) => severity === "problem"));
  // If nothing responds, one finding lists each address with its error.
  const unknown = ["health-unknown", ...(clusterHealth(cluster) === "unknown" ? ["unreachable"] : [])];
  const partitions = checks.find(({ name }) => name === "partitions");
  return {
    verdict: codes.length === 0 ? "healthy" : codes.every(({ code }) => unknown.includes(code)) ? "unknown" : "down",
    passesPartitions:
      partitions?.skipped === undefined && partitions?.findings.every(({ severity }) => severity !== "problem"),
  };
}

function badgeOf(topic: TopicSummary | undefined): string {
  if (topic === undefined) return "no response";
  if (topic.offline > 0 || topic.unavailable !== undefined) return "unavailable";
  if (topic.unwritable !== undefined) return "unwritable";
  if (topic.underReplicated > 0) return "under-replicated";
  return topic.unknown === undefined ? "in sync" : "unknown";
}

async function restartOf(s: Scenario, host: Host): Promise<Restart> {
  const cluster = await viewCluster({ host, spec: SPEC, access: undefined }, ["kafka1", "kafka2", "kafka3"]);
  const running = surveyOf(SPEC, { running: SPEC });
  const servers = running.servers.map((visit) => {
    const [kafka, zookeeper] = ["b", "m"].map((kind) => nodeOf(s, `${kind}${visit.place.id}`).up);
    const listeningPorts = [...(kafka ? [KAFKA] : []), ...(zookeeper ? [ZOOKEEPER] : [])];
    return { ...visit, facts: { ...visit.facts, listeningPorts } };
  });
  const survey = { ...running, servers, cluster };
  const steps = planRestart(SPEC, survey, IDS);
  if (checkAvailability(SPEC, survey, steps).some(({ code }) => code === "health-unknown")) return "needs consent";
  const { gate } = updatesOf(steps)[0];
  if (gate === undefined) return "starts";
  return obstacle(cluster, gate) === undefined ? "rolls" : "waits";
}

test.each(ROWS)("the views agree when %s", (_, fault, health, level, badge, restartDoes) =>
  Scenario.play({ members: 3, controller: 1, settings: SETTINGS, topics: ["t"] }, async (s) => {
    const { world } = s;
    await s.topic("t", { assignments: [IDS] });
    let hidden: Fault["hidden"];
    const host = operatorOf(s, (server) => (namesIn(hidden?.[0]).includes(server) ? hidden?.[1] : undefined));
    const openConsole = () =>
      openContext(host, { bootstrap: at(KAFKA), zookeeper: "kafka1:2181,kafka2:2181,kafka3:2181" });
    // One console remembers the healthy cluster, unless it would keep connections that the others cannot make.
    const consoles = fault.hidden === undefined ? [openConsole()] : [];
    for (const context of consoles) await world.settle(watched(context));

    hidden = fault.hidden;
    for (const name of namesIn(fault.killed)) nodeOf(s, name).kill();
    for (const name of namesIn(fault.paused)) nodeOf(s, name).pause();
    for (const name of namesIn(fault.cutFromZooKeeper)) world.net.partition([nodeOf(s, name)], s.cluster.members);
    await s.run(20_000);
    consoles.push(openConsole());

    const nodes = IDS.map((id) => ({ id, kafka: at(KAFKA)[id - 1], zookeeper: at(ZOOKEEPER)[id - 1] }));
    const [status, local, doctor, restart] = await world.settle(
      Promise.all([statusOf(host), clusterStatus(host, nodes, {}, TIMEOUT_MS), doctorOf(host), restartOf(s, host)]),
    );
    // Each look at a local cluster begins with a broker of its own choice.
    for (let again = fault.cutFromZooKeeper === undefined ? 0 : 8; again > 0; again--)
      expect(verdictOf(await world.settle(clusterStatus(host, nodes, {}, TIMEOUT_MS)))).toBe(health);
    expect({ status, local: verdictOf(local), doctor, restart }).toEqual({
      status: { code: health === "healthy" ? 0 : 1, verdict: health, claimsFault: health === "down" },
      local: health,
      doctor: { verdict: health, passesPartitions: ["in sync", "unknown"].includes(badge) },
      restart: restartDoes,
    });

    for (const context of consoles) {
      const overview = overviewOf(await world.settle(watched(context, 5)), []).health;
      const sample = async () => (await context.shared(services).monitor.observe()).sample;
      const list = await world.settle(topicSummaries(context.admin, sample).catch(ignoreOperational));
      const page = await world.settle(topicView(context.admin, "t", sample).catch(ignoreOperational));
      expect([overview, badgeOf(list?.topics[0]), badgeOf(page)]).toEqual([level, badge, badge]);
      await world.settle(context.close());
    }
  }),
);
