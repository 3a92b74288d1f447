import { setMaxListeners } from "node:events";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { buildBatch } from "../src/kafka/records/build.ts";
import { shippedNode } from "../test/support/harness/shipped-node.ts";
import { ENGINES, type Engine } from "../test/support/outages/engines.ts";
import { FAULTS } from "../test/support/outages/faults.ts";
import type { ReadBack } from "../test/support/outages/read-back.ts";
import { ThreeServers, TOPIC } from "../test/support/outages/three-servers.ts";
import { sendToLeader, Writers, type Probe } from "../test/support/outages/writers.ts";
import { choices, integer } from "./flags.ts";
import { originLine } from "./origin.ts";
import { outageOf } from "./outages/figures.ts";
import { warmUp } from "./outages/measure.ts";
import { HEADINGS } from "./outages/tables.ts";
import { markdownTable, spreadText } from "./report.ts";
import { runToExit } from "./run-to-exit.ts";
import { aboutThisRun } from "./saved-run.ts";
import { quantile, spread } from "./statistics.ts";

const ROUND_TRIPS_MS = [2, 60];
const SETTINGS = { "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector" };
const WARM_UP = { producers: 16, ms: 6000 };
const LATENCY_MS = 4000;
const PROBE_INTERVAL_MS = 200;
const OUTAGE_SECONDS_MAX = 90;

/** bench/README.md describes them. */
const OPTIONS = {
  engines: { type: "string", default: "odradek,apache,apache-tuned" },
  rounds: { type: "string", default: "1" },
} as const;

interface Loss extends ReadBack {
  readonly outageSeconds: number;
}

interface Round extends Loss {
  readonly engine: Engine;
  readonly roundTripMs: number;
  readonly writesMs: readonly number[];
}

const FIGURES: readonly (readonly [title: string, read: (round: Round) => number])[] = [
  ["Median write, ms", ({ writesMs }) => quantile(writesMs, 0.5)],
  ["p90 of writes, ms", ({ writesMs }) => quantile(writesMs, 0.9)],
  ["Outage, s", ({ outageSeconds }) => outageSeconds],
];

const ending = new AbortController();
let measuring: Promise<Round[]> | undefined;

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  const engines = choices("engines", values.engines, ENGINES);
  const count = integer("rounds", values.rounds, 1, 100);
  const obstacle = await ThreeServers.unavailableReason();
  if (obstacle !== undefined) throw new Error(`The benchmark cannot run: ${obstacle}`);
  const node = await shippedNode();
  Object.assign(process.env, node.env);
  const origin = await aboutThisRun(node.version);

  let rounds: Round[] = [];
  for (let round = 1; round <= count; round++)
    for (const engine of engines) {
      measuring = measure(engine);
      rounds = rounds.concat(await measuring);
      console.log(`${HEADINGS[engine]}: round ${round} ended after ${Math.round(process.uptime())} s`);
    }
  const total = (key: keyof ReadBack): number => rounds.reduce((sum, round) => sum + round[key], 0);
  const text =
    `${originLine([origin])}\nRounds for each figure: ${count}. ` +
    `Of ${total("acknowledged").toLocaleString("en")} records acknowledged around the faults, ${total("missing")} were lost.\n\n` +
    table(rounds, engines);
  console.log(`\n${text}`);
  return total("missing") === 0 ? 0 : 1;
}

function table(rounds: readonly Round[], engines: readonly Engine[]): string {
  const rows = ROUND_TRIPS_MS.flatMap((ms) =>
    FIGURES.map(([title, read]) => {
      const cells = engines.map((engine) => {
        const values = rounds.filter((round) => round.engine === engine && round.roundTripMs === ms).map(read);
        return values.length === 1 ? spread(values).median : spreadText(spread(values));
      });
      return [`${ms} ms`, title, ...cells];
    }),
  );
  return markdownTable(["Round trip", "Figure", ...engines.map((engine) => HEADINGS[engine])], rows);
}

/** A cluster for each distance. They take turns for the latency, and share the outage, which is mostly waiting. */
async function measure(engine: Engine): Promise<Round[]> {
  const starting = ROUND_TRIPS_MS.map(async (roundTripMs) => ({
    roundTripMs,
    servers: await ThreeServers.start(engine, { settings: SETTINGS, roundTripMs, signal: ending.signal }),
  }));
  try {
    const clusters = await Promise.all(starting);
    await Promise.all(
      clusters.flatMap(({ servers }) =>
        Array.from({ length: WARM_UP.producers }, (_, producer) => timeWrites(servers, WARM_UP.ms, producer)),
      ),
    );
    const timed = [];
    for (const cluster of clusters) timed.push({ ...cluster, writesMs: await timeWrites(cluster.servers, LATENCY_MS) });
    return await Promise.all(
      timed.map(async ({ servers, ...rest }) => ({ engine, ...rest, ...(await loseSite(servers)) })),
    );
  } finally {
    for (const started of await Promise.allSettled(starting))
      if (started.status === "fulfilled") await started.value.servers.remove();
  }
}

/** Writes single records to one partition, and waits for each. */
async function timeWrites(servers: ThreeServers, forMs: number, producer = 0): Promise<number[]> {
  const timesMs: number[] = [];
  for (const endMs = performance.now() + forMs; performance.now() < endMs;) {
    servers.signal.throwIfAborted();
    const records = [buildBatch([{ key: null, value: Buffer.alloc(100), timestamp: Date.now() }])];
    const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }];
    const request = { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData };
    const startMs = performance.now();
    const { responses } = await sendToLeader(servers, 0, request, `producer ${producer}`);
    timesMs.push(performance.now() - startMs);
    const code = responses[0]?.partitionResponses[0]?.errorCode;
    if (code !== 0) throw new Error(`${HEADINGS[servers.engine]} refused a write with error ${code}`);
  }
  return timesMs;
}

async function loseSite(servers: ThreeServers): Promise<Loss> {
  const writers = new Writers(servers);
  await warmUp(servers, writers);
  await FAULTS["power-controller"].inject(servers, await servers.roles());
  const outageSeconds = await probeUntilRecovered(servers, writers);
  await servers.heal();
  return { outageSeconds, ...(await writers.readBack()) };
}

async function probeUntilRecovered({ engine, signal }: ThreeServers, writers: Writers): Promise<number> {
  const faultMs = performance.now();
  const finished: Probe[] = [];
  let inOrder: Promise<unknown> = Promise.resolve();
  while (performance.now() - faultMs < OUTAGE_SECONDS_MAX * 1000) {
    inOrder = Promise.all([writers.probe(), inOrder]).then(([probe]) => finished.push(probe));
    await sleep(PROBE_INTERVAL_MS, undefined, { signal });
    const { seconds } = outageOf(finished, faultMs);
    if (seconds === null) continue;
    await inOrder;
    return seconds;
  }
  throw new Error(`${HEADINGS[engine]} did not recover within ${OUTAGE_SECONDS_MAX} s`);
}

setMaxListeners(0, ending.signal);
await runToExit(main, async () => {
  ending.abort();
  await measuring?.catch(() => undefined);
});
