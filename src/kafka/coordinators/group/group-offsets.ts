import { stringBytes } from "../../../lib/bytes/heap-bytes.ts";
import { LazyMap } from "../../../lib/collections/lazy-map.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { Bytes } from "../sizes.ts";
import type { StoredShareState } from "./share/types.ts";
import type { CommitPartition, CommittedOffset, LoadedGroup, LoadedOffset } from "./types.ts";

/** A group's offset state for one topic partition. A broker may have millions, so the commit is not a separate object. */
export class OffsetEntry implements TopicPartition {
  readonly topic: string;
  readonly partition: number;
  /** Base offset of the batch that holds `committed`; -1 while there is none. */
  appendedOffset = -1;
  /** The number of commits still being appended. */
  pendingCommits = 0;
  #offset: Long | undefined;
  #leaderEpoch = -1;
  /** The metadata, or the state of a share partition. One field for both keeps the entry small. */
  #attachment: string | StoredShareState = "";
  #commitWallMs: Long = 0;
  #expireWallMs: Long | undefined;

  constructor(topic: string, partition: number) {
    this.topic = topic;
    this.partition = partition;
  }

  /** What OffsetFetch returns: the latest commit whose append succeeded. */
  get committed(): CommittedOffset | undefined {
    if (this.#offset === undefined) return undefined;
    const attachment = this.#attachment;
    const committed = {
      offset: this.#offset,
      leaderEpoch: this.#leaderEpoch,
      metadata: typeof attachment === "string" ? attachment : "",
      commitWallMs: this.#commitWallMs,
      expireWallMs: this.#expireWallMs,
    };
    return typeof attachment === "string" ? committed : Object.assign(committed, { share: attachment });
  }

  get bytes(): number {
    const attachment = this.#attachment;
    const attachedBytes =
      typeof attachment === "string"
        ? stringBytes(attachment)
        : Bytes.shareState +
          stringBytes(attachment.packedBatches) +
          stringBytes(attachment.packedEpochs) +
          attachment.packedLetters.length;
    return Bytes.offset + attachedBytes + (this.#expireWallMs === undefined ? 0 : Bytes.time);
  }

  commit(committed: CommittedOffset, appendedOffset: number): void {
    this.#offset = committed.offset;
    this.#leaderEpoch = committed.leaderEpoch;
    this.#attachment = committed.share ?? committed.metadata;
    this.#commitWallMs = committed.commitWallMs;
    this.#expireWallMs = committed.expireWallMs;
    this.appendedOffset = appendedOffset;
  }
}

const FEW_ENTRIES = 8;
const NO_ENTRIES: readonly OffsetEntry[] = [];

export type StagedOffset = Omit<LoadedOffset, "appendedOffset">;

export type PartitionsByTopic = ReadonlyMap<string, ReadonlySet<number>>;

/**
 * A group's offsets: committed, pending (being appended) and in open transactions. OffsetFetch with require_stable does
 * not return a partition that has either of the last two (KIP-447). A pending commit keeps references to its entries;
 * if one is deleted meanwhile it is detached, so the commit has no effect. Source: the offsets of GroupMetadata.
 */
export class GroupOffsets {
  /** Most groups have a few entries, which take less memory in a list. It is replaced, never changed. */
  #few: readonly OffsetEntry[] = NO_ENTRIES;
  #topics: Map<string, Map<number, OffsetEntry>> | undefined;
  /** Offsets of open transactions, by producer id and then by `keyOf`. */
  readonly transactional = new LazyMap<number, Map<string, LoadedOffset>>();
  #size = 0;
  #bytes = 0;

  /** An estimate of their memory. */
  get bytes(): number {
    return this.#bytes + ((this.#topics?.size ?? 0) + this.transactional.size) * Bytes.topic;
  }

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
      this.#commit(entry, committed, appendedOffset);
    }
    for (const { producerId, ...offset } of loaded.transactional) this.stage(producerId, offset);
  }

  /** Adds an offset to the producer's open transaction. */
  stage(producerId: number, { topic, partition, committed, appendedOffset }: LoadedOffset): void {
    // An object that a spread has made may have a hidden class of its own, which is larger than the object.
    const offset = { topic, partition, committed, appendedOffset };
    const open = this.transactional.get(producerId) ?? new Map<string, LoadedOffset>();
    const key = keyOf(topic, partition);
    this.#bytes += bytesOf(offset) - bytesOf(open.get(key));
    this.transactional.set(producerId, open.set(key, offset));
  }

  /** By how much `bytes` would grow if these offsets were staged. */
  stagingGrowth(producerId: number, partitions: readonly CommitPartition[]): number {
    const open = this.transactional.get(producerId);
    let bytes = open === undefined ? Bytes.topic : 0;
    for (const { topic, partition, metadata } of partitions)
      bytes += stagedBytes(topic, metadata) - bytesOf(open?.get(keyOf(topic, partition)));
    return bytes;
  }

  /** A committed transaction's offsets take effect, except where the log has a later commit. */
  endTransaction(producerId: number, isCommitted: boolean): void {
    const open = isCommitted ? this.transactional.get(producerId) : undefined;
    for (const offset of this.transactional.get(producerId)?.values() ?? []) this.#bytes -= bytesOf(offset);
    this.transactional.delete(producerId);
    for (const { topic, partition, committed, appendedOffset } of open?.values() ?? []) {
      const entry = this.entry(topic, partition);
      if (entry.appendedOffset > appendedOffset) continue;
      this.#commit(entry, committed, appendedOffset);
    }
  }

