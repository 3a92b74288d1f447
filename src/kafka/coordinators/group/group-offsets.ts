import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { CommittedOffset, LoadedGroup, LoadedOffset } from "./types.ts";

/** A group's offset state for one topic partition. */
export interface OffsetEntry extends TopicPartition {
  /** What OffsetFetch returns: the latest commit whose append succeeded. */
  committed: CommittedOffset | undefined;
  /** Base offset of the batch that holds it; -1 while there is none. */
  appendedOffset: number;
  /** The number of commits still being appended. */
  pendingCommits: number;
  /** The token of the latest such append, and this partition's index among its records. */
  lastToken: number;
  lastIndex: number;
}

export type StagedOffset = Omit<LoadedOffset, "appendedOffset">;

export type PartitionsByTopic = ReadonlyMap<string, ReadonlySet<number>>;

/**
 * A group's offsets: committed, pending (being appended) and in open transactions. OffsetFetch with require_stable does
 * not return a partition that has either of the last two (KIP-447). A pending commit keeps references to its entries;
 * if one is deleted meanwhile it is detached, so the commit has no effect. Source: the offsets of GroupMetadata.
 */
export class GroupOffsets {
  readonly #topics = new Map<string, Map<number, OffsetEntry>>();
  /** Offsets of open transactions, by producer id and then by `keyOf`. */
  readonly transactional = new Map<number, Map<string, LoadedOffset>>();
  #size = 0;

  /** The number of entries. */
  get size(): number {
    return this.#size;
  }

  get isEmpty(): boolean {
    return this.#size === 0 && this.transactional.size === 0;
  }

  restore(loaded: Pick<LoadedGroup, "offsets" | "transactional">): void {
    for (const { topic, partition, committed, appendedOffset } of loaded.offsets) {
      const entry = this.entry(topic, partition);
      entry.committed = committed;
      entry.appendedOffset = appendedOffset;
    }
    for (const { producerId, ...offset } of loaded.transactional) this.stage(producerId, offset);
  }

  /** Adds an offset to the producer's open transaction. */
  stage(producerId: number, offset: LoadedOffset): void {
    const open = this.transactional.get(producerId) ?? new Map<string, LoadedOffset>();
    this.transactional.set(producerId, open.set(keyOf(offset.topic, offset.partition), offset));
  }

  /** A committed transaction's offsets take effect, except where the log has a later commit. */
  endTransaction(producerId: number, isCommitted: boolean): void {
    const open = isCommitted ? this.transactional.get(producerId) : undefined;
    this.transactional.delete(producerId);
    for (const { topic, partition, committed, appendedOffset } of open?.values() ?? []) {
      const entry = this.entry(topic, partition);
      if (entry.appendedOffset > appendedOffset) continue;
      entry.committed = committed;
      entry.appendedOffset = appendedOffset;
    }
  }

  find(topic: string, partition: number): OffsetEntry | undefined {
    return this.#topics.get(topic)?.get(partition);
  }

  /** Returns the entry, creating it if necessary. */
  entry(topic: string, partition: number): OffsetEntry {
    let partitions = this.#topics.get(topic);
    if (partitions === undefined) this.#topics.set(topic, (partitions = new Map()));
    let entry = partitions.get(partition);
    if (entry === undefined) {
      partitions.set(partition, (entry = newEntry(topic, partition)));
      this.#size++;
    }
    return entry;
  }

  /** Grouped by topic; topics and partitions come in the order of their first commit. */
  *entries(): Generator<OffsetEntry, void> {
    for (const partitions of this.#topics.values()) yield* partitions.values();
  }

  /** Completes a pending commit. `appendedOffset` is undefined if the append failed. */
  settle(entry: OffsetEntry, committed: CommittedOffset, appendedOffset: number | undefined): void {
    entry.pendingCommits--;
    // Appends may complete out of order; the later record in the log wins.
    if (appendedOffset !== undefined && appendedOffset > entry.appendedOffset) {
      entry.committed = committed;
      entry.appendedOffset = appendedOffset;
    }
    if (entry.pendingCommits === 0 && entry.committed === undefined) this.#forget(entry);
  }

  /** Whether a pending commit or an open transaction may still change the offset. */
  isUnstable(topic: string, partition: number): boolean {
    const entry = this.find(topic, partition);
    return (entry !== undefined && entry.pendingCommits > 0) || this.#isInTransaction(topic, partition);
  }

  /** Removes these partitions' offsets and returns the committed and pending entries that were removed. */
  removeAll(gone: PartitionsByTopic): OffsetEntry[] {
    for (const [producerId, open] of this.transactional) {
      for (const [key, { topic, partition }] of open) if (gone.get(topic)?.has(partition) === true) open.delete(key);
      if (open.size === 0) this.transactional.delete(producerId);
    }
    const removed: OffsetEntry[] = [];
    // This runs for every group when topics are deleted, so iterate over the smaller map.
    for (const topic of (gone.size < this.#topics.size ? gone : this.#topics).keys()) {
      const partitions = gone.get(topic);
      if (partitions === undefined) continue;
      for (const entry of this.#topics.get(topic)?.values() ?? [])
        if (partitions.has(entry.partition)) removed.push(entry);
    }
    for (const entry of removed) this.#forget(entry);
    return removed;
  }

  /** Removes and returns the entries that `isExpired` selects, except unstable ones. */
  expire(isExpired: (entry: OffsetEntry, committed: CommittedOffset) => boolean): OffsetEntry[] {
    const expired: OffsetEntry[] = [];
    for (const entry of this.entries()) {
      if (entry.committed === undefined || this.isUnstable(entry.topic, entry.partition)) continue;
      if (isExpired(entry, entry.committed)) expired.push(entry);
    }
    for (const entry of expired) this.#forget(entry);
    return expired;
  }

  #forget(entry: OffsetEntry): void {
    const partitions = this.#topics.get(entry.topic);
    if (partitions?.get(entry.partition) !== entry) return;
    partitions.delete(entry.partition);
    this.#size--;
    if (partitions.size === 0) this.#topics.delete(entry.topic);
  }

  #isInTransaction(topic: string, partition: number): boolean {
    for (const open of this.transactional.values()) if (open.has(keyOf(topic, partition))) return true;
    return false;
  }
}

function keyOf(topic: string, partition: number): string {
  return `${partition}/${topic}`;
}

function newEntry(topic: string, partition: number): OffsetEntry {
  return { topic, partition, committed: undefined, appendedOffset: -1, pendingCommits: 0, lastToken: 0, lastIndex: -1 };
}
