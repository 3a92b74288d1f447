import { cpuPerGigabyte, throughput, type Case, type Figure, type Load } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, type Arguments, type Printed } from "../drivers/run.ts";
import { roundSeconds, scaled } from "../scale.ts";
import { nodesOf } from "../settings.ts";
import { withTopic } from "../topics.ts";
import { WARM_TOPIC } from "../warm-up.ts";

/** Limits what a run leaves on the disk. A faster machine fills a round with several runs. */
const STORED_BYTES_PER_SECOND_MAX = 1.2e9;

/** What the cases that produce at full speed have in common. */
export const PRODUCING = { topology: "three", timed: true, fillsGigabytes: () => Math.min(4, roundSeconds()) } as const;

function loadOf({ bootstrap, topology }: Contestant, topic: string, size: number): Arguments {
  const seconds = roundSeconds();
  const records = Math.round((STORED_BYTES_PER_SECOND_MAX * seconds) / nodesOf(topology) / size);
  return { bootstrap, topic, size, records, seconds, acks: "all" };
}

/** Produces with acks=all at full speed for a round, with librdkafka. */
export function produce(contestant: Contestant, topic: string, size: number, more: Arguments = {}): Promise<Printed> {
  return drive("produce", { ...loadOf(contestant, topic, size), linger: 5, ...more });
}

/** The same with the replay driver. */
export function replayProduce(
  contestant: Contestant,
  topic: string,
  size: number,
  more: Arguments = {},
): Promise<Printed> {
  return drive("replay", { op: "produce", ...loadOf(contestant, topic, size), ...more });
}

// A JIT compiler counts calls, so many small requests warm a server up sooner than a few large ones.
function smallReplayed(codec: string): Load {
  return ({ bootstrap }) =>
    drive("replay", { op: "produce", bootstrap, topic: WARM_TOPIC, codec, size: 200, batch: 4000, seconds: 1 });
}

export const smallRequests = { none: smallReplayed("none"), lz4: smallReplayed("lz4"), zstd: smallReplayed("zstd") };

/**
 * A new topic and large batches reach code that the other loads do not, and a JVM that sees them late
 * recompiles.
 */
const shortRound: Load = (contestant) =>
  withTopic(contestant, 12, async (topic) => {
    await replayProduce(contestant, topic, 1024, { records: scaled(30_000) });
    return produce(contestant, topic, 1024, { records: scaled(30_000) });
  });

export function smallBatches({ bootstrap }: Contestant, more: Arguments = {}): Promise<Printed> {
  return drive("produce", {
    bootstrap,
    topic: WARM_TOPIC,
    records: scaled(20_000),
    "set.batch.num.messages": 20,
    ...more,
  });
}

type Codec = keyof typeof smallRequests;

function titleOf(size: number, codec: string, client: string): string {
  return `Produce ${size === 1024 ? "1 KB" : `${size} B`}${codec === "none" ? "" : `, ${codec}`}, ${client}`;
}

function replayed(size: number, codec: Codec, figures: readonly Figure[]): Case {
  return {
    ...PRODUCING,
    id: `produce-replay-${size}-${codec}`,
    title: titleOf(size, codec, "replay"),
    warmWith: [shortRound, smallRequests[codec]],
    figures,
    run: (contestant, meter) =>
      withTopic(contestant, 12, (topic) => meter(() => replayProduce(contestant, topic, size, { codec }))),
  };
}

/** The replay driver lacks these codecs. Compressing limits the client's rate, so only the servers' CPU time counts. */
function compressedByClient(codec: "snappy" | "gzip"): Case {
  const given = { codec, "set.batch.size": 65_536 };
  return {
    ...PRODUCING,
    id: `produce-rdkafka-1024-${codec}`,
    title: titleOf(1024, codec, "librdkafka"),
    warmWith: [shortRound, (contestant) => smallBatches(contestant, { codec })],
    figures: [cpuPerGigabyte(1)],
    run: (contestant, meter) =>
      withTopic(contestant, 12, (topic) => meter(() => produce(contestant, topic, 1024, given))),
  };
}

function uncompressed(size: number): Case {
  return {
    ...PRODUCING,
    id: `produce-rdkafka-${size}-none`,
    title: titleOf(size, "none", "librdkafka"),
    core: true,
    warmWith: [shortRound, smallRequests.none, smallBatches],
    figures: [throughput(), cpuPerGigabyte(1)],
    run: (contestant, meter) => withTopic(contestant, 12, (topic) => meter(() => produce(contestant, topic, size))),
  };
}

export const produceCases: readonly Case[] = [
  { ...replayed(1024, "none", [throughput(), cpuPerGigabyte(0.4)]), core: true },
  replayed(100, "none", [throughput(), cpuPerGigabyte(0.4)]),
  { ...replayed(1024, "lz4", [throughput(), cpuPerGigabyte(0.45)]), core: true },
  { ...replayed(1024, "zstd", [throughput(), cpuPerGigabyte(0.6)]), core: true },
  compressedByClient("snappy"),
  compressedByClient("gzip"),
  uncompressed(1024),
  uncompressed(100),
  // Shows what the main thread costs, which limits a broker on any number of cores.
  {
    ...replayed(1024, "none", [
      throughput(),
      cpuPerGigabyte(),
      { ...cpuPerGigabyte(), key: "mainCpu", title: "main thread", alone: true },
    ]),
    id: "produce-one-broker-replay",
    title: titleOf(1024, "none", "one broker, replay"),
    topology: "one",
  },
];
