import { partitionName } from "../../src/kafka/log/files/names.ts";
import { changeConfig } from "../../src/kafka/znodes/operations.ts";
import { ZooKeeperSession } from "../../src/kafka/znodes/zookeeper-session.ts";
import type { Prng } from "../../src/lib/prng.ts";
import type { Plan } from "../../src/disaster-recovery/recover/orders.ts";
import { LOG_DIRECTORY } from "../kafka/cluster-world.ts";
import { filesOfNode } from "../stored-files.ts";
import { Violation } from "../zookeeper/violation.ts";
import { memberOf } from "./failed-disk.ts";
import { idsUnder } from "./ledger.ts";
import { loseDisks, nodesOf, recover, stopAll, type Recovery } from "./recover.ts";
import { ORDERS, type Site } from "./site.ts";

/**
 * The operator takes two of three nodes for lost, whatever became of them. No record that survived the disaster may be
 * lost, unless a plan named its partition. A majority that kept running may lose nothing at all.
 */

/** Its retention is lifted, which the survivor may miss. */
const ARCHIVE = "archive";
const SHORT_RETENTION_MS = 3_600_000;

export interface MistakenRecovery {
  readonly survivor: number;
  /** What went down early, and missed the last records, a new topic and the longer retention. */
  readonly outdated: "nothing" | "its member" | "the survivor" | "the node that returns";
  /** What has really become of the two others. */
  readonly truth: "both run" | "both are stopped" | "one is stopped" | "both are lost";
  /** Whether an empty node joins the survivor, and they take records, before the stopped node returns. */
  readonly goesOn: boolean;
  /** For each interrupted run of the command, after how many events it loses power. */
  readonly cuts: readonly number[];
  readonly isRepeated: boolean;
}

export function drawMistakenRecovery(draws: Prng): MistakenRecovery {
  const truth = draws.pick([
    "both run",
    "both are stopped",
    "one is stopped",
    "one is stopped",
    "both are lost",
  ] as const);
  const outdated: MistakenRecovery["outdated"][] = ["nothing", "its member", "the survivor"];
  if (truth === "one is stopped") outdated.push("the node that returns");
  return {
    survivor: draws.between(1, 3),
    outdated: draws.pick(outdated),
    truth,
    goesOn: draws.chance(1, 2),
    cuts: Array.from({ length: draws.below(3) }, () => draws.between(1, 60)),
    isRepeated: draws.chance(1, 3),
  };
}

export async function recoverByMistake(site: Site, details: MistakenRecovery): Promise<void> {
  const { cluster, world } = site;
  const { survivor, truth } = details;
  const others = site.others(survivor);
  const [returning = 0, destroyed = 0] = others;
  const own = nodesOf(site, [survivor]);
  await leadUpToDisaster(site, details, returning);

  if (truth === "both run") {
    for (const node of own) node.kill();
    world.net.partition(own, nodesOf(site, others));
    await site.failOver(ORDERS);
  } else stopAll(site);
  if (truth === "both are lost") loseDisks(site, nodesOf(site, others));
  if (truth === "one is stopped") loseDisks(site, nodesOf(site, [destroyed]));
  forgetDestroyedRecords(site);

  // It sees only the survivor's records, and has no reason to give up any of them.
  await recoverWithCuts(site, details, { on: own, lost: others, leavesStopped: true });
  cluster.forgetMemberHistory();
  if (truth === "both run") {
    await site.write(ORDERS);
    world.net.heal();
    await site.underLoad(() => startNodes(site, [survivor]));
    return site.healAndCheck();
  }

  site.refusals = [];
  const replacesFirst = truth === "one is stopped" ? details.goesOn : truth === "both are lost";
  await startNodes(site, [survivor, replacesFirst ? destroyed : returning]);
  if (replacesFirst) await site.write(ORDERS);
  await startNodes(site, others);
  if (site.refusals.length > 0) {
    if (truth === "both are lost") throw new Violation("an empty broker may join", "a replacement was refused");
    // As the refusal advises, but with the old, wrong argument.
    stopAll(site);
    for (const plan of await recoverWithCuts(site, details, { lost: others })) excuseNamedLosses(site, plan);
  }
  site.refusals = undefined;
  await site.healAndCheck();
  await passShortRetention(site);
  await site.healAndCheck();
}

