import { readdirSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../test/support/processes.ts";
import type { Case, Figure } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, startDriver } from "../drivers/run.ts";
import { rawSocket } from "../references/raw.ts";
import { scaled } from "../scale.ts";
import { createTopic, deleteTopic, withTopic } from "../topics.ts";

const PARTITIONS = 12;
export const RECORDS = 1_000_000;
const SIZE = 1024;
/** Records written to one partition before moving to the next. */
const RECORDS_IN_A_ROW = 1000;

/** As much as librdkafka takes at a time, so that the brokers are what is measured. */
export const FETCH = {
  "set.fetch.message.max.bytes": 1_048_576,
  "set.queued.max.messages.kbytes": 262_144,
  "set.queued.min.messages": 1_000_000,
};

const figures: readonly Figure[] = [
  { key: "megabytesPerSecond", title: "throughput", unit: "MB/s", better: "more", reach: 1 },
  { key: "cpu", title: "CPU of all brokers per GB", unit: "s/GB", better: "less", reach: 1 },
];

/** Writes 1 GB evenly across partitions. An uneven share would leave one broker serving alone at the end. */
export async function createFilledTopic(contestant: Contestant, topic: string): Promise<void> {
  await createTopic(contestant, topic, PARTITIONS);
  await drive("produce", {
    bootstrap: contestant.bootstrap,
    topic,
    records: scaled(RECORDS),
    size: SIZE,
    spread: RECORDS_IN_A_ROW,
  });
}

/** Reads the segments into the page cache, from which the kernel may evict pages idle for a minute (DAMON). */
export async function readThrough(contestant: Contestant, topic: string): Promise<void> {
  const segments = contestant.logDirs.flatMap((directory) =>
    readdirSync(directory)
      .filter((name) => name.startsWith(`${topic}-`))
      .flatMap((partition) => readdirSync(join(directory, partition)).map((name) => join(directory, partition, name))),
  );
  const { code, stderr } = await run(
    "sh",
    ["-c", 'cat "$@" > /dev/null', "cat", ...segments.filter((path) => path.endsWith(".log"))],
    { timeoutMs: 600_000 },
  );
  if (code !== 0) throw new Error(`the segments of ${topic} can't be read: ${stderr}`);
}

/** Reads from the start what was written before the first round, which is no longer in any broker's own cache. */
function cold(consumers: number, core: boolean): Case {
  const topic = `cold-${consumers}`;
  const one = consumers === 1;
  return {
    id: `consume-cold-${consumers}`,
    title: `consume, cold from the page cache, ${named(consumers)}`,
    topology: "three",
    core,
    rounds: core ? 5 : 3,
    // JVMs get faster for some rounds.
    warmups: core ? 3 : 1,
    fillsGigabytes: 0.5,
    figures: [
      ...figures,
      ...(one
        ? [
            {
              key: "megabytesPerSecond",
              title: "throughput against raw socket writes",
              unit: "MB/s",
              better: "more" as const,
              reach: 0.5,
              against: "socket",
            },
          ]
        : []),
    ],
    prepare: (contestant) => createFilledTopic(contestant, topic),
    clean: (contestant) => deleteTopic(contestant, topic),
    run: async (contestant, meter) => {
      await readThrough(contestant, topic);
      return meter(() =>
        drive("consume", { bootstrap: contestant.bootstrap, topic, records: scaled(RECORDS), consumers, ...FETCH }),
      );
    },
    ...(one ? { references: { socket: () => rawSocket(scaled(RECORDS) * SIZE) } } : {}),
  };
}

/** Consumers at the end of a topic while a producer writes to it as fast as it can. */
function tail(consumers: number, core: boolean): Case {
  return {
    id: `consume-tail-${consumers}`,
    title: `consume, tail, ${named(consumers)} behind a producer (acks=all)`,
    topology: "three",
    core,
    rounds: core ? 5 : 3,
    warmups: core ? 1 : 0,
    fillsGigabytes: 2,
    figures,
    run: (contestant, meter) =>
      withTopic(contestant, "tail", PARTITIONS, async () => {
        const consumer = await startDriver("consume", {
          bootstrap: contestant.bootstrap,
          topic: "tail",
          records: scaled(RECORDS / 2),
          from: "end",
          consumers,
          ...FETCH,
        });
        try {
          await consumer.ready;
          return await meter(async () => {
            const produced = drive("produce", {
              bootstrap: contestant.bootstrap,
              topic: "tail",
              records: scaled(RECORDS / 2),
              size: SIZE,
            });
            const [consumed] = await Promise.all([consumer.result, produced]);
            return consumed;
          });
        } finally {
          await consumer.stop();
        }
      }),
  };
}

function named(consumers: number): string {
  return consumers === 1 ? "one consumer" : `${consumers} consumers`;
}

export const consumeCases: readonly Case[] = [tail(1, true), tail(3, false), cold(1, true), cold(3, false)];
