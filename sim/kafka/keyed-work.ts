import { acknowledgedBy } from "./acknowledged.ts";
import { IdempotentProducer } from "./producers.ts";
import type { Harness } from "./harness.ts";
import { KEYED_TOPIC } from "./stored-logs.ts";
import { ensureTopic, setTopicConfig } from "./topic-churn.ts";

const POLICIES = ["compact", "compact", "compact,delete", "delete"];
const SEGMENT_BYTES = 100_000;
/** A broker queues a write of more than 64 KiB, and the next large batch does not fit in the same segment. */
const BURST_BYTES = [70_000, 200, 200, 35_000, 70_000, 200, 200, 35_000];

/** A producer on a topic whose policy changes. Two records in three have a unique key. The third is overwritten, leaving gaps. */
export class KeyedWork {
  readonly #harness: Harness;
  readonly #producer: IdempotentProducer;
  #isStopped = false;

  constructor(harness: Harness) {
    this.#harness = harness;
    const at = { topic: KEYED_TOPIC, partition: 0 };
    this.#producer = new IdempotentProducer(harness.client(harness.clientNode(0)), {
      ...at,
      name: "keyed",
      window: 5,
      pauseMsMax: 1500,
      valueBytesMax: 100,
      largeBytes: 0,
      keyOf: (index) => (isOverwritten(index) ? "overwritten" : String(index)),
    });
    harness.acknowledged.watch({
      ...at,
      records: () => acknowledgedBy(this.#producer, (index) => !isOverwritten(index)),
    });
  }

  async prepare(): Promise<void> {
    const { world, checkerClient } = this.#harness;
    const settings = {
      "cleanup.policy": world.prng("keyed").pick(POLICIES),
      "segment.bytes": String(SEGMENT_BYTES),
      "segment.ms": "4000",
      "min.insync.replicas": "2",
    };
    await world.settle(ensureTopic(checkerClient, { name: KEYED_TOPIC, partitions: 1, replicas: 3, settings }));
  }

  start(): void {
    this.#producer.start();
    this.#changePolicies().catch((error: unknown) => this.#harness.fail(error as Error));
  }

  async #changePolicies(): Promise<void> {
    const { world, cluster, checkerClient } = this.#harness;
    const draws = world.prng("policies");
    while (draws.chance(4, 5)) {
      await checkerClient.pause(draws.between(1000, 10_000));
      if (this.#isStopped) return;
      const policy = draws.pick([...POLICIES, "delete", "delete"]);
      await setTopicConfig(checkerClient, draws.pick(cluster.brokerIds), KEYED_TOPIC, "cleanup.policy", policy);
    }
  }

  /** Makes the log roll several times while writes are queued. */
  burst(): void {
    // Run in an event of the client's node, so that the resulting work is attributed to it.
    this.#harness.clientNode(0).host.timers.after(0, () => this.#producer.burst(BURST_BYTES));
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#harness.convergence.within("clients stop", this.#producer.stop(), () => "the keyed producer");
  }
}

function isOverwritten(index: number): boolean {
  return index % 3 === 0;
}
