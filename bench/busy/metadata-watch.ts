import { setTimeout as sleep } from "node:timers/promises";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { ignoreOperational } from "../../src/lib/error.ts";
import { REQUEST_MS_MAX } from "../../test/support/busy/replay-connection.ts";
import { ownClient } from "../../test/support/clusters/own-client.ts";
import { BROKERS, TOPIC } from "./scenario.ts";

const INTERVAL_MS = { usual: 500, whileProducersWait: 200 } as const;

/** The ISR of each partition, by the partition's name. */
export type Isrs = ReadonlyMap<string, readonly number[]>;

/** Asks the brokers for metadata in turn, on behalf of all producers. A slow broker does not delay the others' turns. */
export class MetadataWatch {
  readonly #client: KafkaClient;
  readonly #addresses: readonly string[];
  readonly #onIsrs: (broker: number, isrs: Isrs) => void;
  readonly #asked = new Set<number>();
  readonly #waiting: (() => void)[] = [];
  readonly #polling: Promise<void>;
  #isStopped = false;

  constructor(bootstrap: string, onIsrs: (broker: number, isrs: Isrs) => void) {
    this.#client = ownClient(bootstrap, "metadata", REQUEST_MS_MAX);
    this.#addresses = bootstrap.split(",");
    this.#onIsrs = onIsrs;
    this.#polling = this.#poll();
  }

  /** As `host:port`. */
  leaderOf(partition: number): string | undefined {
    const known = this.#client.partition({ topic: TOPIC, partition });
    return known && this.#addresses[known.leader - 1];
  }

  /** Resolves at the next response, or at `stop`. */
  refreshed(): Promise<void> {
    return new Promise((resolve) => (this.#isStopped ? resolve() : this.#waiting.push(resolve)));
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#wake();
    await Promise.all([this.#client.close(), this.#polling]);
  }

  async #poll(): Promise<void> {
    for (let turn = 0; !this.#isStopped; turn++) {
      const known = this.#client.brokerIds.length > 0 ? this.#client.brokerIds : BROKERS;
      const idle = known.filter((id) => !this.#asked.has(id));
      const broker = idle[turn % idle.length];
      if (broker !== undefined) void this.#ask(broker);
      await sleep(INTERVAL_MS.whileProducersWait);
      if (this.#waiting.length === 0) await sleep(INTERVAL_MS.usual - INTERVAL_MS.whileProducersWait);
    }
  }

  async #ask(broker: number): Promise<void> {
    this.#asked.add(broker);
    const response = await this.#client.metadata(null, { from: broker }).catch(ignoreOperational);
    this.#asked.delete(broker);
    if (response === undefined) return;
    const isrs = new Map<string, readonly number[]>();
    for (const { name, partitions } of response.topics)
      for (const { partitionIndex, isrNodes } of partitions) isrs.set(`${name}-${partitionIndex}`, isrNodes);
    this.#onIsrs(broker, isrs);
    this.#wake();
  }

  #wake(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }
}
