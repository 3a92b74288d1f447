import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import type { Case, Measured } from "../case.ts";
import type { ContestantName } from "../contestants/contestant.ts";
import { plan } from "../contestants/plan.ts";
import { startDriver } from "../drivers/run.ts";
import { memoryMegabytes } from "../processes.ts";
import { scaled } from "../scale.ts";

/** How long a cluster idles before its memory is measured, because V8 first shrinks its heaps after 30 s. */
const IDLE_MS = 45_000;

/** Seconds from the start command on empty directories to the first acks=all record, and the memory once it has settled. */
export const startCase: Case = {
  id: "start",
  title: "New cluster",
  topology: "none",
  core: true,
  figures: [
    { key: "seconds", title: "start to first record", unit: "s", better: "less", goal: 0.1 },
    { key: "idle", title: "idle memory", unit: "MB", better: "less", goal: 0.1 },
  ],
  run: ({ name }) => startOnce(name),
};

async function startOnce(name: ContestantName): Promise<Measured> {
  // On the Node.js that made the build's code cache, as `odradek up` runs.
  const contestant = await plan(name, "plain", { env: {} });
  const probe = await startDriver("usable", { bootstrap: contestant.bootstrap, topic: "usable", replicas: 3 });
  try {
    // On the clock that the drivers use.
    const beganUs = Number(process.hrtime.bigint() / 1000n);
    contestant.launch();
    const { atUs = Number.NaN } = await probe.result;
    await sleep(scaled(IDLE_MS));
    return { seconds: (atUs - beganUs) / 1e6, idle: memoryMegabytes(contestant.roots) };
  } catch (error) {
    throw new Error(`${String(error)}\n${contestant.recentOutput()}`, { cause: error });
  } finally {
    await probe.stop();
    await contestant.discard();
  }
}
