import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import type { Case, Measured } from "../case.ts";
import type { ContestantName } from "../contestants/contestant.ts";
import { plan } from "../contestants/plan.ts";
import { startDriver } from "../drivers/run.ts";
import { memoryMegabytes } from "../processes.ts";
import { scaled } from "../scale.ts";
import { quantile } from "../statistics.ts";

/** How long the cluster idles before its memory is measured. */
const IDLE_MS = 10_000;
/** A start shorter than this is repeated, because the idle time allows only one round. */
const SHORT_SECONDS = 2;
const REPEATS = 4;

/** Seconds from the start command on empty directories to the first acks=all record, and the memory soon after. */
export const startCase: Case = {
  id: "start",
  title: "New cluster",
  topology: "none",
  seconds: 36,
  rounds: 1,
  figures: [
    { key: "seconds", title: "start to first record", unit: "s", better: "less", goal: 0.1 },
    { key: "idle", title: "idle memory", unit: "MB", better: "less", goal: 0.1 },
  ],
  run: async ({ name }) => {
    const { seconds = Number.NaN, idle = Number.NaN } = await startOnce(name, scaled(IDLE_MS));
    const times = [seconds];
    if (seconds < SHORT_SECONDS)
      for (let count = 0; count < REPEATS; count++) times.push((await startOnce(name, 0))["seconds"] ?? Number.NaN);
    return { seconds: quantile(times, 0.5), idle };
  },
};

async function startOnce(name: ContestantName, idleMs: number): Promise<Measured> {
  const contestant = await plan(name, "plain");
  const probe = await startDriver("usable", { bootstrap: contestant.bootstrap, topic: "usable", replicas: 3 });
  try {
    // On the clock that the drivers use.
    const beganUs = Number(process.hrtime.bigint() / 1000n);
    contestant.launch();
    const { atUs = Number.NaN } = await probe.result;
    await sleep(idleMs);
    return { seconds: (atUs - beganUs) / 1e6, idle: memoryMegabytes(contestant.roots) };
  } catch (error) {
    throw new Error(`${String(error)}\n${contestant.recentOutput()}`, { cause: error });
  } finally {
    await probe.stop();
    await contestant.discard();
  }
}
