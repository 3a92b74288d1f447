import { copyDisk, restoreDisk } from "./disk-copy.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { GENERATION_MS } from "../../src/kafka/broker/lifecycle/generations.ts";
import { growTopic } from "../kafka/topic-churn.ts";
import { Violation } from "../zookeeper/violation.ts";
import { memberOf } from "./failed-disk.ts";
import { reassign } from "./reassign.ts";
import { ORDERS, type Site } from "./site.ts";

/** A younger copy of a running node need not be recognized. */
const COPY_AGE_MS = GENERATION_MS + 2000;

export interface RestoredBroker {
  readonly broker: number;
  /** Whether the copy is a snapshot of the running broker, or is made while it is stopped. */
  readonly copy: "running" | "stopped";
  /**
   * `none`: the other brokers stay up. Otherwise they stop first, so that the restored broker is the last in-sync
   * replica, and they start before or after it.
   */
  readonly othersReturn: "none" | "before" | "after";
  /** How the broker ends before it is restored. */
  readonly how: "cleanly" | "kill";
}

export function drawRestoredBroker(draws: Prng): RestoredBroker {
  return {
    broker: draws.between(1, 3),
    copy: draws.pick(["running", "stopped"] as const),
    othersReturn: draws.pick(["none", "before", "after"] as const),
    how: draws.pick(["cleanly", "kill"] as const),
  };
}

/** A broker is restored from a copy that lacks records which the other replicas have. None of them may be lost. */
export async function restoreBroker(site: Site, { broker, copy, othersReturn, how }: RestoredBroker): Promise<void> {
  const node = site.cluster.node(broker);
  const others = othersReturn === "none" ? [] : site.others(broker);
  if (copy === "stopped") await site.stop(broker);
  const older = copyDisk(node);
  await site.healAndCheck();
  if (copy === "running") await site.run(COPY_AGE_MS);
  for (const id of others) await site.stop(id);
  await site.failOver(ORDERS);
  await site.stop(broker, how);
  restoreDisk(node, older);
  await site.underLoad(async () => {
    if (othersReturn === "before") for (const id of others) await site.start(id);
    await site.start(broker);
    await site.run(1000);
    for (const id of others) await site.start(id);
  });
  // The last in-sync replica cannot know whether it took records alone, so it must report its end as lost.
  if (others.length > 0) await site.expectDoubtedEnd(broker, ORDERS);
}

export interface RestoredMember {
  readonly member: number;
  /** Whether the ensemble elects a leader between the copy and the restore. */
  readonly newEpoch: boolean;
  readonly writes: number;
}

export function drawRestoredMember(draws: Prng): RestoredMember {
  return { member: draws.between(1, 3), newEpoch: draws.chance(1, 2), writes: draws.pick([1, 20, 600]) };
}

/** One member of three is restored from an older copy. It must catch up, and no write may be lost. */
export async function restoreMember(site: Site, { member, newEpoch, writes }: RestoredMember): Promise<void> {
  const { cluster, convergence } = site;
  const node = memberOf(site, member);
  const path = `/restored-member-${Math.round(site.world.nowMs)}`;
  const older = copyDisk(node);
  if (newEpoch) {
    for (const one of cluster.members) one.kill();
    for (const one of cluster.members) cluster.restart(one);
  }
  await site.inZooKeeper(async (client) => {
    await client.create(path, null);
    await Promise.all(Array.from({ length: writes }, (_, index) => client.setData(path, Buffer.from(`${index + 1}`))));
  });
  const everyMemberHasIt = async (): Promise<void> => {
    for (const one of cluster.members) {
      const read = await site.inZooKeeper((client) => client.sync(path).then(() => client.getData(path)), [one]);
      if (!read.ok || String(read.value.data) !== String(writes))
        throw new Violation("every member has every write", `${one.name} lacks the last one to ${path}`);
    }
  };
  // A write that only this member and one other have could be lost, if the third one became the leader.
  await everyMemberHasIt();
  await site.underLoad(async () => {
    node.kill();
    restoreDisk(node, older);
    cluster.restart(node);
    await everyMemberHasIt();
    await convergence.agreed({ preferred: false });
  });
}

