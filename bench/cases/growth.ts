import type { Case, Figure } from "../case.ts";
import { drive, startDriver } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { createTopic, deleteTopic, withTopic } from "../topics.ts";
import type { Topology } from "../settings.ts";
import { burst, BURST_FILLS_GIGABYTES, smallBatches } from "./produce.ts";

/** The cost of the same load as one dimension grows. Each step is a case. */
const load: readonly Figure[] = [
  { key: "megabytesPerSecond", title: "throughput", unit: "MB/s", better: "more" },
  { key: "cpu", title: "CPU of all brokers per GB", unit: "s/GB", better: "less" },
  { key: "memory", title: "memory of the cluster", unit: "MB", better: "less" },
];

const SIZE = 1024;

/** One step of a scaling curve. */
function step(id: string, what: string, run: Case["run"], more: Partial<Case> = {}): Case {
  return {
    id: `growth-${id}`,
    title: `scaling: produce, 1 KB, ${what}`,
    topology: "three",
    peers: ["apache"],
    rounds: 3,
    warmWith: [smallBatches],
    fillsGigabytes: BURST_FILLS_GIGABYTES,
    figures: load,
    run,
    ...more,
  };
}

function counted(count: number, one: string, many: string): string {
  return `${count.toLocaleString("en")} ${count === 1 ? one : many}`;
}

const partitions = [1, 300, 3000].map((count) =>
  step(`partitions-${count}`, `acks=all, ${counted(count, "partition", "partitions")}`, (contestant, meter) =>
    withTopic(contestant, count, (topic) => meter(() => burst(contestant, topic, SIZE))),
  ),
);

/** Extra connections, spread over the brokers. Each sends ApiVersions once a second. */
const connections = [1, 100, 2000].map((count) =>
  step(
    `connections-${count}`,
    `acks=all, ${counted(count, "extra connection", "extra connections")}`,
    (contestant, meter) =>
      withTopic(contestant, 12, async (topic) => {
        const held = await startDriver("connections", { bootstrap: contestant.bootstrap, open: count, every: 1000 });
        try {
          await held.ready;
          // The driver exits by itself only if a connection failed.
          return await Promise.race([meter(() => burst(contestant, topic, SIZE)), held.result]);
        } finally {
          await held.stop();
        }
      }),
  ),
);

/** One broker and one partition, with the default 1 GB segments. */
const retained = [1, 4, 8].map((gigabytes) => {
  const topic = `retained-${gigabytes}`;
  return step(
    `retained-${gigabytes}`,
    `acks=1, one broker, ${gigabytes} GB retained`,
    (contestant, meter) =>
      meter(() =>
        drive("produce", {
          bootstrap: contestant.bootstrap,
          topic,
          records: scaled(300_000),
          size: SIZE,
          acks: "1",
          linger: 5,
        }),
      ),
    {
      topology: "one",
      fillsGigabytes: 0.4,
      prepare: async (contestant) => {
        await createTopic(contestant, topic, 1);
        await drive("produce", {
          bootstrap: contestant.bootstrap,
          topic,
          records: scaled(gigabytes * 1_000_000),
          size: SIZE,
          acks: "1",
        });
      },
      clean: (contestant) => deleteTopic(contestant, topic),
    },
  );
});

const topologies: readonly (readonly [brokers: number, topology: Topology])[] = [
  [1, "one"],
  [3, "three"],
  [5, "five"],
];

/** Each broker has a member. Topics have three replicas if there are enough brokers. */
const brokers = topologies.map(([count, topology]) =>
  step(
    `brokers-${count}`,
    `acks=all, ${counted(count, "broker", "brokers")}`,
    (contestant, meter) => withTopic(contestant, 12, (topic) => meter(() => burst(contestant, topic, SIZE))),
    { topology },
  ),
);

export const growthCases: readonly Case[] = [...partitions, ...connections, ...retained, ...brokers];
