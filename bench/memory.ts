// Runs a mixed load for a long time, and says whether the nodes' memory levels off.
import process from "node:process";
import { parseArgs } from "node:util";
import { startLiveTraffic } from "./cases/latency.ts";
import type { Contestant } from "./contestants/contestant.ts";
import { discardAll, leftBehind } from "./contestants/deployment.ts";
import { plan } from "./contestants/plan.ts";
import { shippedNode } from "../test/support/harness/shipped-node.ts";
import { buildDrivers, whatIsMissing } from "./drivers/build.ts";
import { drive } from "./drivers/run.ts";
import { memoryMb, processTree } from "./processes.ts";
import { digits, tableRow } from "./report.ts";
import { lateGrowth } from "./statistics.ts";
import { createTopic, withTopic } from "./topics.ts";

/** A node's memory may grow by this share from the middle third of the run to the last. */
const GROWTH_MAX = 0.05;
const TOPIC = "lasting";
const PARTITIONS = 12;

/** Segments roll and are deleted all the time, and the disk holds a few GB at most. */
const RETENTION = {
  "log.segment.bytes": 8_000_000,
  "log.retention.bytes": 32_000_000,
  "log.retention.check.interval.ms": 5000,
};

const { values } = parseArgs({ options: { minutes: { type: "string", default: "30" } } });
const minutes = Number(values.minutes);
const obstacle =
  minutes > 0 && minutes <= 1440 ? (whatIsMissing() ?? leftBehind()) : "--minutes must be above 0 and at most 1440";
if (obstacle !== undefined) {
  console.error(`The benchmark cannot run: ${obstacle}`);
  process.exit(1);
}
const onSignal = (): void => void discardAll().finally(() => process.exit(130));
process.on("SIGINT", onSignal).on("SIGTERM", onSignal);
try {
  process.exitCode = await main();
} finally {
  await discardAll();
}
process.exit();

async function main(): Promise<number> {
  await buildDrivers();
  const cluster = await plan("odradek", "three", { env: (await shippedNode()).env, settings: () => RETENTION });
  cluster.launch();
  await cluster.serving();
  await createTopic(cluster, TOPIC, PARTITIONS);
  const nodes = processTree(cluster.roots).filter((pid) => !cluster.roots.includes(pid));
  const samples = nodes.map((): number[] => []);
  console.log(tableRow(["Minute", ...nodes.map((pid) => `RSS of ${pid}, MiB`)]));
  const began = performance.now();
  for (let cycles = 1, minute = 0; minute < minutes || cycles <= 3; cycles++) {
    await cycle(cluster);
    minute = (performance.now() - began) / 60_000;
    const sizes = nodes.map((pid) => memoryMb(pid).rss);
    for (const [index, size] of sizes.entries()) samples[index]?.push(size);
    console.log(tableRow([minute, ...sizes]));
  }
  const growth = Math.max(...samples.map(lateGrowth));
  const verdict = growth <= GROWTH_MAX ? "levels off" : "is still growing";
  console.log(`\nMemory ${verdict}: at most ${digits(100 * growth)} % from the middle third of the run to the last`);
  return growth <= GROWTH_MAX ? 0 : 1;
}

/** About ten seconds of every kind of traffic, each time on new connections. */
async function cycle(cluster: Contestant): Promise<void> {
  const place = { bootstrap: cluster.bootstrap, topic: TOPIC };
  await drive("replay", { op: "produce", ...place, records: 100_000 });
  await drive("replay", { op: "produce", ...place, records: 200_000, size: 100, batch: 4000, codec: "lz4" });
  await drive("produce", { ...place, records: 20_000, ...cluster.overTls });
  await drive("replay", { op: "singles", ...place, producers: 200, seconds: 1 });
  await (
    await startLiveTraffic(cluster, 2000, 2, TOPIC)
  ).result;
  await withTopic(cluster, 3, async (topic) => {
    const { records = 0 } = await drive("replay", { op: "produce", ...place, topic, records: 60_000 });
    await drive("consume", { ...place, topic, records });
    await drive("transactions", { ...place, topic, producers: 4, records: 10, size: 100, seconds: 1 });
  });
}
