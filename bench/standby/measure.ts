import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { buildProduce, produceVersions, readProduce } from "../../src/kafka/client/producer/produce-request.ts";
import { ErrorCode, errorName } from "../../src/kafka/protocol/error-codes.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { must } from "../../src/lib/assert.ts";
import { outputOf } from "../../test/support/clusters/site.ts";
import { eventually, type ServerProcess } from "../../test/support/harness/processes.ts";
import { drive, type Printed } from "../drivers/run.ts";
import { cpuMs, diskBytesWritten, peakMegabytes } from "../processes.ts";
import { startCopier, type CopierPlan } from "./copiers.ts";
import { createTopic, endsOf, withTwoSites, type Side, type TwoSites } from "./two-sites.ts";

export interface Plan extends CopierPlan {
  readonly partitions: number;
  /** Of each steady load. */
  readonly seconds: number;
  readonly backlogMegabytes: number;
  readonly timesProducers: boolean;
  readonly signal: AbortSignal;
}

export interface Latencies {
  readonly plain: Printed;
  readonly transactional: Printed;
}

interface Cost {
  readonly cpuPercent: number;
  readonly diskKilobytesPerSecond: number;
}

export interface Figures {
  /** Samples of the age of the oldest record that the standby lacks. */
  readonly lostSeconds: readonly number[];
  /** The copier's, during those samples. */
  readonly loaded: Cost;
  /** The same while the source gets no records. */
  readonly idle: Cost;
  readonly megabytesPerSecond: number;
  readonly peakMegabytes: number;
  readonly takeOverSeconds: number | undefined;
  readonly producers: Readonly<Record<"alone" | "copied", Latencies>> | undefined;
}

type Run = Plan & TwoSites;

/** It has no transactions, so that MirrorMaker 2 keeps its offsets too. */
const TOPIC = "events";
const TICK_MS = 200;
const WARM_UP_SECONDS = 3;
const WAIT_MS_MAX = 180_000;

export function measure(plan: Plan): Promise<Figures> {
  return withTwoSites(async (sites) => {
    const run = { ...plan, ...sites };
    const { source, standby, partitions, seconds } = run;
    await createTopic(source, TOPIC, partitions);
    await until(run, "the topic has leaders", async () => !(await endsOf(source, TOPIC, partitions)).includes(-1));
    await writeToEachPartition(run);
    const alone = plan.timesProducers ? await timeProducersAlone(run) : undefined;

    const copier = await startCopier(plan, source.site, standby.site);
    const pid = must(copier.child.pid, "the copier's process");
    try {
      await caughtUp(run, copier);
      // The backlog is first, so that the steady loads meet warm code.
      const megabytesPerSecond = await copyBacklog(run, copier);
      const costOfLoad = beginCost(pid);
      const lostSeconds = await sampleLoss(run);
      const loaded = costOfLoad();
      const idle = await measureIdle(run, copier, pid);
      const producers = alone && { alone, copied: await timeProducers(source, seconds) };
      const figures = { lostSeconds, loaded, idle, megabytesPerSecond, producers, peakMegabytes: peakMegabytes(pid) };
      return { ...figures, takeOverSeconds: plan.copier === "odradek" ? await timeTakeOver(run) : undefined };
    } catch (error) {
      console.error(copier.output.slice(-3000));
      throw error;
    }
  });
}

/** Returns a function for what the process has used since this call. */
function beginCost(pid: number): () => Cost {
  const [startMs, startCpuMs, startBytes] = [performance.now(), cpuMs(pid), diskBytesWritten(pid)];
  return () => {
    const elapsedMs = performance.now() - startMs;
    return {
      cpuPercent: (100 * (cpuMs(pid) - startCpuMs)) / elapsedMs,
      diskKilobytesPerSecond: (diskBytesWritten(pid) - startBytes) / elapsedMs,
    };
  };
}

async function measureIdle(run: Run, copier: ServerProcess, pid: number): Promise<Cost> {
  await caughtUp(run, copier);
  const cost = beginCost(pid);
  await sleep(run.seconds * 1000, undefined, { signal: run.signal });
  return cost();
}

