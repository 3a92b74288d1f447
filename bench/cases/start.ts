import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import type { Case } from "../case.ts";
import { startDriver } from "../drivers/run.ts";
import { memoryMegabytes } from "../processes.ts";
import { plan } from "../contestants/plan.ts";

/** How long the cluster idles before its memory is measured. */
const IDLE_MS = 10_000;

/** Seconds from the start command to the first acks=all record: on empty directories, then after a clean stop. */
export const startCase: Case = {
  id: "start",
  title: "start to first acks=all record",
  topology: "none",
  core: true,
  kraft: true,
  rounds: 3,
  warmups: 0,
  figures: [
    { key: "fresh", title: "on empty directories", unit: "s", better: "less", reach: 0.1 },
    { key: "existing", title: "after a clean stop", unit: "s", better: "less", reach: 0.1 },
    { key: "idle", title: "memory of the cluster, idle", unit: "MB", better: "less", reach: 0.25 },
  ],
  run: async (named, meter) => {
    const contestant = await plan(named.name, "three");
    const usableAfter = async (): Promise<number> => {
      const probe = await startDriver("usable", { bootstrap: contestant.bootstrap, topic: "usable", replicas: 3 });
      try {
        const beganUs = nowUs();
        contestant.launch();
        const { atUs = Number.NaN } = await probe.result;
        return (atUs - beganUs) / 1e6;
      } finally {
        await probe.stop();
      }
    };
    try {
      const fresh = await usableAfter();
      await contestant.serving();
      await sleep(IDLE_MS);
      const idle = memoryMegabytes(contestant.roots);
      await contestant.stop();
      return await meter(async () => ({ fresh, idle, existing: await usableAfter() }), contestant);
    } catch (error) {
      throw new Error(`${String(error)}\n${contestant.lastWords()}`, { cause: error });
    } finally {
      await contestant.kill();
      contestant.remove();
    }
  },
};

/** On the clock that the drivers use. */
function nowUs(): number {
  return Number(process.hrtime.bigint() / 1000n);
}