async function leadUpToDisaster(
  site: Site,
  { survivor, outdated }: MistakenRecovery,
  returning: number,
): Promise<void> {
  await site.createTopic(ARCHIVE, [[1, 2, 3]], { "retention.ms": String(SHORT_RETENTION_MS), "retention.bytes": "-1" });
  await site.healAndCheck();
  if (outdated === "its member") memberOf(site, survivor).kill();
  if (outdated === "the survivor") for (const node of nodesOf(site, [survivor])) node.kill();
  if (outdated === "the node that returns") for (const node of nodesOf(site, [returning])) node.kill();
  for (const topic of site.topics) await site.failOver(topic);
  const keepAll = changeConfig(
    { type: "topics", name: ARCHIVE },
    (stored) => new Map([...stored(), ["retention.ms", "-1"]]),
  );
  await site.inZooKeeper((client) => new ZooKeeperSession(client).run(keepAll));
  await site.createTopic("late", [site.convergence.running.map(({ id }) => id)]);
  for (const topic of site.topics) await site.write(topic);
}

function forgetDestroyedRecords({ cluster, ledger, topics }: Site): void {
  const left = new Set(cluster.brokers.flatMap((node) => idsUnder(filesOfNode(node), LOG_DIRECTORY)));
  for (const entry of ledger.entries) if (!left.has(entry.id)) entry.fate = "unknown";
  const surviving = topics.filter((name) =>
    ledger.entries.some(({ topic, fate }) => topic === name && fate === "served"),
  );
  topics.splice(0, topics.length, ...surviving);
}

async function recoverWithCuts(site: Site, { cuts, isRepeated }: MistakenRecovery, options: Recovery): Promise<Plan[]> {
  const plans: Plan[] = [];
  for (const cutAfter of isRepeated ? [...cuts, Infinity] : cuts)
    plans.push(await recover(site, { ...options, cutAfter, leavesStopped: true }));
  return [...plans, await recover(site, options)];
}

/** Until each broker runs, or has refused to join. */
async function startNodes(site: Site, ids: readonly number[]): Promise<void> {
  const { cluster } = site;
  const members = ids.map((id) => memberOf(site, id));
  for (const node of members) cluster.restart(node);
  for (const node of members) await site.inZooKeeper((client) => client.sync("/"), [node]);
  for (const id of ids) cluster.restart(cluster.node(id));
  await site.until("the brokers start or refuse", () =>
    ids.every((id) => cluster.running(id) !== undefined || !cluster.node(id).up),
  );
}

/** Only the records that the new leader's disk lacks, in partitions where the plan names an overruled replica. */
function excuseNamedLosses({ cluster, ledger }: Site, { losses, orders }: Plan): void {
  const named = losses.find((line) => line.startsWith("THE LAST RECORDS")) ?? "";
  const elections = orders.flatMap((order) => (order.kind === "write-metadata" ? order.elections : []));
  for (const { topic, partition, leader } of elections) {
    if (!named.includes(` ${partitionName(topic, partition)} on broker`)) continue;
    const kept = new Set(idsUnder(filesOfNode(cluster.node(leader)), LOG_DIRECTORY));
    const own = ledger.entries.filter((entry) => entry.topic === topic && entry.partition === partition);
    for (const entry of own) if (!kept.has(entry.id)) entry.fate = "unknown";
  }
}

async function passShortRetention(site: Site): Promise<void> {
  for (const node of site.cluster.machines) node.clock.step(2 * SHORT_RETENTION_MS);
  await site.run(35_000);
}
