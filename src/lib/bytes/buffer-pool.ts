import { assert } from "../assert.ts";

/** Smaller buffers are cheaper to allocate than to pool. */
const POOLED_BYTES_MIN = 4096;
/** Limit on idle buffers: about what a broker at peak load releases at once and needs again within a second. */
export const FREE_BYTES_MAX = 64 * 1024 * 1024;
/** Buffers that stay idle for this long are dropped. Allocating them again costs several full collections. */
const UNUSED_MS = 60_000;
/** If the requested size class is empty, the next classes are tried, up to twice the size. */
const SIZES_TRIED = 5;
/** The fill byte for released buffers when `poisons` is set. */
const POISON = 0xdb;

interface Pooled {
  /** The entire allocation, not the view that was handed out. */
  readonly buffer: Buffer;
  readonly size: number;
  references: number;
}

export interface BufferPoolOptions {
  /** Overwrite buffers on release, so that a use after release shows up. */
  readonly poisons?: boolean;
  readonly bytesMin?: number;
  readonly freeBytesMax?: number;
  /** Schedules a callback after `ms`. Without it, idle buffers are kept forever. */
  readonly later?: (callback: () => void, ms: number) => void;
}

/**
 * A pool of large, reference-counted buffers. Buffer memory is outside the V8 heap, and V8 runs a full collection for
 * every few dozen megabytes allocated there, which on a busy broker would be many times a second.
 *
 * `take` returns a buffer with one reference. `retain` adds one and `release` drops one; both accept any view of the
 * buffer. The last release returns it to the pool, where its bytes may be overwritten, so release only when no other
 * view is still in use. A buffer that is never released is garbage-collected. `retain` and `release` ignore buffers
 * that are not from the pool.
 */
export class BufferPool {
  readonly #pooled = new WeakMap<ArrayBufferLike, Pooled>();
  /** Idle buffers by size class (`sizeFor`), with the most recently released class last. */
  readonly #free = new Map<number, Pooled[]>();
  /** Smaller buffers are not pooled. */
  readonly bytesMin: number;
  readonly #poisons: boolean;
  readonly #freeBytesMax: number;
  readonly #later: BufferPoolOptions["later"];
  #freeBytes = 0;
  /** The minimum of `#freeBytes` since `#trim` was scheduled. */
  #unusedBytes = 0;
  #trimScheduled = false;

  constructor({
    poisons = false,
    bytesMin = POOLED_BYTES_MIN,
    freeBytesMax = FREE_BYTES_MAX,
    later,
  }: BufferPoolOptions = {}) {
    this.bytesMin = bytesMin;
    this.#poisons = poisons;
    this.#later = later;
    this.#freeBytesMax = freeBytesMax;
  }

  get freeBytes(): number {
    return this.#freeBytes;
  }

  /** Returns an uninitialised buffer of the given length. */
  take(bytes: number): Buffer {
    if (bytes < this.bytesMin) return Buffer.allocUnsafe(bytes);
    const size = sizeFor(bytes);
    for (let each = size; each < size + SIZES_TRIED; each++) {
      const free = this.#free.get(each)?.pop();
      if (free === undefined) continue;
      this.#freeBytes -= free.buffer.length;
      this.#unusedBytes = Math.min(this.#unusedBytes, this.#freeBytes);
      free.references = 1;
      return free.buffer.subarray(0, bytes);
    }
    const buffer = Buffer.allocUnsafeSlow(capacityOf(size));
    this.#pooled.set(buffer.buffer, { buffer, size, references: 1 });
    return buffer.subarray(0, bytes);
  }

  copyOf(bytes: Buffer): Buffer {
    const copy = this.take(bytes.length);
    bytes.copy(copy);
    return copy;
  }

  /** Returns false if the buffer is not from the pool. */
  retain(view: Buffer): boolean {
    const pooled = this.#pooled.get(view.buffer);
    if (pooled === undefined) return false;
    assert(pooled.references > 0, "buffer retained after its last release");
    pooled.references += 1;
    return true;
  }

  release(view: Buffer): void {
    const pooled = this.#pooled.get(view.buffer);
    if (pooled === undefined) return;
    assert(pooled.references > 0, "buffer released twice");
    pooled.references -= 1;
    if (pooled.references === 0) this.#recycle(pooled);
  }

  #recycle(pooled: Pooled): void {
    if (this.#poisons) pooled.buffer.fill(POISON);
    const same = this.#free.get(pooled.size) ?? [];
    this.#free.delete(pooled.size);
    this.#free.set(pooled.size, same);
    same.push(pooled);
    this.#freeBytes += pooled.buffer.length;
    this.#shrinkTo(this.#freeBytesMax);
    if (this.#trimScheduled || this.#later === undefined) return;
    this.#trimScheduled = true;
    this.#unusedBytes = this.#freeBytes;
    this.#later(this.#trim, UNUSED_MS);
  }

  readonly #trim = (): void => {
    this.#trimScheduled = false;
    this.#shrinkTo(this.#freeBytes - this.#unusedBytes);
    if (this.#freeBytes === 0) return;
    this.#trimScheduled = true;
    this.#unusedBytes = this.#freeBytes;
    this.#later?.(this.#trim, UNUSED_MS);
  };

  /** Drops idle buffers until at most `bytes` remain, starting with the least recently released size class. */
  #shrinkTo(bytes: number): void {
    for (const [size, unused] of this.#free) {
      while (this.#freeBytes > bytes && unused.pop() !== undefined) this.#freeBytes -= capacityOf(size);
      if (this.#freeBytes <= bytes) break;
      this.#free.delete(size);
    }
    this.#unusedBytes = Math.min(this.#unusedBytes, this.#freeBytes);
  }
}

/** Returns the size class. There are four per power of two, so a new buffer is at most a quarter larger than needed. */
function sizeFor(bytes: number): number {
  const exponent = 29 - Math.clz32(bytes - 1);
  return 4 * exponent + Math.ceil(bytes / 2 ** exponent) - 5;
}

function capacityOf(size: number): number {
  return ((size % 4) + 5) * 2 ** Math.floor(size / 4);
}
