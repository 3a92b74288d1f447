import { readdirSync } from "node:fs";
import { join } from "node:path";
import { run } from "../../test/support/processes.ts";
import { cpuPerGigabyte, throughput, type Case, type Load } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, startDriver, type Arguments, type Printed } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { createTopic, withTopic } from "../topics.ts";
import { WARM_TOPIC } from "../warm-up.ts";
import { smallBatches, smallRequests } from "./produce.ts";

const PARTITIONS = 12;
const RECORDS = 1_000_000;
const SIZE = 1024;

/** Holds 1 GB, far more than a broker's own cache. All cases that read from the page cache share it. */
export const FILLED_TOPIC = "filled";

/** The same fetch sizes as librdkafka, so that the brokers are the bottleneck. */
const FETCH = {
  "set.fetch.message.max.bytes": 1_048_576,
  "set.queued.max.messages.kbytes": 262_144,
  "set.queued.min.messages": 1_000_000,
};

/** The number of records in each cluster's filled topic. */
const filled = new WeakMap<Contestant, number>();

async function fill(contestant: Contestant): Promise<void> {
  if (filled.has(contestant)) return;
  // Only leaders are read, so followers would just take time and memory.
  await createTopic(contestant, FILLED_TOPIC, PARTITIONS, 1);
  const { bootstrap } = contestant;
  const given = { op: "produce", bootstrap, topic: FILLED_TOPIC, records: scaled(RECORDS), size: SIZE };
  filled.set(contestant, (await drive("replay", given))["records"] ?? 0);
}

/** Reads the segments into the page cache, from which the kernel may evict pages idle for a minute (DAMON). */
async function readThrough(contestant: Contestant): Promise<void> {
  const segments = contestant.logDirs.flatMap((directory) =>
    readdirSync(directory)
      .filter((name) => name.startsWith(`${FILLED_TOPIC}-`))
      .flatMap((partition) => readdirSync(join(directory, partition)).map((name) => join(directory, partition, name))),
  );
  const { code, stderr } = await run(
    "sh",
    ["-c", 'cat "$@" > /dev/null', "cat", ...segments.filter((path) => path.endsWith(".log"))],
    { timeoutMs: 600_000 },
  );
  if (code !== 0) throw new Error(`the segments of ${FILLED_TOPIC} can't be read: ${stderr}`);
}

const smallFetches: Load = ({ bootstrap }) =>
  drive("replay", { op: "fetch", bootstrap, topic: WARM_TOPIC, partitionBytes: 65_536, seconds: 1 });

/** The parts of a case in which `consume` reads the filled topic, which has `records`, from its start. */
export function fromPageCache(
  consume: (contestant: Contestant, records: number) => Promise<Printed>,
): Pick<Case, "topology" | "rounds" | "warmups" | "warmWith" | "fillsGigabytes" | "prepare" | "run"> {
  return {
    topology: "three",
    rounds: 3,
    warmWith: [smallRequests.none, smallFetches],
    fillsGigabytes: 0.5,
    prepare: fill,
    run: async (contestant, meter) => {
      await readThrough(contestant);
      return meter(() => consume(contestant, filled.get(contestant) ?? 0));
    },
  };
}

export function consumeFilled({ bootstrap }: Contestant, more: Arguments): Promise<Printed> {
  return drive("consume", { bootstrap, topic: FILLED_TOPIC, ...FETCH, ...more });
}

const informational = [throughput(), cpuPerGigabyte()];

const cached: readonly Case[] = [
  {
    ...fromPageCache((contestant, records) => consumeFilled(contestant, { records })),
    id: "consume-rdkafka",
    title: "Consume from the page cache, librdkafka",
    seconds: 24,
    figures: [throughput(1.1), cpuPerGigabyte(1)],
  },
  {
    ...fromPageCache(({ bootstrap }) => drive("replay", { op: "fetch", bootstrap, topic: FILLED_TOPIC, seconds: 1 })),
    id: "consume-replay",
    title: "Consume from the page cache, replay",
    seconds: 10,
    // A client that never reads the bytes leaves a server with sendfile almost nothing to do.
    figures: informational,
  },
  {
    ...fromPageCache((contestant, records) => consumeFilled(contestant, { records, consumers: 3 })),
    id: "consume-rdkafka-3",
    title: "Consume from the page cache, three librdkafka consumers",
    figures: informational,
  },
];

/** Consumers at the end of a topic while a producer writes to it as fast as it can. */
function tail(consumers: number): Case {
  return {
    id: `consume-tail-${consumers}`,
    title: `Consume behind a producer, ${consumers === 1 ? "one consumer" : `${consumers} consumers`}`,
    topology: "three",
    rounds: 3,
    warmWith: [smallBatches, smallFetches],
    fillsGigabytes: 2,
    figures: informational,
    run: (contestant, meter) =>
      withTopic(contestant, PARTITIONS, async (topic) => {
        const place = { bootstrap: contestant.bootstrap, topic, records: scaled(RECORDS / 2) };
        const consumer = await startDriver("consume", { ...place, from: "end", consumers, ...FETCH });
        try {
          await consumer.ready;
          return await meter(async () => {
            const [consumed] = await Promise.all([consumer.result, drive("produce", { ...place, size: SIZE })]);
            return consumed;
          });
        } finally {
          await consumer.stop();
        }
      }),
  };
}

export const consumeCases: readonly Case[] = [...cached, tail(1), tail(3)];