async function until({ signal }: Run, what: string, condition: () => Promise<boolean>): Promise<void> {
  await eventually(what, () => sleep(TICK_MS, undefined, { signal }).then(condition), WAIT_MS_MAX);
}

async function caughtUp(run: Run, copier: ServerProcess): Promise<void> {
  const ends = await endsOf(run.source, TOPIC, run.partitions);
  await until(run, "the standby has every record", async () => {
    if (!copier.running) throw new Error("The copier has ended");
    return isDeepStrictEqual(await endsOf(run.standby, TOPIC, run.partitions), ends);
  });
}

/** Returns the records' offsets. */
async function writeToEachPartition({ source, partitions }: Run): Promise<number[]> {
  const batch = buildBatch([{ key: null, value: Buffer.alloc(100), timestamp: Date.now() }]);
  const batches = Array.from({ length: partitions }, (_, partition): [number, Buffer] => [partition, batch]);
  const { response } = await source.client.sendToLeader(
    { topic: TOPIC, partition: 0 },
    produce,
    () => buildProduce(TOPIC, batches, { acks: -1, timeoutMs: WAIT_MS_MAX }),
    () => ErrorCode.NONE,
    { versions: produceVersions() },
  );
  const resultOf = readProduce(response);
  return batches.map(([partition]) => {
    const { code, offset } = resultOf(partition);
    if (code !== ErrorCode.NONE) throw new Error(`The source refused a write with ${errorName(code)}`);
    return offset;
  });
}

async function sampleLoss(run: Run): Promise<number[]> {
  const samples: number[] = [];
  let missing: { readonly offsets: number[]; readonly atMs: number }[] = [];
  for (const endMs = performance.now() + run.seconds * 1000; performance.now() < endMs;) {
    const nextMs = performance.now() + TICK_MS;
    missing.push({ offsets: await writeToEachPartition(run), atMs: performance.now() });
    const ends = await endsOf(run.standby, TOPIC, run.partitions);
    missing = missing.filter(({ offsets }) => offsets.some((offset, partition) => offset >= (ends[partition] ?? -1)));
    const nowMs = performance.now();
    samples.push((nowMs - (missing[0]?.atMs ?? nowMs)) / 1000);
    await sleep(Math.max(0, nextMs - nowMs), undefined, { signal: run.signal });
  }
  return samples;
}

/** Pauses the copier while the source is filled, so that neither its start nor the producer counts. */
async function copyBacklog(run: Run, copier: ServerProcess): Promise<number> {
  const load = { op: "produce", bootstrap: run.source.site.bootstrap, topic: TOPIC, size: 1000, batch: 16_384 };
  copier.child.kill("SIGSTOP");
  const [{ bytes }] = await Promise.all([
    drive("replay", { ...load, records: run.backlogMegabytes * 1000 }),
    // After its interval, the follower begins a cycle at once.
    sleep(run.intervalSeconds * 1000),
  ]);
  const startMs = performance.now();
  copier.child.kill("SIGCONT");
  await caughtUp(run, copier);
  return must(bytes, "the backlog's size") / 1000 / (performance.now() - startMs);
}

async function timeProducersAlone({ source, seconds }: Run): Promise<Latencies> {
  for (const topic of ["plain", "transactional"]) await createTopic(source, topic, 2);
  await timeProducers(source, WARM_UP_SECONDS);
  return timeProducers(source, seconds);
}

async function timeProducers({ site: { bootstrap } }: Side, seconds: number): Promise<Latencies> {
  const [plain, transactional] = await Promise.all([
    drive("produce", { bootstrap, seconds, topic: "plain", rate: 1000, size: 100, linger: 0 }),
    drive("transactions", { bootstrap, seconds, topic: "transactional", rate: 20, records: 10 }),
  ]);
  return { plain, transactional };
}

async function timeTakeOver({ standby, loseSource }: Run): Promise<number> {
  await loseSource();
  const startMs = performance.now();
  await outputOf(standby.site.standby("take-over"));
  return (performance.now() - startMs) / 1000;
}
