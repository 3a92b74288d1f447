import type { Case } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive } from "../drivers/run.ts";
import { memoryMb, processTree } from "../processes.ts";
import { scaledSeconds } from "../scale.ts";
import { lateGrowth } from "../statistics.ts";
import { createTopic, withTopic } from "../topics.ts";
import { startLiveTraffic } from "./latency.ts";

const MINUTES = 30;
const TOPIC = "lasting";
const PARTITIONS = 12;

/** Segments roll and are deleted all the time, and the disk holds a few GB at most. */
const RETENTION = { "log.segment.bytes": 8_000_000, "log.retention.bytes": 32_000_000 };

/** Shows whether the nodes' memory levels off. */
export const memoryCase: Case = {
  id: "memory",
  title: `${MINUTES} minutes of mixed load, the largest node`,
  topology: "three",
  cluster: { settings: () => RETENTION },
  peers: [],
  once: true,
  // Enough for the largest --scale.
  stepSecondsMax: 11 * 60 * MINUTES,
  figures: [
    { key: "rss", title: "resident memory at the end", unit: "MiB", better: "less" },
    { key: "growth", title: "growth from the middle third to the last", unit: "%", better: "less", limit: 5 },
  ],
  prepare: (cluster) => createTopic(cluster, TOPIC, PARTITIONS),
  run: async (cluster, _, note) => {
    const nodes = processTree(cluster.roots).filter((pid) => !cluster.roots.includes(pid));
    const samples = nodes.map((): number[] => []);
    const deadline = performance.now() + 1000 * scaledSeconds(60 * MINUTES);
    let sizes: number[] = [];
    for (let cycles = 0; performance.now() < deadline || cycles < 3; cycles++) {
      await cycle(cluster);
      sizes = nodes.map((pid) => memoryMb(pid).rss);
      for (const [index, size] of sizes.entries()) samples[index]?.push(size);
      note(`${sizes.map(Math.round).join(", ")} MiB`);
    }
    return { rss: Math.max(...sizes), growth: 100 * Math.max(...samples.map(lateGrowth)) };
  },
};

/** About ten seconds of every kind of traffic, each time on new connections. */
async function cycle(cluster: Contestant): Promise<void> {
  const place = { bootstrap: cluster.bootstrap, topic: TOPIC };
  await drive("replay", { op: "produce", ...place, records: 100_000 });
  await drive("replay", { op: "produce", ...place, records: 200_000, size: 100, batch: 4000, codec: "lz4" });
  await drive("produce", { ...place, records: 20_000, ...cluster.overTls });
  await drive("replay", { op: "singles", ...place, producers: 200, seconds: 1 });
  await (
    await startLiveTraffic(cluster, 2000, 2, { topic: TOPIC, warmup: 0.5 })
  ).result;
  await withTopic(cluster, 3, async (topic) => {
    const { records = 0 } = await drive("replay", { op: "produce", ...place, topic, records: 60_000 });
    await drive("consume", { ...place, topic, records });
    await drive("transactions", { ...place, topic, producers: 4, records: 10, size: 100, seconds: 1 });
  });
}
