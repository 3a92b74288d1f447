import { milliseconds, perSecond, type Case, type Load, type Measured } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, startDriver, type Arguments, type Running } from "../drivers/run.ts";
import { roundSeconds, scaledSeconds } from "../scale.ts";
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
  more: Arguments = {},
): Promise<Running> {
  const given = { bootstrap, topic: LIVE_TOPIC, rate, seconds, warmup: scaledSeconds(2), size: RECORD_BYTES, ...more };
  return startDriver("latency", { ...given, "set.socket.nagle.disable": "true" });
}

/** A JVM gets this much of single records before its latency is measured. */
export const SINGLES_SECONDS_MIN = 200;

const singlesSeconds = new WeakMap<Contestant, number>();

function sendSingles(contestant: Contestant, topic: string, seconds: number, producers = 32): Promise<Measured> {
  singlesSeconds.set(contestant, (singlesSeconds.get(contestant) ?? 0) + seconds);
  const { bootstrap } = contestant;
  return drive("replay", { op: "singles", bootstrap, topic, producers, size: RECORD_BYTES, seconds });
}

export const singleRecords: Load = async (contestant) => {
  await sendSingles(contestant, WARM_TOPIC, 1);
  return (await startLiveTraffic(contestant, 1000, 1, { topic: WARM_TOPIC, warmup: 0 })).result;
};

const usual = {
  topology: "three",
  core: true,
  timed: true,
  warmWith: [singleRecords],
  prepare: prepareLiveTopic,
} as const;

/** A round has at least 2,000 records, so that 20 are above its p99. */
function latency(rate: number): Case {
  return {
    ...usual,
    id: `latency-${rate}`,
    title: `End-to-end latency at ${rate} records/s`,
    figures: ["p50", "p99"].map((title) => ({ ...milliseconds(`${title}Ms`, title), goal: 1 })),
    stepSecondsMax: SINGLES_SECONDS_MIN + 100,
    prepare: async (contestant) => {
      await prepareLiveTopic(contestant);
      const lacking = scaledSeconds(SINGLES_SECONDS_MIN) - (singlesSeconds.get(contestant) ?? 0);
      if (lacking > 0 && ["apache", "kraft"].includes(contestant.name))
        await sendSingles(contestant, LIVE_TOPIC, lacking);
    },
    run: async (contestant, meter) => {
      const seconds = roundSeconds() * Math.max(1, 200 / rate);
      const measured = await meter(async () => (await startLiveTraffic(contestant, rate, seconds)).result);
      return { ...measured, pacedShare: measured["busyShare"] ?? 0 };
    },
  };
}

function singles(producers: number, goal: number): Case {
  return {
    ...usual,
    id: `singles-${producers}`,
    title: `Single records from ${producers.toLocaleString("en")} producers`,
    figures: [perSecond("recordsPerSecond", goal)],
    run: (contestant, meter) => meter(() => sendSingles(contestant, LIVE_TOPIC, roundSeconds(), producers)),
  };
}

/** Latency is last, because its own load is too light to warm a JVM up. */
export const latencyCases: readonly Case[] = [
  singles(32, 2.5),
  singles(1000, 1.5),
  latency(100),
  // At this rate, Apache's servers alone can take two thirds of two cores.
  { ...latency(500), core: false },
];
