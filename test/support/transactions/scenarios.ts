import { expect } from "vitest";
import { findCoordinator } from "../../../src/kafka/protocol/messages/find-coordinator.ts";
import type { KafkaCluster, Settings } from "../clusters/kafka-cluster.ts";
import { eventually } from "../harness/processes.ts";
import { PARTITIONS, type Driver } from "./driver.ts";

export const INTERNAL_TOPICS = ["__consumer_offsets", "__transaction_state"] as const;

/** Each of three brokers leads one partition of each internal topic, and gets it back soon after a restart. */
export const TRANSACTION_SETTINGS: Settings = {
  "offsets.topic.num.partitions": PARTITIONS,
  "transaction.state.log.num.partitions": PARTITIONS,
  "group.initial.rebalance.delay.ms": 0,
  "leader.imbalance.check.interval.seconds": 1,
  "leader.imbalance.per.broker.percentage": 0,
};

const KEY_TYPES = { group: 0, transaction: 1 };

/** A group id or transactional id with this prefix that this broker coordinates. Creates the internal topic. */
export async function coordinatedBy(
  cluster: KafkaCluster,
  broker: number,
  { type, prefix }: { readonly type: keyof typeof KEY_TYPES; readonly prefix: string },
): Promise<string> {
  const connection = await cluster.connect(cluster.broker(broker));
  let attempt = 0;
  try {
    return await eventually(`broker ${broker} coordinates a ${type}`, async () => {
      const key = `${prefix}-${attempt++}`;
      const found = await connection.send(findCoordinator, 2, { key, keyType: KEY_TYPES[type], coordinatorKeys: [] });
      return found.errorCode === 0 && found.nodeId === broker && key;
    });
  } finally {
    connection.close();
  }
}

/** Waits until all replicas of these topics are in sync and the preferred ones lead. */
export async function settled(cluster: KafkaCluster, topics: readonly string[]): Promise<void> {
  for (const topic of topics) {
    await cluster.inSync(topic);
    await cluster.preferred(topic);
  }
}

/** Creates the internal topics, so that no client's retries depend on how long that takes. */
export async function createInternalTopics(cluster: KafkaCluster): Promise<void> {
  await cluster.waitForAllBrokers();
  for (const type of ["group", "transaction"] as const) await coordinatedBy(cluster, 1, { type, prefix: "first" });
  await settled(cluster, INTERNAL_TOPICS);
}

/** The brokers that coordinate a scenario's transactions and its group. */
export interface Coordinators {
  readonly transaction: number;
  readonly group: number;
}

/** One transactional id with a group and a topic of its own. Every broker leads a partition of the topic. */
export class Scenario {
  readonly topic: string;
  readonly transactionalId: string;
  readonly #group: string;
  readonly #driver: Driver;
  #expected = { values: [] as readonly string[], offset: -1 };

  private constructor(driver: Driver, names: { topic: string; transactionalId: string; group: string }) {
    this.#driver = driver;
    this.topic = names.topic;
    this.transactionalId = names.transactionalId;
    this.#group = names.group;
  }

  static async create(cluster: KafkaCluster, driver: Driver, name: string, by: Coordinators): Promise<Scenario> {
    const topic = `${driver.client.name}-${name}`;
    await cluster.createTopic(topic, PARTITIONS);
    await settled(cluster, [topic]);
    const leaders = (await cluster.layout(cluster.broker(1), topic)).map(({ leader }) => leader);
    expect(new Set(leaders).size).toBe(cluster.brokers.length);
    const transactionalId = await coordinatedBy(cluster, by.transaction, { type: "transaction", prefix: topic });
    const group = await coordinatedBy(cluster, by.group, { type: "group", prefix: topic });
    await driver.call("init", topic, transactionalId);
    return new Scenario(driver, { topic, transactionalId, group });
  }

  /** Begins a transaction with a record in every partition and, if given, an offset. */
  async open(value: string, offset?: number, producer = this.topic): Promise<void> {
    await this.#driver.call("begin", producer);
    await this.send(value, producer);
    if (offset !== undefined) await this.#driver.call("offset", producer, this.#group, this.topic, offset);
  }

  async send(value: string, producer = this.topic): Promise<void> {
    await this.#driver.call("send", producer, this.topic, value);
  }

  async end(outcome: "commit" | "abort", producer = this.topic): Promise<void> {
    await this.#driver.call(outcome, producer);
  }

  /**
   * Checks the committed records of every partition and the group's offset, then closes the producer. A last
   * transaction marks the end: it can only be read if no earlier one hangs, and it begins after their markers.
   */
  async finish(values: readonly string[], offset: number, producer = this.topic): Promise<void> {
    await this.open("end", undefined, producer);
    await this.end("commit", producer);
    await this.#driver.call("close", producer);
    this.#expected = { values: [...values, "end"], offset };
    await this.check();
  }

  /** Repeats the checks of `finish`. */
  async check(): Promise<void> {
    const { values, offset } = this.#expected;
    const partitions = await this.#driver.read(this.topic, PARTITIONS * values.length);
    expect(partitions, `records of ${this.topic}`).toEqual(Array.from({ length: PARTITIONS }, () => values));
    expect(Number(await this.#driver.call("committed", this.#group, this.topic)), `offset of ${this.topic}`).toBe(
      offset,
    );
  }

  /** Commits a transaction, aborts one, and has a third fenced by a new producer with the same id. */
  async commitAbortAndFence(): Promise<void> {
    await this.open("committed", 1);
    await this.end("commit");
    await this.open("aborted", 2);
    await this.end("abort");
    await this.open("fenced", 3);

    const successor = `${this.topic}-successor`;
    await this.#driver.call("init", successor, this.transactionalId);
    await this.open("successor", undefined, successor);
    await expect(this.end("commit")).rejects.toThrow(this.#driver.client.fenced);
    await this.#driver.call("close", this.topic);
    await this.end("commit", successor);
    await this.finish(["committed", "successor"], 1, successor);
  }
}
