import { readdir } from "node:fs/promises";
import type { ClusterMetadata, KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { partitionOffsets } from "../../src/kafka/client/partition-offsets.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { ignoreOperational } from "../../src/lib/error.ts";
import { ownClient } from "../../test/support/clusters/own-client.ts";
import type { WideCluster } from "./cluster.ts";
import { isSettled } from "./partitions.ts";
import { TOPIC_PREFIX, topicNames } from "./size.ts";

export type Topic = ClusterMetadata["topics"][number];

const BATCH = 1000;
const PAUSE_MS_MIN = 10;
const PAUSE_MS_MAX = 250;

/** Splits the items of an action into those of each request. */
export function batches<T>(items: readonly T[]): T[][] {
  return Array.from({ length: Math.ceil(items.length / BATCH) }, (_, at) => items.slice(at * BATCH, (at + 1) * BATCH));
}

/** The client of one action, and its ways to wait for the cluster. Closing the client ends every wait. */
export class Operator {
  readonly cluster: WideCluster;
  readonly client: KafkaClient;
  readonly limitMs: number;
  readonly topics: readonly string[];

  constructor(cluster: WideCluster, limitMs: number) {
    this.cluster = cluster;
    this.client = ownClient(cluster.servers.bootstrap, "bench", 2 * limitMs);
    this.limitMs = limitMs;
    this.topics = topicNames(cluster.size);
  }

  /** The pauses grow with the wait, so that a short one is timed closely and a long one costs the brokers little. */
  async until(holds: () => Promise<boolean>): Promise<void> {
    const beganMs = performance.now();
    while ((await holds().catch(ignoreOperational)) !== true) {
      this.cluster.throwIfBrokerFailed();
      await this.client.pause(Math.min(PAUSE_MS_MAX, PAUSE_MS_MIN + (performance.now() - beganMs) / 10));
    }
  }

  async untilEachBroker(holds: (broker: number) => Promise<boolean>): Promise<void> {
    for (const broker of this.cluster.running) await this.until(() => holds(broker));
  }

  /** Waits until each running broker knows exactly the running brokers, and one of them as the controller. */
  async controller(): Promise<number> {
    const { running } = this.cluster;
    let controller = -1;
    await this.untilEachBroker(async (from) => {
      const { brokers, controllerId } = await this.client.metadata([], { from });
      controller = controllerId;
      const knowsRunning = brokers.length === running.length && brokers.every(({ nodeId }) => running.includes(nodeId));
      return knowsRunning && running.includes(controllerId);
    });
    return controller;
  }

  /**
   * Waits until each running broker has reported that each topic `holds`. The brokers' CPU time includes these
   * requests, so it polls a single topic while it waits.
   */
  async untilTopics(names: readonly string[], holds: (topic: Topic) => boolean): Promise<void> {
    for (const batch of batches(names)) {
      let pending: string[] = [];
      await this.untilEachBroker(async (from) => {
        const notYet = async (asked: readonly string[]): Promise<string[]> =>
          (await this.client.metadata(asked, { from })).topics.flatMap((topic) =>
            holds(topic) ? [] : (topic.name ?? ""),
          );
        if (pending.length > 0 && (await notYet(pending.slice(-1))).length > 0) return false;
        pending = await notYet(pending.length > 0 ? pending : batch);
        return pending.length === 0;
      });
    }
  }

  /** Waits until all partitions are settled in each broker's metadata, and their leaders serve them. */
  async settle(names = this.topics, also: (topic: Topic) => boolean = () => true): Promise<void> {
    const { running, size } = this.cluster;
    await this.controller();
    await this.untilTopics(
      names,
      (topic) =>
        topic.partitions.length === size.partitions &&
        topic.partitions.every((partition) => isSettled(partition, running)) &&
        also(topic),
    );
    for (const batch of batches(names)) {
      const queries = batch
        .flatMap((topic) =>
          this.client.partitionsOf(topic).map((partition) => ({ topic, partition, at: "latest" as const })),
        )
        .filter((query) => this.client.partition(query)?.replicas.some((id) => running.includes(id)));
      await this.until(async () =>
        (await partitionOffsets(this.client, queries)).every(({ code }) => code === ErrorCode.NONE),
      );
    }
  }

  /** Waits until the log directories hold the replicas of so many topics. Those of deleted replicas count too. */
  async untilStored(topics: number): Promise<void> {
    const { servers, size } = this.cluster;
    await this.until(async () => {
      const entries = (await Promise.all(servers.logDirs.map((directory) => readdir(directory)))).flat();
      return (
        entries.filter((name) => name.startsWith(TOPIC_PREFIX)).length === topics * size.partitions * size.replicas
      );
    });
  }
}
