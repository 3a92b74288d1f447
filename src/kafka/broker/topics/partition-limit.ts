import type { Host } from "../../../host/host.ts";
import type { StateClient } from "../../../host/state-holders.ts";
import type { StateLimit, StatePool } from "../../../host/state-limits.ts";
import { isInternalTopic } from "../../protocol/internal-topics.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

/** Estimates of the memory: on each broker that has a replica, and on the controller, which any broker may become. */
const REPLICA_BYTES = 12_000;
const PARTITION_BYTES = 1000;
/** Admitted partitions count for at most this long before the metadata has them, since their creation may have failed. */
const PENDING_MS_MAX = 30_000;

/** Limits new partitions by what they take on the average broker, assuming that all have as much memory as this one. */
export class PartitionLimit {
  readonly limit: StateLimit;
  readonly #host: Host;
  readonly #metadata: MetadataCache;
  /** By topic, oldest first. */
  readonly #pending = new Map<string, { readonly count: number; readonly bytes: number; readonly untilMs: number }>();
  #pendingBytes = 0;

  /** `logCount` stands in for the metadata, which arrives only after the logs and their producers are loaded. */
  constructor(host: Host, pool: StatePool, metadata: MetadataCache, logCount: () => number) {
    this.#host = host;
    this.#metadata = metadata;
    this.limit = pool.add("partitions", {
      bytes: () => {
        this.#forgetExpired();
        const { partitionTotal, replicasPerBroker } = metadata;
        const replicas = partitionTotal === 0 ? logCount() : replicasPerBroker;
        return Math.round(replicas * REPLICA_BYTES + partitionTotal * PARTITION_BYTES) + this.#pendingBytes;
      },
    });
    metadata.watch(() => {
      for (const [topic, { count }] of this.#pending) if (metadata.partitionCount(topic) >= count) this.forget(topic);
      return false;
    });
  }

  /** Whether the topic may come to have `count` partitions. If so, they count from now on. */
  admits(topic: string, count: number, replicationFactor: number, client: StateClient | undefined): boolean {
    const added = count - this.#metadata.partitionCount(topic);
    if (added <= 0 || isInternalTopic(topic)) return true;
    this.forget(topic);
    const part = replicationFactor / Math.max(replicationFactor, this.#metadata.brokers.length);
    const bytes = Math.round(added * (part * REPLICA_BYTES + PARTITION_BYTES));
    const exists = (): boolean => this.#metadata.partitionCount(topic) >= count || this.#pending.has(topic);
    if (!this.limit.admits(client, "new", { key: `${topic} ${count}`, bytes, exists })) return false;
    this.#pending.set(topic, { count, bytes, untilMs: this.#host.clock.monotonicMs() + PENDING_MS_MAX });
    this.#pendingBytes += bytes;
    return true;
  }

  #forgetExpired(): void {
    for (const [topic, { untilMs }] of this.#pending) {
      if (untilMs > this.#host.clock.monotonicMs()) return;
      this.forget(topic);
    }
  }

  /** The topic's admitted partitions exist, or will not be created. */
  forget(topic: string): void {
    this.#pendingBytes -= this.#pending.get(topic)?.bytes ?? 0;
    this.#pending.delete(topic);
  }
}
