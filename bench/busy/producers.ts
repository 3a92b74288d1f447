import { setTimeout as sleep } from "node:timers/promises";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { must } from "../../src/lib/assert.ts";
import { ignoreOperational } from "../../src/lib/error.ts";
import {
  encodeProduce,
  IN_FLIGHT,
  ReplayConnection,
  type EncodedProduce,
} from "../../test/support/busy/replay-connection.ts";
import type { Acknowledgements } from "./figures.ts";
import type { MetadataWatch } from "./metadata-watch.ts";
import { PARTITIONS_PER_PRODUCER, TOPIC } from "./scenario.ts";

/** A cluster that keeps up with a fixed rate has at most this share of the producers waiting. */
const IN_FLIGHT_SHARE_MAX = 0.2;

interface Producer {
  readonly partitions: readonly number[];
  /** For all of its partitions, which have the same leader except during an election. */
  readonly request: EncodedProduce;
  readonly connections: Map<string, ReplayConnection>;
  dueMs: number;
}

/** Producers that each write to their own partitions with acks=all, and retry every batch until it is acknowledged. */
export class Producers {
  /** By partition. */
  readonly acknowledgements: readonly Acknowledgements[];
  acknowledged = 0;
  readonly #metadata: MetadataWatch;
  readonly #producers: Producer[] = [];
  readonly #intervalMs: number;
  #writesInFlight = 0;
  #isStopped = false;

  /** `rate` is in batches a second, and Infinity saturates the cluster. */
  constructor(metadata: MetadataWatch, { partitions, rate }: { readonly partitions: number; readonly rate: number }) {
    this.#metadata = metadata;
    this.#intervalMs = (1000 * partitions) / rate;
    this.acknowledgements = Array.from({ length: partitions }, () => ({ timesMs: [], offsets: [] }));
    const all = [...this.acknowledgements.keys()];
    for (let first = 0; first < partitions; first += PARTITIONS_PER_PRODUCER) {
      const own = all.slice(first, first + PARTITIONS_PER_PRODUCER);
      const producer: Producer = {
        partitions: own,
        request: encodeProduce(TOPIC, own, { acks: -1 }),
        connections: new Map(),
        dueMs: performance.now() + (this.#intervalMs * first) / partitions,
      };
      this.#producers.push(producer);
      for (let slot = 0; slot < IN_FLIGHT; slot++) void this.#keepWriting(producer);
    }
  }

  haveAllWrittenSince(ms: number): boolean {
    return this.acknowledgements.every(({ timesMs }) => (timesMs.at(-1) ?? -Infinity) >= ms);
  }

  /** Whether writes at a fixed rate have queued up. Their acknowledgements would then come faster than that rate. */
  get hasBacklog(): boolean {
    return this.#intervalMs > 0 && this.#writesInFlight > IN_FLIGHT_SHARE_MAX * this.#producers.length;
  }

  stop(): void {
    this.#isStopped = true;
    for (const { connections } of this.#producers) for (const connection of connections.values()) connection.close();
  }

  async #keepWriting(producer: Producer): Promise<void> {
    while (!this.#isStopped) {
      if (this.#intervalMs > 0) await this.#untilDue(producer);
      this.#writesInFlight++;
      let pending = producer.partitions;
      while (pending.length > 0 && !this.#isStopped) {
        const attempts = Array.from(this.#byLeader(pending), ([leader, led]) => this.#write(producer, leader, led));
        pending = (await Promise.all(attempts)).flat();
        if (pending.length > 0) await this.#metadata.refreshed();
      }
      this.#writesInFlight--;
    }
  }

  /** Skips the writes that an outage has prevented, so that the side with the longer one gets no higher rate after it. */
  async #untilDue(producer: Producer): Promise<void> {
    const nowMs = performance.now();
    while (producer.dueMs < nowMs) producer.dueMs += this.#intervalMs;
    const waitMs = producer.dueMs - nowMs;
    producer.dueMs += this.#intervalMs;
    await sleep(waitMs);
  }

  #byLeader(partitions: readonly number[]): Map<string | undefined, number[]> {
    const byLeader = new Map<string | undefined, number[]>();
    for (const partition of partitions) {
      const leader = this.#metadata.leaderOf(partition);
      const led = byLeader.get(leader) ?? [];
      byLeader.set(leader, led);
      led.push(partition);
    }
    return byLeader;
  }

  /** Returns the partitions that failed. */
  async #write(producer: Producer, leader: string | undefined, partitions: number[]): Promise<number[]> {
    if (leader === undefined) return partitions;
    let connection = producer.connections.get(leader);
    if (connection === undefined || connection.closed) {
      connection = new ReplayConnection(leader);
      producer.connections.set(leader, connection);
    }
    const hasAll = partitions.length === producer.partitions.length;
    const request = hasAll ? producer.request : encodeProduce(TOPIC, partitions, { acks: -1 });
    const response = await connection.send(request).catch(ignoreOperational);
    const results = response?.responses[0]?.partitionResponses;
    if (results === undefined) return partitions;
    const nowMs = performance.now();
    const failed: number[] = [];
    for (const { index, errorCode, baseOffset } of results) {
      if (errorCode === ErrorCode.NONE) this.#record(index, baseOffset, nowMs);
      else failed.push(index);
    }
    return failed;
  }

  #record(partition: number, offset: number, nowMs: number): void {
    const { timesMs, offsets } = must(this.acknowledgements[partition], "the partition");
    timesMs.push(nowMs);
    offsets.push(offset);
    this.acknowledged++;
  }
}
