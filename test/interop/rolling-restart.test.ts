// @tier release
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { expect, test } from "vitest";
import { JavaTools, javaClient } from "../support/client-matrix/drivers/java.ts";
import { installPlatformatic, kafkaJs, platformaticKafka } from "../support/client-matrix/drivers/node.ts";
import { confluentKafka, hasConfluentKafka } from "../support/client-matrix/drivers/python.ts";
import { Observer } from "../support/client-matrix/observer.ts";
import { slug } from "../support/client-matrix/judge.ts";
import { startCluster } from "../support/clusters/odradek-cluster.ts";
import { eventually } from "../support/harness/processes.ts";

const STALL_MS_MAX = 5000;
const TOPIC = "events";
const PARTITIONS = [0, 1, 2];

const java = await JavaTools.of("newest");
await installPlatformatic();

/** Writes to every partition ten times a second. A write that fails only leaves a gap. */
async function startFeed(bootstrap: string): Promise<() => Promise<void>> {
  const kafka = new Kafka({ brokers: bootstrap.split(","), logLevel: logLevel.NOTHING, retry: { retries: 1 } });
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  const messages = PARTITIONS.map((partition) => ({ partition, value: "x" }));
  const timer = setInterval(() => void producer.send({ topic: TOPIC, messages }).catch(() => undefined), 100);
  return () => {
    clearInterval(timer);
    return producer.disconnect();
  };
}

/** Notes when each of a consumer's committed offsets last grew, and the longest time for which one did not. */
class CommitWatch {
  longestStallMs = 0;
  readonly #committed: ReadonlyMap<number, number>;
  readonly #last = PARTITIONS.map(() => ({ offset: -1, atMs: performance.now() }));

  constructor(committed: ReadonlyMap<number, number>) {
    this.#committed = committed;
  }

  look(): void {
    const nowMs = performance.now();
    for (const [partition, last] of this.#last.entries()) {
      this.longestStallMs = Math.max(this.longestStallMs, Math.round(nowMs - last.atMs));
      const offset = this.#committed.get(partition) ?? -1;
      if (offset > last.offset) this.#last[partition] = { offset, atMs: nowMs };
    }
  }

  hasMovedSince(ms: number): boolean {
    return this.#last.every(({ atMs }) => atMs > ms);
  }
}

test("a rolling restart stalls no client's consumer for more than 5 s", { timeout: 240_000 }, async () => {
  const cluster = await startCluster({ settings: { "offsets.topic.num.partitions": 1 } });
  const ends: (() => unknown)[] = [() => cluster.close()];
  try {
    const { bootstrap } = cluster;
    const observer = new Observer(cluster);
    await cluster.createTopic(TOPIC, PARTITIONS.length);
    await observer.coordinator("any");
    ends.push(await startFeed(bootstrap));
    const clients = [
      kafkaJs(bootstrap),
      platformaticKafka(bootstrap),
      ...(java === undefined ? [] : [javaClient(java, bootstrap)]),
      ...(hasConfluentKafka ? [confluentKafka(bootstrap)] : []),
    ];
    const consumers = clients.map((client) => client.consumer(TOPIC, slug(client.name), { expectsNoCrash: true }));
    ends.push(() => Promise.all(consumers.map((consumer) => consumer.kill())));
    const haveBegun = () => consumers.every(({ committed }) => committed.size === PARTITIONS.length);
    await eventually("all consumers commit", haveBegun, 60_000);

    const watches = consumers.map(({ committed }) => new CommitWatch(committed));
    const timer = setInterval(() => watches.forEach((watch) => watch.look()), 20);
    ends.push(() => clearInterval(timer));
    const expectProgress = async (when: string) => {
      const sinceMs = performance.now();
      const stalled = () => clients.filter((_, at) => !watches[at].hasMovedSince(sinceMs)).map(({ name }) => name);
      await expect.poll(stalled, { timeout: 20_000, message: `stalled ${when}` }).toEqual([]);
    };
    // The coordinator stops each time, and stays down until all have gone on without it.
    for (const _ of cluster.brokers) {
      const broker = await observer.coordinator("any");
      expect(await broker.stop()).toBe(0);
      await expectProgress(`without broker ${broker.id}`);
      await broker.start();
      for (const topic of [TOPIC, "__consumer_offsets"]) await cluster.inSync(topic);
      await expectProgress(`after broker ${broker.id} returned`);
    }

    const stalls = clients.map(({ name }, at) => ({ name, ms: watches[at].longestStallMs }));
    console.log(`Longest stalls: ${stalls.map(({ name, ms }) => `${name} ${ms} ms`).join(", ")}`);
    expect(stalls.filter(({ ms }) => ms > STALL_MS_MAX)).toEqual([]);
  } finally {
    for (const end of ends.toReversed()) await end();
  }
});