export interface RestoredEnsemble {
  readonly copy: "running" | "stopped";
  /** What ZooKeeper will have forgotten, besides the producer ids that were handed out. */
  readonly changes: readonly ("topic" | "partition" | "move" | "leaders" | "isr")[];
  /** How the brokers end. `late`: they are killed only after they have run with the restored ensemble for a while. */
  readonly how: "cleanly" | "kill" | "late";
  /** The order in which the brokers start, and whether records are written before the last one does. */
  readonly order: readonly number[];
  readonly lastIsLate: boolean;
  /** Whether the operator then creates the forgotten topic and partition again. */
  readonly makesUp: boolean;
}

export function drawRestoredEnsemble(draws: Prng): RestoredEnsemble {
  return {
    copy: draws.pick(["running", "stopped"] as const),
    changes: (["topic", "partition", "move", "leaders", "isr"] as const).filter(() => draws.chance(1, 2)),
    how: draws.pick(["cleanly", "kill", "late"] as const),
    order: draws.shuffle([1, 2, 3]),
    lastIsLate: draws.chance(1, 2),
    makesUp: draws.chance(1, 2),
  };
}

/**
 * All members are restored from older copies, and the brokers keep their disks. If ZooKeeper has forgotten
 * where a partition is, its newer records need not be served, but must stay on the disks. All others must be served.
 */
export async function restoreEnsemble(site: Site, options: RestoredEnsemble): Promise<void> {
  const { cluster, ledger, topics } = site;
  const { members, brokerIds } = cluster;
  const stamp = Math.round(site.world.nowMs);
  const [changing, newer] = [`changing-${stamp}`, `newer-${stamp}`];
  const grow = async (): Promise<void> => {
    await site.world.settle(growTopic(site.admin, changing, 2, () => false));
    await site.until("a partition is added", () => site.replicas([changing]).some((one) => one.partition === 1));
    await site.failOver(changing);
  };
  await site.createTopic(changing, [[1, 2]]);
  await site.healAndCheck();
  if (options.copy === "stopped") {
    for (const id of brokerIds) await site.stop(id);
    for (const node of members) node.kill();
  }
  const copies = members.map((node) => ({ node, copy: copyDisk(node) }));
  const older = ledger.entries.length;
  await site.healAndCheck();
  if (options.copy === "running") await site.run(COPY_AGE_MS);

  for (const change of options.changes) {
    if (change === "topic") await site.createTopic(newer, [[3, 1, 2]]);
    if (change === "partition") await grow();
    if (change === "move") await reassign(site, { topic: changing, partition: 0 }, [3, 2]);
    if (change === "leaders")
      for (const id of brokerIds) {
        await site.stop(id);
        await site.failOver(ORDERS);
        await site.write(ORDERS, 1);
        await site.start(id);
        await site.convergence.agreed({ preferred: false });
      }
    if (change === "isr") {
      await site.stop(1);
      await site.failOver(ORDERS);
    }
    for (const topic of change === "isr" ? [ORDERS] : topics) await site.write(topic);
  }

  if (options.how !== "late") for (const id of brokerIds) await site.stop(id, options.how);
  for (const { node } of copies) node.kill();
  for (const { node, copy } of copies) restoreDisk(node, copy);
  cluster.forgetMemberHistory();
  for (const node of members) cluster.restart(node);
  if (options.how === "late") {
    site.brokersMayExit = true;
    await site.underLoad(() => site.run(10_000));
    for (const id of brokerIds) await site.stop(id, "kill");
    site.brokersMayExit = false;
  }
  for (const entry of ledger.entries.slice(older))
    if (entry.fate === "served" && [changing, newer].includes(entry.topic)) entry.fate = "kept";
  if (topics.includes(newer)) topics.splice(topics.indexOf(newer), 1);
  for (const id of options.order.slice(0, -1)) await site.start(id);
  if (options.lastIsLate) await site.underLoad(() => site.run(12_000));
  if (!options.makesUp) return;
  await site.healAndCheck();
  if (options.changes.includes("topic")) await site.createTopic(newer, [[1, 2, 3]]);
  if (options.changes.includes("partition")) await grow();
}
