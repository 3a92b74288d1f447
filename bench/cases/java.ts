import type { Case } from "../case.ts";
import { javaConsume, javaProduce } from "../drivers/java.ts";
import { scaled } from "../scale.ts";
import { deleteTopic, withTopic } from "../topics.ts";
import { createFilledTopic, readThrough } from "./consume.ts";

const RECORDS = 500_000;
const SIZE = 1024;
const CONSUMED = "java-consume";

export const javaCases: readonly Case[] = [
  {
    id: "java-produce-all-1024-none-12",
    title: "produce, acks=all, 1 KB, no compression, 12 partitions, Kafka's own Java client",
    topology: "three",
    core: false,
    rounds: 3,
    warmups: 1,
    fillsGigabytes: 2,
    figures: [
      { key: "megabytesPerSecond", title: "throughput", unit: "MB/s", better: "more", reach: 1 },
      { key: "cpu", title: "CPU of all brokers per GB", unit: "s/GB", better: "less", reach: 1 },
    ],
    run: (contestant, meter) =>
      withTopic(contestant, "java", 12, () =>
        meter(() =>
          javaProduce({ bootstrap: contestant.bootstrap, topic: "java", records: scaled(RECORDS), size: SIZE }),
        ),
      ),
  },
  {
    id: "java-consume-cold-1",
    title: "consume, cold from the page cache, Kafka's own Java client",
    topology: "three",
    core: false,
    rounds: 3,
    warmups: 1,
    figures: [{ key: "megabytesPerSecond", title: "throughput", unit: "MB/s", better: "more", reach: 1 }],
    prepare: (contestant) => createFilledTopic(contestant, CONSUMED),
    clean: (contestant) => deleteTopic(contestant, CONSUMED),
    // Reads only half: once one partition is at its end, this client fetches it alone, and fetches nothing else from
    // that broker until fetch.max.wait.ms has passed.
    run: async (contestant, meter) => {
      await readThrough(contestant, CONSUMED);
      return meter(() => javaConsume({ bootstrap: contestant.bootstrap, topic: CONSUMED, records: scaled(RECORDS) }));
    },
  },
];
