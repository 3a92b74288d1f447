import { setTimeout as sleep } from "node:timers/promises";
import { run as runCommand } from "../../test/support/harness/processes.ts";
import { withLongestBlock } from "../blocked.ts";
import {
  cpuPerRecord,
  MEMORY,
  milliseconds,
  perSecond,
  type Case,
  type Load,
  type Measured,
  type Meter,
} from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { withJavaClients } from "../drivers/java-driver.ts";
import type { Arguments } from "../drivers/run.ts";
import { memoryMegabytes } from "../processes.ts";
import { roundSeconds, scaledSeconds } from "../scale.ts";
import { createTopic } from "../topics.ts";
import { singleRecords } from "./latency.ts";

const TOPIC = "steady";
const PARTITIONS = 100;
const GROUPS = 4;
const RECORD_BYTES = 1024;

/** In records a second: about 10 and 50 % of what Apache reaches in `steady-max` on two cores. */
export const STEADY_RATES = { low: 2000, half: 10_000 } as const;

const prepared = new WeakSet<Contestant>();

async function prepare(contestant: Contestant): Promise<void> {
  if (!prepared.has(contestant)) await createTopic(contestant, TOPIC, PARTITIONS);
  prepared.add(contestant);
}

function pass(contestant: Contestant, meter: Meter, load: Arguments): Promise<Measured> {
  const { bootstrap, roots } = contestant;
  return withJavaClients("SteadyClients", { bootstrap, topic: TOPIC, groups: GROUPS }, async (run) => {
    // Opening the connections and the fetch sessions does not count.
    await run({ size: RECORD_BYTES, ...load, seconds: scaledSeconds(1) });
    const measured = await meter(() => withLongestBlock(roots, () => run({ size: RECORD_BYTES, ...load })));
    return { ...measured, memory: memoryMegabytes(roots) };
  });
}

const warming: Load = async (contestant) => {
  await prepare(contestant);
  await pass(contestant, (driven) => driven(), { rate: STEADY_RATES.half, seconds: scaledSeconds(5) });
};

/** No published case at full speed shares these clusters, so their memory is that of this load. */
const usual = { topology: "plain", timed: true, warmWith: [singleRecords, warming], prepare } as const;

function atRate(name: string, rate: number): Case {
  // Long enough for several of the consumers' commits and the servers' collections.
  const seconds = (): number => 2 * roundSeconds();
  return {
    ...usual,
    id: `steady-${name}`,
    title: `Four groups at ${rate.toLocaleString("en")} records/s`,
    core: true,
    figures: [
      cpuPerRecord(0.5),
      MEMORY,
      milliseconds("p50Ms", "p50"),
      { ...milliseconds("p99Ms", "p99"), goal: 0.5 },
      milliseconds("p999Ms", "p99.9"),
    ],
    run: (contestant, meter) => pass(contestant, meter, { rate, seconds: seconds() }),
  };
}

/**
 * By default, Linux writes a file back 30 s after it was first changed, which no round of the other cases reaches. Here
 * `sync` does that after 30 of 40 s, whatever the machine's settings are.
 */
const writebackCase: Case = {
  ...usual,
  id: "steady-writeback",
  title: "Four groups during the kernel's writeback",
  figures: [
    cpuPerRecord(),
    milliseconds("p99Ms", "p99"),
    milliseconds("p999Ms", "p99.9"),
    { ...milliseconds("blockedMs", "longest blocked write"), alone: true },
  ],
  run: (contestant, meter) => {
    const syncLater = (): Promise<unknown> =>
      sleep(3000 * roundSeconds()).then(() => runCommand("sync", [], { timeoutMs: 600_000 }));
    const withSync: Meter = (driven) => meter(async () => (await Promise.all([driven(), syncLater()]))[0]);
    return pass(contestant, withSync, { rate: STEADY_RATES.half, seconds: 4 * roundSeconds() });
  },
};

/** As most clusters run: far below their maximum rate, with several groups at the end of a topic, and clients with their defaults. */
export const steadyCases: readonly Case[] = [
  ...Object.entries(STEADY_RATES).map(([name, rate]) => atRate(name, rate)),
  writebackCase,
  {
    ...usual,
    id: "steady-max",
    title: "Four groups at full speed",
    figures: [perSecond("recordsPerSecond"), cpuPerRecord(), MEMORY],
    // The producer's buffer is always full, and the rate includes the time to deliver it.
    run: async (contestant, meter) => ({
      ...(await pass(contestant, meter, { seconds: roundSeconds() })),
      backlogShare: 0,
    }),
  },
];
