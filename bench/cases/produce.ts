import { cpuPerGigabyte, throughput, type Case, type Figure, type Load } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, type Arguments, type Printed } from "../drivers/run.ts";
import { scaled, scaledSeconds } from "../scale.ts";
import { withTopic } from "../topics.ts";
import { WARM_TOPIC } from "../warm-up.ts";

/** What a burst fills on three replicas: too little to trigger writeback on a 24 GB machine. */
export const BURST_FILLS_GIGABYTES = 1;

function burstOf({ bootstrap }: Contestant, topic: string, size: number): Arguments {
  return { bootstrap, topic, size, records: scaled(0.3e9 / size), seconds: scaledSeconds(1.5), acks: "all" };
}

/** Produces 0.3 GB with acks=all at full speed, for at most 1.5 s, with librdkafka. */
export function burst(contestant: Contestant, topic: string, size: number, more: Arguments = {}): Promise<Printed> {
  return drive("produce", { ...burstOf(contestant, topic, size), linger: 5, ...more });
}

/** The same with the replay driver. */
export function replayedBurst(contestant: Contestant, topic: string, size: number, codec = "none"): Promise<Printed> {
  return drive("replay", { op: "produce", ...burstOf(contestant, topic, size), codec });
}

// A JIT compiler counts calls, so many small requests warm a server up sooner than a few large ones.
function smallReplayed(codec: string): Load {
  return ({ bootstrap }) =>
    drive("replay", { op: "produce", bootstrap, topic: WARM_TOPIC, codec, size: 200, batch: 4000, seconds: 1 });
}

function largeReplayed(codec: string): Load {
  return ({ bootstrap }) =>
    drive("replay", { op: "produce", bootstrap, topic: WARM_TOPIC, codec, size: 100, records: scaled(300_000) });
}

const largeRequests = { none: largeReplayed("none"), lz4: largeReplayed("lz4"), zstd: largeReplayed("zstd") };

export const smallRequests = { none: smallReplayed("none"), lz4: smallReplayed("lz4"), zstd: smallReplayed("zstd") };

/**
 * A new topic and large batches reach code that the other loads do not, and a JVM that sees them late
 * recompiles.
 */
const shortRound: Load = (contestant) =>
  withTopic(contestant, 12, async (topic) => {
    await drive("replay", { op: "produce", ...burstOf(contestant, topic, 1024), records: scaled(30_000) });
    return burst(contestant, topic, 1024, { records: scaled(30_000) });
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

function titleOf(size: number, codec: Codec, client: string): string {
  return `Produce ${size === 1024 ? "1 KB" : `${size} B`}${codec === "none" ? "" : `, ${codec}`}, ${client}`;
}

const usual = { topology: "three", rounds: 3, fillsGigabytes: BURST_FILLS_GIGABYTES } as const;

function replayed(size: number, codec: Codec, figures: readonly Figure[]): Case {
  return {
    ...usual,
    id: `produce-replay-${size}-${codec}`,
    title: titleOf(size, codec, "replay"),
    core: codec !== "zstd",
    warmWith: [shortRound, smallRequests[codec], largeRequests[codec]],
    figures,
    run: (contestant, meter) =>
      withTopic(contestant, 12, (topic) => meter(() => replayedBurst(contestant, topic, size, codec))),
  };
}

function librdkafka(size: number, codec: Codec, figures: readonly Figure[], partitions = 12): Case {
  return {
    ...usual,
    id: `produce-rdkafka-${size}-${codec}${partitions === 1 ? "-single" : ""}`,
    title: titleOf(size, codec, partitions === 1 ? "one partition, librdkafka" : "librdkafka"),
    warmWith: [shortRound, smallRequests[codec], smallBatches],
    figures,
    run: (contestant, meter) =>
      withTopic(contestant, partitions, (topic) => meter(() => burst(contestant, topic, size, { codec }))),
  };
}

const informational = [throughput(), cpuPerGigabyte()];

const oneBroker: Case = {
  ...librdkafka(1024, "none", informational),
  id: "produce-one-broker",
  title: titleOf(1024, "none", "one broker, acks=1, librdkafka"),
  topology: "one",
  fillsGigabytes: 2,
  run: (contestant, meter) =>
    withTopic(contestant, 12, (topic) =>
      meter(() => burst(contestant, topic, 1024, { acks: "1", records: scaled(1_500_000) })),
    ),
};

/** Shows what the main thread costs, which limits a broker on any number of cores. */
const oneBrokerReplayed: Case = {
  ...replayed(1024, "none", [
    ...informational,
    { ...cpuPerGigabyte(), key: "mainCpu", title: "main thread", alone: true },
  ]),
  id: "produce-one-broker-replay",
  title: titleOf(1024, "none", "one broker, replay"),
  topology: "one",
  core: false,
};

export const produceCases: readonly Case[] = [
  // The first case after the warm-up, whose small requests do not reach the code for large ones.
  { ...replayed(1024, "none", [throughput(2.5), cpuPerGigabyte(0.4)]), warmups: 1 },
  { ...replayed(100, "none", [throughput(2.5), cpuPerGigabyte(0.4)]), core: false },
  ...(["lz4", "zstd"] as const).map((codec) => replayed(1024, codec, [throughput(1.5), cpuPerGigabyte(1)])),
  ...[1024, 100].map((size) => ({
    ...librdkafka(size, "none", [throughput(1), cpuPerGigabyte(1)]),
    core: size === 100,
  })),
  librdkafka(1024, "lz4", informational),
  librdkafka(100, "lz4", informational),
  librdkafka(1024, "zstd", informational),
  librdkafka(1024, "none", informational, 1),
  oneBroker,
  oneBrokerReplayed,
];
