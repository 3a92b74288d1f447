import { deepStrictEqual } from "node:assert";
import { assert } from "../../src/lib/assert.ts";
import { copyDisk, type DiskCopy } from "../operators/disk-copy.ts";
import { OffsetsSite } from "./site.ts";
import { contentOf, EXPECTED, LEDGER, usedTarget, write } from "./story.ts";

type Crash = "kill" | "powerLoss";

const READS = new Set(["open", "read", "list", "stat", "lock"]);

/** Cuts a restore off at every `stride`-th change of a disk, and repeats it. Returns how many cuts that were. */
export async function interruptEverywhere(size: number, backup: DiskCopy, how: Crash, stride: number): Promise<number> {
  const used = await usedTarget(size, backup);
  await used.stop();
  const disks = used.nodes.map(copyDisk);
  for (let cuts = 0; ; cuts++) {
    const changes = 1 + cuts * stride;
    const site = new OffsetsSite(size, changes);
    site.setDisks(disks);
    if (!(await interrupt(site, changes, how))) return cuts;
    await finishAndCheck(site, how, changes).catch((cause: unknown) => {
      throw new Error(`after a ${how} at change ${changes}`, { cause });
    });
  }
}

/** False if the restore ended first. */
async function interrupt(site: OffsetsSite, changesMax: number, how: Crash): Promise<boolean> {
  const run = { changes: 0, hasEnded: false };
  for (const { disk } of site.cluster.machines)
    disk.inject = ({ operation }) => void (run.changes += Number(!READS.has(operation)));
  const restoring = site.beginRestore();
  void Promise.allSettled([restoring]).then(() => (run.hasEnded = true));
  await site.world.run({ until: () => run.hasEnded || run.changes >= changesMax, withinMs: 60_000 });
  if (run.hasEnded) await restoring;
  site.crash(how);
  return !run.hasEnded;
}

async function finishAndCheck(site: OffsetsSite, how: Crash, changes: number): Promise<void> {
  const draws = site.world.prng("interruptions");
  const hasWritten = draws.below(3) > 0 && (await startTooEarly(site));
  if (draws.below(3) === 0) await interrupt(site, 1 + draws.below(changes), how);
  await site.restore();
  await site.start();
  const ledger = hasWritten ? `${LEDGER.replace("..10", "..11")} 10=new` : LEDGER;
  deepStrictEqual(await contentOf(site), { ...EXPECTED, ledger });
  // The brokers create this log, and do not sync it while it is empty. So a power loss may take its files.
  const alarms = site.alarms.filter((line) => !line.includes("events-2"));
  deepStrictEqual(alarms, []);
}

/** As after a reboot. A broker that starts has all of a topic or none. Returns whether a client could write to it. */
async function startTooEarly(site: OffsetsSite): Promise<boolean> {
  const { cluster, world } = site;
  site.launch();
  await world.run({ forMs: 6000 });
  const replicas = cluster.brokerIds
    .flatMap((id) => cluster.running(id)?.partitions ?? [])
    .filter(({ topic }) => topic === "ledger");
  for (const { log } of replicas) assert(log.highWatermark === 10, "a broker serves only whole partitions");
  const isServed = replicas.some(({ isLeader }) => isLeader);
  if (isServed) await write(site, "ledger", "new");
  await site.stop();
  return isServed;
}