  find(topic: string, partition: number): OffsetEntry | undefined {
    if (this.#topics !== undefined) return this.#topics.get(topic)?.get(partition);
    return this.#few.find((entry) => entry.partition === partition && entry.topic === topic);
  }

  /** Returns the entry, creating it if necessary. */
  entry(topic: string, partition: number): OffsetEntry {
    const known = this.find(topic, partition);
    if (known !== undefined) return known;
    const shared = this.#sharedName(topic);
    const entry = new OffsetEntry(shared ?? topic, partition);
    this.#size++;
    this.#bytes += entry.bytes + (shared === undefined ? stringBytes(topic) : 0);
    if (this.#topics === undefined && this.#size <= FEW_ENTRIES) {
      const last = this.#few.findLastIndex((other) => other.topic === topic);
      this.#few = this.#few.toSpliced(last < 0 ? this.#few.length : last + 1, 0, entry);
      return entry;
    }
    const topics = (this.#topics ??= new Map<string, Map<number, OffsetEntry>>());
    for (const one of [...this.#few, entry])
      topics.set(one.topic, (topics.get(one.topic) ?? new Map<number, OffsetEntry>()).set(one.partition, one));
    this.#few = NO_ENTRIES;
    return entry;
  }

  /** Grouped by topic; topics and partitions come in the order of their first commit. */
  *entries(): Generator<OffsetEntry, void> {
    yield* this.#few;
    for (const partitions of this.#topics?.values() ?? []) yield* partitions.values();
  }

  /** Completes a pending commit. `appendedOffset` is undefined if the append failed. */
  settle(entry: OffsetEntry, committed: CommittedOffset, appendedOffset: number | undefined): void {
    entry.pendingCommits--;
    // Appends may complete out of order; the later record in the log wins.
    if (appendedOffset !== undefined && appendedOffset > entry.appendedOffset) {
      this.#commit(entry, committed, appendedOffset);
    }
    if (entry.pendingCommits === 0 && entry.committed === undefined) this.forget(entry);
  }

  /** Whether a pending commit or an open transaction may still change the offset. */
  isUnstable(topic: string, partition: number): boolean {
    const entry = this.find(topic, partition);
    return (entry !== undefined && entry.pendingCommits > 0) || this.#isInTransaction(topic, partition);
  }

  /** Removes these partitions' offsets and returns the committed and pending entries that were removed. */
  removeAll(gone: PartitionsByTopic): OffsetEntry[] {
    const isGone = ({ topic, partition }: TopicPartition): boolean => gone.get(topic)?.has(partition) === true;
    for (const [producerId, open] of this.transactional) {
      for (const [key, offset] of open) {
        if (!isGone(offset)) continue;
        open.delete(key);
        this.#bytes -= bytesOf(offset);
      }
      if (open.size === 0) this.transactional.delete(producerId);
    }
    const removed = this.#few.filter(isGone);
    const topics = this.#topics;
    // This runs for every group when topics are deleted, so iterate over the smaller map.
    if (topics !== undefined)
      for (const topic of (gone.size < topics.size ? gone : topics).keys())
        if (gone.has(topic))
          for (const entry of topics.get(topic)?.values() ?? []) if (isGone(entry)) removed.push(entry);
    for (const entry of removed) this.forget(entry);
    return removed;
  }

  /** Removes and returns the entries that `isExpired` selects, except unstable ones. */
  expire(isExpired: (entry: OffsetEntry, committed: CommittedOffset) => boolean): OffsetEntry[] {
    const expired: OffsetEntry[] = [];
    for (const entry of this.entries()) {
      if (entry.committed === undefined || this.isUnstable(entry.topic, entry.partition)) continue;
      if (isExpired(entry, entry.committed)) expired.push(entry);
    }
    for (const entry of expired) this.forget(entry);
    return expired;
  }

  #commit(entry: OffsetEntry, committed: CommittedOffset, appendedOffset: number): void {
    const { bytes } = entry;
    entry.commit(committed, appendedOffset);
    const grown = entry.bytes - bytes;
    if (grown !== 0 && this.find(entry.topic, entry.partition) === entry) this.#bytes += grown;
  }

  forget(entry: OffsetEntry): void {
    if (this.find(entry.topic, entry.partition) !== entry) return;
    this.#size--;
    const partitions = this.#topics?.get(entry.topic);
    if (partitions === undefined) this.#few = this.#few.toSpliced(this.#few.indexOf(entry), 1);
    else if (partitions.delete(entry.partition) && partitions.size === 0) this.#topics?.delete(entry.topic);
    this.#bytes -= entry.bytes + (this.#sharedName(entry.topic) === undefined ? stringBytes(entry.topic) : 0);
  }

  /** The one copy of its name that a topic's entries share, if it has any. */
  #sharedName(topic: string): string | undefined {
    return (this.#topics?.get(topic)?.values().next().value ?? this.#few.find((one) => one.topic === topic))?.topic;
  }

  #isInTransaction(topic: string, partition: number): boolean {
    for (const open of this.transactional.values()) if (open.has(keyOf(topic, partition))) return true;
    return false;
  }
}

function bytesOf(offset: LoadedOffset | undefined): number {
  return offset === undefined ? 0 : stagedBytes(offset.topic, offset.committed.metadata);
}

function stagedBytes(topic: string, metadata: string): number {
  return Bytes.stagedOffset + topic.length + stringBytes(metadata);
}

function keyOf(topic: string, partition: number): string {
  return `${partition}/${topic}`;
}
