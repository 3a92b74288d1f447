import { partitionName } from "../../src/kafka/log/files/names.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import type { ClusterClient } from "../kafka/client.ts";
import type { Scenario } from "../kafka/scenario.ts";

const WRITERS = 10;
const PAUSE_MS = 100;

/** Producers that write single records with acks=all to random partitions. */
export class Load {
  /** The caller adds those of new topics. */
  readonly partitions: TopicPartition[] = [];
  readonly acknowledged: { readonly name: string; readonly value: string }[] = [];
  readonly #scenario: Scenario;
  readonly #writers: Promise<void>[];
  #writes = 0;
  #isStopped = false;

  constructor(scenario: Scenario) {
    this.#scenario = scenario;
    this.#writers = Array.from({ length: WRITERS }, () => this.#keepWriting(scenario.newClient()));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#scenario.world.settle(Promise.all(this.#writers));
  }

  async #keepWriting(client: ClusterClient): Promise<void> {
    while (!this.#isStopped) {
      if (this.partitions.length > 0) await this.#write(client, client.draws.pick(this.partitions));
      await client.pause(PAUSE_MS);
    }
    await client.close();
  }

  async #write(client: ClusterClient, { topic, partition }: TopicPartition): Promise<void> {
    const leader = client.partition(topic, partition)?.leader ?? -1;
    const value = `v${this.#writes++}`;
    const code = leader < 0 ? undefined : await this.#scenario.writing(leader, topic, [value], { partition, client });
    if (code === ErrorCode.NONE) this.acknowledged.push({ name: partitionName(topic, partition), value });
    else await client.refresh(topic);
  }
}
