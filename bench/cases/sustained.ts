import { cpuPerGigabyte, MEMORY, throughput, type Case } from "../case.ts";
import { PerfTools, toolsClassPath } from "../drivers/java.ts";
import { memoryMegabytes } from "../processes.ts";
import { scaledSeconds } from "../scale.ts";
import { withTopic } from "../topics.ts";
import { smallFetches } from "./consume.ts";
import { smallRequests } from "./produce.ts";

export const SUSTAINED_MINUTES = 5;
const SIZE = 1024;

/** With 12 partitions and three replicas, the disk holds about 11 GB, and what arrives between two checks. */
const RETENTION = new Map([
  ["segment.bytes", "100000000"],
  ["retention.bytes", "200000000"],
]);

/** As operators measure a cluster: Apache's perf tools write and read at full speed, while retention deletes segments. */
export const sustainedCase: Case = {
  id: "sustained",
  title: `Produce and consume for ${SUSTAINED_MINUTES} minutes, Apache's perf tools`,
  topology: "three",
  core: true,
  once: true,
  stepSecondsMax: 60 * SUSTAINED_MINUTES + 180,
  warmWith: [smallRequests.none, smallFetches],
  figures: [throughput(1), cpuPerGigabyte(1), MEMORY],
  prepare: async () => void (await toolsClassPath()),
  run: (contestant, meter, note) =>
    withTopic(
      contestant,
      12,
      async (topic) => {
        const tools = new PerfTools(await toolsClassPath(), { bootstrap: contestant.bootstrap, topic, size: SIZE });
        try {
          // The tools' own start does not count.
          const first = await tools.nextReport();
          return await meter(async () => {
            const began = performance.now();
            const seconds = (): number => (performance.now() - began) / 1000;
            let last = await tools.nextReport();
            while (seconds() < scaledSeconds(60 * SUSTAINED_MINUTES)) last = await tools.nextReport();
            note(`${last.produced} records produced, ${last.consumed} consumed`);
            const records = last.produced - first.produced;
            const bytes = records * SIZE;
            const backlogShare = Math.max(0, last.produced - last.consumed) / records;
            const megabytesPerSecond = bytes / 1e6 / seconds();
            const memory = memoryMegabytes(contestant.roots);
            // The meter sees a client's CPU time only once it has exited.
            await tools.stop();
            return { bytes, megabytesPerSecond, backlogShare, memory };
          });
        } finally {
          await tools.stop();
        }
      },
      { configs: RETENTION },
    ),
};
