import type { Case } from "../case.ts";
import { drive } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { withTopic } from "../topics.ts";
import { smallBatches } from "./produce.ts";

function latency(rate: number): Case {
  return {
    id: `latency-${rate}`,
    title: `end-to-end latency, acks=all, 1 KB, ${rate.toLocaleString("en")} records/s, 12 partitions`,
    topology: "three",
    rounds: 3,
    warmWith: [smallBatches],
    figures: [
      { key: "p50Ms", title: "p50", unit: "ms", better: "less" },
      { key: "p99Ms", title: "p99", unit: "ms", better: "less" },
      { key: "p999Ms", title: "p99.9", unit: "ms", better: "less" },
    ],
    run: (contestant, meter) =>
      withTopic(contestant, 12, (topic) =>
        meter(() =>
          drive("latency", {
            bootstrap: contestant.bootstrap,
            topic,
            rate,
            seconds: scaled(10),
            warmup: 2,
            size: 1024,
          }),
        ),
      ),
  };
}

export const latencyCases: readonly Case[] = [latency(1000), latency(100), latency(10_000)];
