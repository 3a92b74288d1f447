import type { Case, Figure } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, startDriver, type Arguments, type Printed } from "../drivers/run.ts";
import { rawAppend } from "../references/raw.ts";
import { withTopic } from "../topics.ts";
import { scaled } from "../scale.ts";

const RECORDS_OF_1_GB = 1_000_000;

/** What a burst fills on three replicas: too little to trigger writeback on a 24 GB machine. */
export const BURST_FILLS_GIGABYTES = 2;

/** Produces 0.6 GB with acks=all at full speed, for at most 8 s. */
export function burst({ bootstrap }: Contestant, topic: string, size: number, more: Arguments = {}): Promise<Printed> {
  return drive("produce", {
    bootstrap,
    topic,
    records: scaled(0.6e9 / size),
    seconds: scaled(8),
    size,
    acks: "all",
    linger: 5,
    ...more,
  });
}

interface Variant {
  readonly size: number;
  readonly codec: "none" | "lz4" | "zstd";
  readonly partitions: number;
  readonly reach: number;
  readonly core: boolean;
}

const variants: readonly Variant[] = [
  { size: 1024, codec: "none", partitions: 12, reach: 1.5, core: true },
  { size: 100, codec: "none", partitions: 12, reach: 1.5, core: true },
  { size: 1024, codec: "lz4", partitions: 12, reach: 1.5, core: true },
  { size: 100, codec: "lz4", partitions: 12, reach: 1.5, core: true },
  { size: 1024, codec: "none", partitions: 1, reach: 1, core: false },
  { size: 1024, codec: "zstd", partitions: 12, reach: 1, core: false },
];

function toCase({ size, codec, partitions, reach, core }: Variant): Case {
  const what = `${size === 1024 ? "1 KB" : `${size} B`}, ${codec === "none" ? "no compression" : codec}, ${partitions} ${partitions === 1 ? "partition" : "partitions"}`;
  const plain = size === 1024 && codec === "none" && partitions === 12;
  const derived: Figure[] = [
    { key: "cpu", title: "CPU of all brokers per GB", unit: "s/GB", better: "less", reach: 1 },
    ...(plain
      ? [{ key: "memory", title: "memory of the cluster under load", unit: "MB", better: "less" as const, reach: 0.4 }]
      : []),
  ];
  return {
    id: `produce-all-${size}-${codec}-${partitions}`,
    title: `produce, acks=all, ${what}`,
    topology: "three",
    core,
    rounds: core ? 5 : 3,
    // This is the first case that the new JVMs run.
    warmups: plain ? 5 : 1,
    fillsGigabytes: BURST_FILLS_GIGABYTES,
    figures: [
      { key: "megabytesPerSecond", title: "throughput", unit: "MB/s", better: "more", reach },
      { key: "ackP99Ms", title: "acknowledgement p99 at full rate", unit: "ms", better: "less" },
      ...derived,
    ],
    run: (contestant, meter) =>
      withTopic(contestant, "produce", partitions, () => meter(() => burst(contestant, "produce", size, { codec }))),
  };
}

const oneBroker: Case = {
  id: "produce-one-1024-none-12",
  title: "produce, acks=1, one broker, 1 KB, 1 GB",
  topology: "one",
  core: true,
  rounds: 5,
  warmups: 2,
  fillsGigabytes: 1.2,
  figures: [
    { key: "megabytesPerSecond", title: "throughput", unit: "MB/s", better: "more", reach: 1, against: "mark" },
    { key: "megabytesPerSecond", title: "throughput against Apache", unit: "MB/s", better: "more" },
    { key: "cpu", title: "CPU of the broker per GB", unit: "s/GB", better: "less", reach: 1 },
  ],
  run: (contestant, meter) =>
    withTopic(contestant, "produce", 12, () =>
      meter(() =>
        drive("produce", {
          bootstrap: contestant.bootstrap,
          topic: "produce",
          records: scaled(RECORDS_OF_1_GB),
          size: 1024,
          acks: "1",
          linger: 5,
        }),
      ),
    ),
  references: {
    mock: async () => {
      const mock = await startDriver("mock", { topic: "produce", partitions: 12 });
      try {
        const bootstrap = String((await mock.told)["bootstrap"]);
        return (
          (
            await drive("produce", {
              bootstrap,
              topic: "produce",
              records: scaled(RECORDS_OF_1_GB),
              size: 1024,
              acks: "1",
              linger: 5,
            })
          )["megabytesPerSecond"] ?? Number.NaN
        );
      } finally {
        await mock.stop();
      }
    },
    append: () => rawAppend(scaled(RECORDS_OF_1_GB) * 1024),
  },
  marks: { mark: ({ mock = Number.NaN, append = Number.NaN }) => Math.min(0.6 * mock, 0.85 * append) },
};

export const produceCases: readonly Case[] = [...variants.map(toCase), oneBroker];
