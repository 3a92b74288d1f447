import type { Timers } from "../../../host/clock.ts";
import { FetchSession, SessionEntry, toSend } from "../../replication/fetch-session.ts";
import { availableBytes, isFailure, type Fetched, type FetchOptions } from "../../replication/fetch.ts";
import type { Partition } from "../../replication/partition.ts";
import type { PartitionChange } from "../../replication/ports.ts";
import { SessionTraffic, type BrokerTraffic, type PartitionTraffic } from "../../replication/traffic.ts";
import type { ConsumerView, FetchPartition, PartitionKey } from "./consumer-view.ts";

export interface PartitionResult extends PartitionKey {
  readonly fetched: Fetched;
}

export interface ConsumerSessionOptions {
  readonly timers: Timers;
  readonly traffic: BrokerTraffic;
}

class Entry extends SessionEntry<FetchPartition> {
  /** The position in the read order. */
  rank = 0;
  /** See `ConsumerView.mayRedirect`. */
  mayRedirect = false;
  /** The counters of the partition that the last lookup found. */
  traffic: PartitionTraffic | undefined = undefined;
}

/**
 * A consumer's fetch session. As in Apache Kafka, partitions are read in the order in which they were first listed, and
 * one that returns data moves to the end.
 */
export class ConsumerSession extends FetchSession<PartitionKey, Entry> {
  readonly byTopicId: boolean;
  readonly createdMs: number;
  lastUsedMs: number;
  readonly #traffic: SessionTraffic;
  #nextRank = 0;
  #readsToLogEnd = false;
  /** The `ConsumerView.inputs` under which the entries that are not dirty were looked up. */
  #inputs: readonly unknown[] | undefined;

  constructor(id: number, byTopicId: boolean, nowMs: number, { timers, traffic }: ConsumerSessionOptions) {
    super(id, timers);
    this.byTopicId = byTopicId;
    this.createdMs = nowMs;
    this.lastUsedMs = nowMs;
    this.#traffic = new SessionTraffic(traffic);
  }

  /** Adds a partition of the full fetch that created the session. The first incremental fetch looks it up. */
  add(requested: FetchPartition, sent: Fetched): void {
    this.list(requested).recordSent(sent);
  }

  /** Returns the results of an incremental fetch, or none if the session was closed or evicted meanwhile. */
  async fetch(view: ConsumerView, options: FetchOptions): Promise<PartitionResult[]> {
    this.#readsToLogEnd = options.bound === "end";
    this.#adopt(view);
    if (this.byTopicId && this.#hasUnknownTopicId(view)) {
      await view.learnTopicIds(Array.from(this.dirty, (entry) => entry.requested));
      if (this.isClosed) return [];
      this.#adopt(view);
    }
    for (const entry of this.dirty) this.#lookUp(entry, view);
    const results = await this.readOrWait(options);
    if (results === undefined || this.isClosed) return [];
    this.#traffic.fetched();
    for (const { entry, fetched } of results) {
      entry.traffic?.sent(fetched.bytes, isFailure(fetched));
      if (fetched.bytes > 0) entry.rank = this.#nextRank++;
    }
    return toSend(results, false).map(({ entry, fetched }) => resultOf(entry.requested, fetched));
  }

  override close(): void {
    super.close();
    this.#traffic.flush();
  }

  /** Marks every entry dirty unless the view gives the same results as the previous one. */
  #adopt(view: ConsumerView): void {
    const before = this.#inputs;
    this.#inputs = view.inputs();
    if (before !== undefined && this.#inputs?.every((input, index) => input === before[index]) === true) return;
    for (const entry of this.entries.values()) this.dirty.add(entry);
  }

  #hasUnknownTopicId(view: ConsumerView): boolean {
    for (const { requested } of this.dirty) if (view.topicOf(requested) === undefined) return true;
    return false;
  }

  #lookUp(entry: Entry, view: ConsumerView): void {
    const { partition, preferredReplica } = view.targetOf(entry.requested);
    this.attach(entry, partition);
    entry.preferredReplica = preferredReplica;
    entry.mayRedirect = typeof partition !== "number" && view.mayRedirect(partition);
    this.#countTowards(entry, typeof partition === "number" ? undefined : partition.traffic);
  }

  #countTowards(entry: Entry, traffic: PartitionTraffic | undefined): void {
    if (entry.traffic === traffic) return;
    if (entry.traffic !== undefined) this.#traffic.addPartitions(entry.traffic.topic, -1);
    if (traffic !== undefined) this.#traffic.addPartitions(traffic.topic, 1);
    entry.traffic = traffic;
  }

  protected topicOf({ topic, topicId }: PartitionKey): string {
    return this.byTopicId ? topicId : topic;
  }

  protected newEntry(requested: FetchPartition): Entry {
    const entry = new Entry(requested);
    entry.rank = this.#nextRank++;
    return entry;
  }

  protected onForgotten(entry: Entry): void {
    this.#countTowards(entry, undefined);
  }

  protected override inReadOrder(): Entry[] {
    const entries = super.inReadOrder();
    return entries.length < 2 ? entries : entries.toSorted((a, b) => a.rank - b.rank);
  }

  protected allowanceOf({ preferredReplica }: Entry): number {
    return preferredReplica === undefined ? Infinity : 0;
  }

  protected availableIn({ found, requested }: Entry, options: FetchOptions): number {
    return availableBytes(found, requested, options);
  }

  protected staysDirty({ found, requested, mayRedirect }: Entry, { bound }: FetchOptions): boolean {
    return mayRedirect || typeof found === "number" || requested.fetchOffset < found.boundOf(bound);
  }

  /** A leader's new records matter only once the high watermark passes them. A follower's end may also move back. */
  protected wakesOn(change: PartitionChange, partition: Partition): boolean {
    return change !== "end" || !partition.isLeader || this.#readsToLogEnd;
  }

  protected waitMsOf({ maxWaitMs }: FetchOptions): number {
    return maxWaitMs;
  }
}

export function resultOf({ topic, topicId, partition }: PartitionKey, fetched: Fetched): PartitionResult {
  return { topic, topicId, partition, fetched };
}
