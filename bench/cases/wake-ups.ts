import { cpuPerRecord, milliseconds, type Case } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, startDriver, type Arguments } from "../drivers/run.ts";
import { roundSeconds, scaledSeconds } from "../scale.ts";
import { createTopic } from "../topics.ts";
import { singleRecords } from "./latency.ts";

const GROUPS = 4;
const RDKAFKA_RATE = 50;

const created = new WeakMap<Contestant, Set<number>>();

function topicOf(partitions: number): string {
  return `wake-ups-${partitions}`;
}

function withTopic(partitions: number): Pick<Case, "topology" | "timed" | "warmWith" | "prepare"> {
  const prepare = async (contestant: Contestant): Promise<void> => {
    const sizes = created.get(contestant) ?? new Set();
    if (!sizes.has(partitions)) await createTopic(contestant, topicOf(partitions), partitions);
    created.set(contestant, sizes.add(partitions));
  };
  return { topology: "plain", timed: true, warmWith: [singleRecords], prepare };
}

function lockstep(name: string, title: string, partitions: number, given: Arguments): Case {
  const load = { op: "lockstep", topic: topicOf(partitions), groups: GROUPS, ...given };
  return {
    ...withTopic(partitions),
    id: `lockstep-${name}`,
    title: `Four consumers in lockstep, ${title}`,
    figures: [cpuPerRecord(), { key: "fetchesPerRecord", title: "fetches", unit: "/record", better: "less" }],
    run: ({ bootstrap }, meter) => meter(() => drive("replay", { ...load, bootstrap, seconds: roundSeconds() })),
  };
}

function rdkafka(partitions: number): Case {
  const load = { topic: topicOf(partitions), consumers: GROUPS, rate: RDKAFKA_RATE };
  return {
    ...withTopic(partitions),
    id: `sessionless-rdkafka-${partitions}`,
    title: `Four librdkafka consumers of ${partitions.toLocaleString("en")} partitions at ${RDKAFKA_RATE} records/s`,
    figures: [cpuPerRecord(), milliseconds("p50Ms", "p50")],
    run: async ({ bootstrap }, meter) => {
      const seconds = Math.max(2, roundSeconds());
      const running = await startDriver("latency", { ...load, bootstrap, seconds, warmup: scaledSeconds(2) });
      // Finding the offsets takes a request for each partition, which does not count.
      await running.ready;
      return meter(async () => ({ ...(await running.result), records: RDKAFKA_RATE * seconds }));
    },
  };
}

/** Consumers that wait at the end of a topic, so that each write wakes them. librdkafka uses no fetch sessions. */
export const wakeUpCases: readonly Case[] = [
  lockstep("single", "one record at a time", 100, { sessions: 1 }),
  lockstep("keyed", "ten keyed records at a time", 100, { sessions: 1, keys: 10 }),
  lockstep("sessionless-100", "100 partitions without sessions", 100, { sessions: 0 }),
  lockstep("sessionless-1000", "1,000 partitions without sessions", 1000, { sessions: 0 }),
  rdkafka(1000),
];
