import { ignoreOperational } from "../../../lib/error.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import { BlockCache } from "../indexes/block-cache.ts";

/** Holds memory and a file handle until it is released. */
export interface Cached {
  readonly weightBytes: number;
  readonly inUse: boolean;
  release(): Promise<void>;
}

/** Estimated cost of a file handle and its associated objects. */
const OWN_WEIGHT_BYTES = 16 * 1024;

/** An LRU cache of the open inactive segments of all logs. Half of its memory is for index blocks. */
export class SegmentCache {
  readonly blocks: BlockCache;
  readonly #bytesMax: number;
  readonly #tasks: TaskGroup;
  /** Least recently used first, each with the weight that was counted for it. */
  readonly #open = new Map<Cached, number>();
  #bytes = 0;

  constructor(bytesMax: number, tasks: TaskGroup) {
    this.blocks = new BlockCache(bytesMax / 2);
    this.#bytesMax = bytesMax / 2;
    this.#tasks = tasks;
  }

  /** Marks an open segment as most recently used. */
  touch(segment: Cached): void {
    this.forget(segment);
    const weight = segment.weightBytes + OWN_WEIGHT_BYTES;
    this.#open.set(segment, weight);
    this.#bytes += weight;
    if (this.#bytes <= this.#bytesMax) return;
    for (const oldest of this.#open.keys()) {
      if (this.#bytes <= this.#bytesMax || oldest === segment) return;
      if (oldest.inUse) continue;
      this.forget(oldest);
      // The segment is already durable, so an error on close is harmless.
      this.#tasks.run(() => oldest.release().catch(ignoreOperational));
    }
  }

  /** Stops tracking a segment that became active, or was closed or deleted. */
  forget(segment: Cached): void {
    this.#bytes -= this.#open.get(segment) ?? 0;
    this.#open.delete(segment);
  }
}
