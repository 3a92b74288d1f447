import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../test/support/harness/processes.ts";
import { MetadataWatch } from "../busy/metadata-watch.ts";
import { Producers } from "../busy/producers.ts";
import { assignmentOf, USUAL_SCALE, TOPIC } from "../busy/scenario.ts";
import { perSecond, type Case, type Measured } from "../case.ts";
import { roundSeconds } from "../scale.ts";
import { createTopic, writeToEveryPartition } from "../topics.ts";

const { partitions } = USUAL_SCALE;
/** Acknowledgements come in waves that are about a second apart. */
const ROUND_SECONDS_MIN = 4;

async function countBatches(producers: Producers): Promise<Measured> {
  const before = { count: producers.acknowledged, ms: performance.now() };
  await sleep(1000 * Math.max(ROUND_SECONDS_MIN, roundSeconds()));
  const records = producers.acknowledged - before.count;
  return { records, recordsPerSecond: (1000 * records) / (performance.now() - before.ms) };
}

/** The load of `npm run bench -- busy` without its faults, so that two builds can be compared in pairs. */
export const manyPartitionsCase: Case = {
  id: "produce-many-partitions",
  title: `Small batches to ${partitions.toLocaleString("en")} partitions`,
  topology: "three",
  timed: true,
  figures: [perSecond("recordsPerSecond")],
  prepare: (contestant) => createTopic(contestant, TOPIC, partitions, { assignment: assignmentOf(partitions) }),
  run: async ({ bootstrap }, meter) => {
    const metadata = new MetadataWatch(bootstrap, () => undefined);
    const producers = new Producers(metadata, { partitions, rate: Infinity });
    try {
      await eventually("every partition takes writes", () => producers.haveAllWrittenSince(0));
      return await meter(() => countBatches(producers));
    } finally {
      producers.stop();
      await metadata.stop();
      // The requests that were in flight must not delay the other side's round.
      await writeToEveryPartition(bootstrap, TOPIC);
    }
  },
};
