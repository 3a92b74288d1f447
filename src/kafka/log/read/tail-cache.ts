import type { BufferPool } from "../../../lib/bytes/buffer-pool.ts";
import { assert } from "../../../lib/assert.ts";
import { BATCH_HEADER_BYTES, batchLastOffset, declaredBatchSize } from "../../records/batch.ts";

/** A view keeps its whole backing buffer alive. Up to this many times its own size, that is not counted. */
const KEPT_ALIVE_FACTOR_MAX = 4;
/** Node may add so much to its shared pool, to align the pool's start. */
const POOL_ALIGNMENT_BYTES = 64;
/** Batches too small for the buffer pool are packed into slabs of this size. */
const SLAB_BYTES = 8192;
/** What an entry takes on the heap. For single records that is more than their bytes. */
export const ENTRY_BYTES = 256;
/** After so many appends without a read, a follower has no reader. */
export const UNREAD_APPENDS_MAX = 64;

interface TailEntry {
  readonly tail: TailCache;
  /** The entry holds a reference until it is both dropped and written. */
  readonly bytes: Buffer;
  /** The much larger buffer that the bytes are part of, which the budget counts in their place. */
  readonly frame: ArrayBufferLike | undefined;
  /** The bytes are not the pool's, so they need no references. */
  readonly isInSlab: boolean;
  readonly lastOffset: number;
  /** Not in the file yet, so readers can only find it here. */
  unwritten: boolean;
  dropped: boolean;
}

/**
 * The memory limit shared by all tail caches of a broker. It counts only entries already written to the files, and
 * evicts them in write order. Unwritten entries must stay in memory anyway, and not counting them keeps a stalled disk
 * from evicting the entries of other logs.
 */
export class TailBudget {
  readonly buffers: BufferPool;
  readonly #bytesMax: number;
  #queue: TailEntry[] = [];
  #head = 0;
  #bytes = 0;
  /** How many entries in the queue are dropped but still reference their bytes. */
  #dropped = 0;
  /** How many counted entries are in each frame. */
  readonly #frames = new Map<ArrayBufferLike, number>();
  #slab = new ArrayBuffer(0);
  #slabEnd = 0;

  constructor(bytesMax: number, buffers: BufferPool) {
    this.#bytesMax = bytesMax;
    this.buffers = buffers;
  }

  get bytes(): number {
    return this.#bytes;
  }

  isSmall(bytes: Buffer): boolean {
    return bytes.length < Math.min(this.buffers.bytesMin, SLAB_BYTES);
  }

  /**
   * Whether to keep all of a request or response. Its other batches are usually cached too, and evicted together.
   * A buffer of the size of Node's shared pool is never kept: it may hold unrelated data from anywhere in the process.
   */
  keepsFrame(frame: ArrayBufferLike): boolean {
    const spareBytes = frame.byteLength - Buffer.poolSize;
    const mayBeSharedPool = spareBytes >= 0 && spareBytes <= POOL_ALIGNMENT_BYTES;
    return !mayBeSharedPool && 2 * frame.byteLength <= this.#bytesMax;
  }

  /**
   * Returns a long-lived copy, which the caller owns. Small copies avoid Node's shared buffer pool, where they would
   * keep alive the neighbouring requests and responses, many times their own size.
   */
  copyOf(bytes: Buffer): Buffer {
    if (!this.isSmall(bytes)) return this.buffers.copyOf(bytes);
    if (this.#slabEnd + bytes.length > this.#slab.byteLength) {
      this.#slab = new ArrayBuffer(SLAB_BYTES);
      this.#slabEnd = 0;
    }
    const copy = Buffer.from(this.#slab, this.#slabEnd, bytes.length);
    copy.set(bytes);
    this.#slabEnd += bytes.length;
    return copy;
  }

  /** Starts counting an entry that is written and still cached. */
  add(entry: TailEntry): void {
    this.#queue.push(entry);
    this.#count(entry, 1);
    this.#shrink();
  }

  /** Stops counting an entry that its tail cache has dropped. */
  dropped(entry: TailEntry): void {
    this.#count(entry, -1);
    this.#dropped++;
  }

  #count({ bytes, frame }: TailEntry, step: 1 | -1): void {
    this.#bytes += step * (ENTRY_BYTES + (frame === undefined ? bytes.length : 0));
    if (frame === undefined) return;
    const before = this.#frames.get(frame) ?? 0;
    const after = before + step;
    if (before === 0 || after === 0) this.#bytes += step * frame.byteLength;
    if (after === 0) this.#frames.delete(frame);
    else this.#frames.set(frame, after);
  }

