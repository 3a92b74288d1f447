import { existsSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/lib/assert.ts";
import { run } from "../../test/support/harness/processes.ts";
import type { Case, Measured } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { scaled } from "../scale.ts";
import { createTopic, untilEveryPartition, writeToEveryPartition } from "../topics.ts";

const PARTITIONS = 5000;
const TOPIC = "restart";

/** The stopped Odradek cluster from which the peers copy their data. */
let original: Contestant | undefined;

/** Every side starts from the same files, which Odradek writes: Apache would need another minute to create them. */
export const restartCase: Case = {
  id: "restart-5000",
  title: "Restart after a clean stop, 5,000 partitions",
  topology: "none",
  peers: ["apache"],
  stepSecondsMax: 600,
  rounds: 1,
  figures: [
    { key: "inSync", title: "all replicas in sync", unit: "s", better: "less", goal: 0.05 },
    // Apache would need up to another minute.
    { key: "written", title: "a record in each", unit: "s", better: "less", alone: true },
  ],
  prepare: async (contestant) => {
    if (contestant.name !== "odradek") return contestant.copyDataFrom(must(original, "Odradek's data"));
    contestant.launch();
    await contestant.serving();
    await createTopic(contestant, TOPIC, scaled(PARTITIONS));
    await stopCleanly(contestant);
    original = contestant;
  },
  run: async (contestant, meter) => {
    assertStoppedCleanly(contestant);
    const measured = await meter(() => restart(contestant));
    await stopCleanly(contestant);
    return measured;
  },
};

async function restart(contestant: Contestant): Promise<Measured> {
  const began = performance.now();
  const seconds = (): number => (performance.now() - began) / 1000;
  contestant.launch();
  const brokers = contestant.bootstrap.split(",");
  await untilEveryPartition(
    brokers,
    TOPIC,
    scaled(PARTITIONS),
    "is in sync",
    ({ leaderId, isrNodes, offlineReplicas }) =>
      leaderId >= 0 && isrNodes.length === brokers.length && offlineReplicas.length === 0,
  );
  const inSync = seconds();
  if (contestant.name !== "apache") await writeToEveryPartition(contestant.bootstrap, TOPIC);
  return { inSync, written: seconds() };
}

async function stopCleanly(contestant: Contestant): Promise<void> {
  // One global sync is much faster than the per-file flushes of a clean stop.
  await run("sync", [], { timeoutMs: 120_000 });
  await contestant.stop();
}

function assertStoppedCleanly(contestant: Contestant): void {
  if (!contestant.logDirs.every((directory) => existsSync(join(directory, ".kafka_cleanshutdown"))))
    throw new Error(`${contestant.name} was not stopped cleanly`);
}
