import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import { must } from "../../src/lib/assert.ts";
import { JVM_MS_MAX, NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { QueueCluster } from "../support/client-matrix/share/queue-cluster.ts";
import { javaWorker, PATIENTLY, Worker } from "../support/client-matrix/share/worker.ts";
import type { ClusterBroker } from "../support/clusters/kafka-cluster.ts";
import { eventually } from "../support/harness/processes.ts";

/** Java's share consumers work on a steady stream of jobs, while real brokers and the workers themselves fail. */

const QUEUE = "jobs";
const OFFSETS = "__consumer_offsets";
const program = await javaWorker(NEWEST_KAFKA, 300);

async function startWork() {
  // No job may reach the delivery limit.
  const queues = await QueueCluster.start({ "group.share.delivery.count.limit": 10 });
  onTestFinished(() => queues.close());
  const { cluster } = queues;
  await queues.create(QUEUE);
  const workers: Worker[] = [];
  const hire = () =>
    workers.push(new Worker(must(program, "worker"), QUEUE, { "bootstrap.servers": cluster.bootstrap }));
  // With more workers than partitions, each partition has two of them.
  while (workers.length < 4) hire();
  await queues.untilAssigned(QUEUE, workers.length);

  const jobs: string[] = [];
  const stop = new AbortController();
  const feed = async () => {
    while (!stop.signal.aborted) {
      // Flaky jobs hold the start offset back, so that there are accepted records above it.
      const more = Array.from({ length: 100 }, (_, at) => `${at % 10 === 0 ? "flaky" : "good"}-${jobs.length + at}`);
      await queues.add(QUEUE, more);
      jobs.push(...more);
      await sleep(50);
    }
  };
  const feeding = feed();
  const stopFeeding = () => {
    stop.abort();
    return feeding;
  };
  onTestFinished(stopFeeding);

  const notDone = (wanted: readonly string[]) => {
    const done = new Set(workers.flatMap((worker) => worker.done.map(({ job }) => job)));
    return wanted.filter((job) => !done.has(job));
  };

  return {
    cluster,
    workers,
    hire,
    /** Waits until jobs that are yet to be produced have been done, in every partition. */
    async untilProgress() {
      const from = jobs.length + 100;
      await eventually("more jobs are produced", () => jobs.length > from, JVM_MS_MAX);
      await expect.poll(() => notDone(jobs.slice(from, from + 100)), PATIENTLY).toEqual([]);
    },
    async restart(broker: ClusterBroker) {
      await broker.start();
      for (const topic of [QUEUE, OFFSETS]) await cluster.inSync(topic);
    },
    async expectGuarantee() {
      await stopFeeding();
      await queues.untilFinished(QUEUE);
      await expect.poll(() => notDone(jobs), PATIENTLY).toEqual([]);
      expect(deliveredAfterConfirmation(workers)).toEqual([]);
      const count = (event: "delivered" | "confirmed" | "done") =>
        `${workers.flatMap((one) => one[event]).length} ${event}`;
      console.log(`${jobs.length} jobs: ${count("delivered")}, ${count("confirmed")}, ${count("done")}`);
    },
  };
}

/** Kills the worker while it works on a poll's records. */
async function killAtWork(worker: Worker): Promise<void> {
  const before = worker.delivered.length;
  await eventually("the worker holds records", () => worker.delivered.length > before, JVM_MS_MAX);
  await worker.process.stop("SIGKILL");
}

function deliveredAfterConfirmation(workers: readonly Worker[]) {
  const confirmedAt = new Map<string, number>();
  for (const { job, atMs } of workers.flatMap(({ confirmed }) => confirmed))
    confirmedAt.set(job, Math.min(atMs, confirmedAt.get(job) ?? Infinity));
  return workers
    .flatMap(({ delivered }) => delivered)
    .filter(({ job, atMs }) => atMs > (confirmedAt.get(job) ?? Infinity));
}

describe.runIf(program !== undefined)("on three brokers", { timeout: 5 * JVM_MS_MAX }, () => {
  test("killed brokers and workers lose no job, and none comes again after its confirmed acceptance", async () => {
    const work = await startWork();
    const { cluster, workers } = work;
    const leaders = async (topic: string) =>
      (await cluster.layout(cluster.broker(1), topic)).map(({ leader }) => leader);
    for (const [round, role] of ["leader", "coordinator", "leader", "coordinator"].entries()) {
      await cluster.preferred(QUEUE);
      await work.untilProgress();
      const [coordinator] = await leaders(OFFSETS);
      const leader = (await leaders(QUEUE)).find((id) => id !== coordinator);
      const victim = cluster.broker(must(role === "leader" ? leader : coordinator, role));
      await killAtWork(must(workers[round], "worker"));
      await victim.kill();
      work.hire();
      await work.untilProgress();
      await work.restart(victim);
    }
    await Promise.all(cluster.brokers.map((broker) => broker.kill()));
    await Promise.all(cluster.brokers.map((broker) => broker.start()));
    await work.untilProgress();
    await work.expectGuarantee();
  });

  test("a rolling restart makes no poll() throw", async () => {
    const work = await startWork();
    await work.untilProgress();
    for (const broker of work.cluster.brokers) {
      expect(await broker.stop()).toBe(0);
      await work.untilProgress();
      await work.restart(broker);
    }
    await work.cluster.preferred(QUEUE);
    await work.untilProgress();
    await work.expectGuarantee();
    expect(work.workers.flatMap(({ errors }) => errors)).toEqual([]);
    expect(work.workers.every(({ process }) => process.running)).toBe(true);
  });
});