  #shrink(): void {
    while (this.#head < this.#queue.length) {
      const oldest = this.#queue[this.#head] as TailEntry;
      if (!oldest.dropped && this.#bytes <= this.#bytesMax) break;
      this.#head++;
      if (!oldest.dropped) oldest.tail.dropOldest(oldest);
      this.#dropped--;
    }
    // Compact the queue: a deleted topic's dropped entries may be stuck behind entries that are never evicted.
    if ((this.#head + this.#dropped) * 2 > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head).filter((entry) => !entry.dropped);
      this.#head = 0;
      this.#dropped = 0;
    }
  }
}

export interface TailRead {
  readonly chunks: Buffer[];
  readonly bytes: number;
  /** The offset after the last batch. */
  readonly nextOffset: number;
}

/** Caches a log's most recent appends, so that reads near the log end need no I/O. */
export class TailCache {
  readonly #budget: TailBudget;
  #entries: TailEntry[] = [];
  #head = 0;
  #unreadAppends = UNREAD_APPENDS_MAX;
  /** All batches that end at or above this offset are here. */
  startOffset: number;

  constructor(budget: TailBudget, startOffset: number) {
    this.#budget = budget;
    this.startOffset = startOffset;
  }

  /**
   * Adds complete batches, which must not be modified afterwards. Call the returned function once they are written. Most
   * followers are never read, so they keep their batches only until then.
   */
  add(bytes: Buffer, lastOffset: number, isFollower = false): () => void {
    if (this.#unreadAppends < UNREAD_APPENDS_MAX) this.#unreadAppends++;
    else if (isFollower) return this.#addUntilWritten(bytes, lastOffset);
    const budget = this.#budget;
    const { buffers } = budget;
    const backing = bytes.buffer;
    const isPart = backing.byteLength > KEPT_ALIVE_FACTOR_MAX * bytes.length;
    const isInSlab = isPart && budget.isSmall(bytes);
    const frame = isPart && !isInSlab && budget.keepsFrame(backing) ? backing : undefined;
    const kept = isPart && frame === undefined ? budget.copyOf(bytes) : bytes;
    // Retain the original bytes even if they were copied, because they still have to be written.
    const isPooled = buffers.retain(bytes);
    const entry: TailEntry = { tail: this, bytes: kept, frame, isInSlab, lastOffset, unwritten: true, dropped: false };
    this.#entries.push(entry);
    return () => {
      entry.unwritten = false;
      if (kept !== bytes && isPooled) buffers.release(bytes);
      if (entry.dropped) buffers.release(kept);
      else budget.add(entry);
    };
  }

  #addUntilWritten(bytes: Buffer, lastOffset: number): () => void {
    const { buffers } = this.#budget;
    const isPooled = buffers.retain(bytes);
    const entry: TailEntry = {
      tail: this,
      bytes,
      frame: undefined,
      isInSlab: false,
      lastOffset,
      unwritten: true,
      dropped: false,
    };
    this.#entries.push(entry);
    return () => {
      // Writes complete in order, so the earlier entries are written too.
      while (!entry.dropped) this.dropOldest(this.#entries[this.#head] as TailEntry);
      if (isPooled) buffers.release(bytes);
    };
  }

  /** Bytes of the entries that end in [from, to), or Infinity if some are no longer cached. */
  bytesBetween(from: number, to: number): number {
    // A fetch that waits for more bytes is a reader too.
    this.#unreadAppends = 0;
    if (to <= from) return 0;
    if (from < this.startOffset) return Infinity;
    let bytes = 0;
    for (let index = this.#find(from); index < this.#entries.length; index++) {
      const entry = this.#entries[index] as TailEntry;
      if (entry.lastOffset >= to) break;
      bytes += entry.bytes.length;
    }
    return bytes;
  }

  /**
   * Returns what `batchRange` would select from the whole log; the caller gets a reference to each chunk. Returns
   * undefined if `offset` is no longer cached.
   */
  read(limits: ReadLimits): TailRead | undefined {
    const { offset, maxBytes, maxOffset } = limits;
    this.#unreadAppends = 0;
    if (offset < this.startOffset) return undefined;
    const chunks: Buffer[] = [];
    let bytes = 0;
    let nextOffset = offset;
    for (let index = this.#find(offset); index < this.#entries.length; index++) {
      const entry = this.#entries[index] as TailEntry;
      const first = chunks.length === 0;
      if (!first && entry.bytes.length > maxBytes - bytes) break;
      const whole = !first && entry.lastOffset < maxOffset;
      const range = whole
        ? { start: 0, end: entry.bytes.length, nextOffset: entry.lastOffset + 1 }
        : batchRange(entry.bytes, limits);
      if (range.end > range.start) {
        if (!entry.isInSlab) this.#budget.buffers.retain(entry.bytes);
        chunks.push(
          range.start === 0 && range.end === entry.bytes.length
            ? entry.bytes
            : entry.bytes.subarray(range.start, range.end),
        );
        bytes += range.end - range.start;
        nextOffset = range.nextOffset;
      }
      if (range.end < entry.bytes.length) break;
    }
    return { chunks, bytes, nextOffset };
  }

  /** Drops entries that end at or above `offset`, the new log end offset. */
  truncateTo(offset: number): void {
    let cut = false;
    while (this.#entries.length > this.#head) {
      const newest = this.#entries.at(-1) as TailEntry;
      // If an entry is partly truncated, its remainder is only in the file. Drop all earlier entries too, or readers
      // would skip that remainder.
      if (newest.lastOffset < offset && !cut) break;
      cut ||= batchLastOffset(newest.bytes, 0) < offset;
      this.#entries.pop();
      this.#drop(newest);
    }
    if (this.#entries.length === this.#head) this.startOffset = offset;
  }

  /** Drops the written entries that have a batch below `offset`. */
  dropBefore(offset: number): void {
    for (;;) {
      const oldest = this.#entries[this.#head];
      if (oldest === undefined || oldest.unwritten || batchLastOffset(oldest.bytes, 0) >= offset) return;
      this.dropOldest(oldest);
    }
  }

  dropOldest(entry: TailEntry): void {
    assert(this.#entries[this.#head] === entry, "the evicted entry must be the oldest in its tail cache");
    this.#head++;
    this.#drop(entry);
    this.startOffset = entry.lastOffset + 1;
    if (this.#head * 2 > this.#entries.length) {
      this.#entries = this.#entries.slice(this.#head);
      this.#head = 0;
    }
  }

  #drop(entry: TailEntry): void {
    entry.dropped = true;
    if (entry.unwritten) return;
    this.#budget.dropped(entry);
    if (!entry.isInSlab) this.#budget.buffers.release(entry.bytes);
  }

  /** The first entry that ends at or above `offset`. */
  #find(offset: number): number {
    let low = this.#head;
    let high = this.#entries.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#entries[middle] as TailEntry).lastOffset < offset) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

export interface ReadLimits {
  readonly offset: number;
  readonly maxBytes: number;
  /** Exclusive: the log end offset, the high watermark or the last stable offset. */
  readonly maxOffset: number;
  /** Return the first batch in full, however large it is. Otherwise it is truncated to `maxBytes`. */
  readonly minOneMessage: boolean;
  /** Whether the reader takes so many bytes as a range of a file. Only for committed records. */
  readonly acceptsRange?: ((bytes: number) => boolean) | undefined;
}

export interface BatchRange {
  readonly start: number;
  readonly end: number;
  /** The offset after the range's last complete batch, or the requested offset if there is none. */
  readonly nextOffset: number;
}

/**
 * Selects the part of `bytes` to return: complete batches, starting with the first that ends at or above `offset`, up
 * to `maxBytes`, and excluding any that ends at or above `maxOffset`. `bytes` must start at a batch boundary; its last
 * batch may be truncated after the header.
 */
export function batchRange(bytes: Buffer, limits: ReadLimits): BatchRange {
  let start = 0;
  let end = 0;
  let nextOffset = limits.offset;
  for (let at = 0; ;) {
    const size = declaredBatchSize(bytes, at, bytes.length);
    const left = bytes.length - at;
    if (size <= 0 || left < Math.min(size, BATCH_HEADER_BYTES)) break;
    const lastOffset = batchLastOffset(bytes, at);
    if (lastOffset >= limits.maxOffset) break;
    if (lastOffset < limits.offset) {
      start = end = at + size;
    } else {
      const fits = at + size - start <= limits.maxBytes;
      if (!fits && end > start) break;
      if (!fits && !limits.minOneMessage)
        return { start, end: Math.min(start + limits.maxBytes, bytes.length), nextOffset };
      if (left < size) break;
      end = at + size;
      nextOffset = lastOffset + 1;
    }
    at += size;
  }
  return { start, end: Math.max(start, end), nextOffset };
}
