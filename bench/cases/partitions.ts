import type { Case } from "../case.ts";
import { createPartitionsEverywhere, deleteTopic } from "../topics.ts";
import { scaled } from "../scale.ts";

const PARTITIONS = 1000;

/** The topics created so far, by contestant. */
const made = new Map<string, string[]>();

/**
 * Times from the request until every broker reports the same leader for every partition. Topics are kept until the last
 * round, because ext4 without a journal scans every recently deleted inode for each file that it creates.
 */
export const partitionsCase: Case = {
  id: "partitions-1000",
  title: "1,000 partitions created, three replicas each",
  topology: "three",
  rounds: 3,
  warmups: 1,
  figures: [{ key: "seconds", title: "until every broker has every leader", unit: "s", better: "less" }],
  run: (contestant, meter) => {
    const topics = made.get(contestant.name) ?? [];
    made.set(contestant.name, topics);
    const topic = `many-${topics.length}`;
    topics.push(topic);
    return meter(async () => {
      const began = performance.now();
      await createPartitionsEverywhere(contestant, topic, scaled(PARTITIONS));
      return { seconds: (performance.now() - began) / 1000 };
    });
  },
  clean: async (contestant) => {
    for (const topic of made.get(contestant.name) ?? []) await deleteTopic(contestant, topic);
  },
};
