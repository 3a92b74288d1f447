import { cpuPerRecord, type Case, type Figure, type Load } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, startDriver, type Running } from "../drivers/run.ts";
import { scaledSeconds } from "../scale.ts";
import { createTopic } from "../topics.ts";
import { WARM_TOPIC } from "../warm-up.ts";

/** The cases with single records share it. They write too little to need a new one for each round. */
const LIVE_TOPIC = "live";
const RECORD_BYTES = 200;

const prepared = new WeakSet<Contestant>();

export async function prepareLiveTopic(contestant: Contestant): Promise<void> {
  if (!prepared.has(contestant)) await createTopic(contestant, LIVE_TOPIC, 12);
  prepared.add(contestant);
}

/** A librdkafka producer without linger, and a consumer that times each record. */
export function startLiveTraffic(
  { bootstrap }: Contestant,
  rate: number,
  seconds: number,
  topic = LIVE_TOPIC,
): Promise<Running> {
  const given = { bootstrap, topic, rate, seconds, warmup: 0.5, size: RECORD_BYTES };
  return startDriver("latency", { ...given, "set.socket.nagle.disable": "true" });
}

export const singleRecords: Load = async (contestant) => {
  await drive("replay", { op: "singles", bootstrap: contestant.bootstrap, topic: WARM_TOPIC, seconds: 1 });
  return (await startLiveTraffic(contestant, 2000, 0.5, WARM_TOPIC)).result;
};

const usual = {
  topology: "three",
  core: true,
  rounds: 3,
  warmWith: [singleRecords],
  prepare: prepareLiveTopic,
} as const;

function percentile(key: string, title: string, goal = 1): Figure {
  return { key, title, unit: "ms", better: "less", goal };
}

function latency(rate: number, seconds: number, p99Goal: number): Case {
  return {
    ...usual,
    id: `latency-${rate}`,
    title: `End-to-end latency at ${rate.toLocaleString("en")} records/s`,
    figures: [percentile("p50Ms", "p50"), percentile("p99Ms", "p99", p99Goal), percentile("p999Ms", "p99.9")],
    run: (contestant, meter) =>
      meter(async () => (await startLiveTraffic(contestant, rate, scaledSeconds(seconds))).result),
  };
}

function singles(producers: number, goal: number): Case {
  return {
    ...usual,
    id: `singles-${producers}`,
    title: `Single records from ${producers.toLocaleString("en")} producers`,
    figures: [{ key: "recordsPerSecond", title: "", unit: "/s", better: "more", goal }, cpuPerRecord(1)],
    run: ({ bootstrap }, meter) => {
      const given = { op: "singles", bootstrap, topic: LIVE_TOPIC, producers, size: RECORD_BYTES };
      return meter(() => drive("replay", { ...given, seconds: scaledSeconds(1) }));
    },
  };
}

export const latencyCases: readonly Case[] = [
  latency(500, 2, 0.15),
  latency(10_000, 1, 1),
  singles(32, 3),
  singles(1000, 1),
];
