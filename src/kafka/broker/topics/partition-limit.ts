import type { Host } from "../../../host/host.ts";
import { Fill, StateLimit, type StateClient } from "../../../host/state-limits.ts";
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

  constructor(host: Host, metadata: MetadataCache) {
    this.#host = host;
    this.#metadata = metadata;
    this.limit = new StateLimit(host, "partitions", {
      bytes: () => Math.round(metadata.replicasPerBroker * REPLICA_BYTES + metadata.partitionTotal * PARTITION_BYTES),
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
    const nowMs = this.#host.clock.monotonicMs();
    for (const [name, { untilMs }] of this.#pending) {
      if (untilMs > nowMs) break;
      this.forget(name);
    }
    this.forget(topic);
    const part = replicationFactor / Math.max(replicationFactor, this.#metadata.brokers.length);
    const bytes = Math.round(added * (part * REPLICA_BYTES + PARTITION_BYTES));
    if (!this.limit.admits(client, Fill.full, this.#pendingBytes + bytes)) return false;
    this.#pending.set(topic, { count, bytes, untilMs: nowMs + PENDING_MS_MAX });
    this.#pendingBytes += bytes;
    return true;
  }

  /** The topic's admitted partitions exist, or will not be created. */
  forget(topic: string): void {
    this.#pendingBytes -= this.#pending.get(topic)?.bytes ?? 0;
    this.#pending.delete(topic);
  }
}
