import { readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { must } from "../../src/lib/assert.ts";
import { maxOf } from "../../src/lib/collections/lists.ts";
import { eventually } from "../../test/support/harness/processes.ts";
import { drive, type Arguments } from "../drivers/run.ts";
import { quantile } from "../statistics.ts";
import { createPartitionsEverywhere, createTopic, untilEveryPartition } from "../topics.ts";
import { MEMORY_BYTES, STEP_MS_MAX, TOPIC, type LargeCluster } from "./cluster.ts";
import { writesDuring } from "./loads.ts";
import { secondsOf, type Row } from "./row.ts";

const PARTITIONS = 48;
const RECORD_BYTES = 1024;
const EMPTIED = 3;

export const unforgedRow: Row = {
  title: "Real logs: 10 GiB on each of three disks of 100 MB/s",
  topology: "apart",
  diskBytesPerSecond: 100e6,
  async measure(cluster, scaled) {
    const { servers } = cluster;
    const records = scaled((10 * MEMORY_BYTES) / RECORD_BYTES);
    const rateOf = async (driver: "produce" | "consume", more: Arguments): Promise<number> => {
      const printed = await drive(
        driver,
        { bootstrap: cluster.address(1), topic: TOPIC, records, ...more },
        STEP_MS_MAX,
      );
      return must(printed["megabytesPerSecond"], "the driver's rate");
    };
    await createPartitionsEverywhere(servers, TOPIC, PARTITIONS);
    await createTopic(servers, "live", 1, { assignment: [[1, 2]], replicationFactor: 2 });
    // A duplicate could hide a missing record from the consumer's count.
    const written = await rateOf("produce", { size: RECORD_BYTES, "set.enable.idempotence": "true" });

    await cluster.broker(EMPTIED).stop();
    await untilInSync(cluster, 2);
    for (const path of replicasOn(cluster, EMPTIED)) rmSync(path, { recursive: true });
    let [read, rebuilt] = [0, 0];
    const { waitsMs, leaderChanges } = await writesDuring(cluster, "live", async () => {
      [read, rebuilt] = await Promise.all([rateOf("consume", {}), secondsOf(() => rebuild(cluster))]);
    });
    return {
      "Writing, MB/s": written,
      "Rebuilding an emptied broker, s": rebuilt,
      "Reading it all meanwhile, MB/s": read,
      "p99 of other writes meanwhile, ms": quantile(waitsMs, 0.99),
      "Changes of their leader": leaderChanges,
      "Largest own memory after that, MiB": maxOf(cluster.ids.map((id) => cluster.ownMib(id))),
    };
  },
};

async function rebuild(cluster: LargeCluster): Promise<void> {
  const bytes = storedBytes(cluster, 1);
  cluster.startBroker(EMPTIED);
  const isCopied = async (): Promise<boolean> => {
    await sleep(500);
    if (!cluster.broker(EMPTIED).running) throw new Error("The emptied broker has ended");
    return storedBytes(cluster, EMPTIED) === bytes;
  };
  await eventually("the emptied broker has every byte", isCopied, STEP_MS_MAX);
  await untilInSync(cluster, 3);
}

function untilInSync(cluster: LargeCluster, count: number): Promise<void> {
  const what = `has ${count} replicas in sync`;
  return untilEveryPartition(
    [cluster.address(1)],
    TOPIC,
    PARTITIONS,
    what,
    ({ isrNodes }) => isrNodes.length === count,
  );
}

function replicasOn(cluster: LargeCluster, id: number): string[] {
  const names = readdirSync(cluster.logDir(id)).filter((name) => name.startsWith(`${TOPIC}-`));
  return names.map((name) => join(cluster.logDir(id), name));
}

function storedBytes(cluster: LargeCluster, id: number): number {
  return replicasOn(cluster, id)
    .flatMap((path) => readdirSync(path).map((name) => join(path, name)))
    .filter((path) => path.endsWith(".log"))
    .reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0);
}
