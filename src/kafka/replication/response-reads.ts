import { toError } from "../../lib/error.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import {
  failedFetch,
  minBytesOf,
  readPartition,
  type Fetched,
  type FetchOptions,
  type FileReads,
  type PartitionFetch,
} from "./fetch.ts";
import type { Partition } from "./partition.ts";

/** For one follower's fetch, or for all consumers together. On a slow disk, other reads wait behind these. */
export const FILE_READS_MAX = 64;

const UNREAD = failedFetch(ErrorCode.UNKNOWN_SERVER_ERROR);

/**
 * Reads the partitions of one response in order, within its size limit and its memory. Each file read takes at least a
 * turn of the event loop, so they run at the same time. Until it ends, a read counts with the most that it can return.
 */
export class ResponseReads {
  /** One for each call of `add`. They are complete once `settle` has resolved. */
  readonly results: Fetched[] = [];
  /** The bytes of the reads with a finite allowance. */
  limitedBytes = 0;
  readonly #options: FetchOptions;
  readonly #fileReads: FileReads;
  #bytes = 0;
  /** The part of `#bytes` that is in memory, and not a range of a file. */
  #heldBytes = 0;
  #isFull = false;
  readonly #running: Promise<void>[] = [];
  #failure: Error | undefined;

  constructor(options: FetchOptions) {
    this.#options = options;
    this.#fileReads = options.lease?.fileReads ?? { count: 0 };
  }

  /** Reads at most `allowance` bytes of the next partition. If this returns a promise, the next call must wait for it. */
  add(partition: Partition | ErrorCode, requested: PartitionFetch, allowance: number): Promise<void> | undefined {
    const { bound, leaderOnly, acceptsRange, lease } = this.#options;
    const room = this.#room;
    const minOneMessage = allowance > 0 && this.#takesWholeBatch;
    const options = {
      bound,
      leaderOnly,
      acceptsRange,
      maxBytes: Math.min(allowance, room),
      minOneMessage,
      fileBytesMax: 0,
    };
    const read = readPartition(partition, requested, options);
    const reservedBytes = options.fileBytesMax;
    if (read instanceof Promise) this.#running.push(this.#collect(read, reservedBytes, allowance));
    else this.#store(this.results.length, read, allowance);
    lease?.hold(this.#heldBytes);
    if (!(read instanceof Promise)) return undefined;
    if (reservedBytes >= room) return this.#settleAtLimit(requested.maxBytes);
    // A whole batch may be larger than what was reserved for it.
    return minOneMessage || this.#fileReads.count >= FILE_READS_MAX ? this.settle() : undefined;
  }

  /** Returns a promise if file reads are running. It rejects only after all of them have ended. */
  settle(): Promise<void> | undefined {
    return this.#running.length === 0 ? undefined : this.#awaitRunning();
  }

  async #awaitRunning(): Promise<void> {
    await Promise.all(this.#running.splice(0));
    this.#options.lease?.hold(this.#heldBytes);
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Otherwise every further partition would be read in turn, in search of a batch that fits the little that is left. */
  async #settleAtLimit(partitionBytesMax: number): Promise<void> {
    await this.settle();
    const hasLittleRoom = this.#room < partitionBytesMax && this.#room <= this.#bytes;
    this.#isFull = hasLittleRoom && this.#bytes >= minBytesOf(this.#options);
  }

  get #room(): number {
    if (this.#isFull) return 0;
    const { maxBytes, lease } = this.#options;
    return Math.max(0, Math.min(maxBytes - this.#bytes, (lease?.room ?? Infinity) - this.#heldBytes));
  }

  /** Whether the next partition's first batch is returned even if it exceeds the limits. */
  get #takesWholeBatch(): boolean {
    const { firstBatch, maxBytes } = this.#options;
    return this.#bytes === 0 || (firstBatch === "whole each" && this.#bytes < maxBytes);
  }

  async #collect(read: Promise<Fetched>, reservedBytes: number, allowance: number): Promise<void> {
    const index = this.results.push(UNREAD) - 1;
    this.#count(reservedBytes, allowance);
    this.#heldBytes += reservedBytes;
    this.#fileReads.count++;
    try {
      this.#store(index, await read, allowance);
    } catch (error) {
      this.#failure ??= toError(error);
    }
    this.#count(-reservedBytes, allowance);
    this.#heldBytes -= reservedBytes;
    this.#fileReads.count--;
  }

  #store(index: number, fetched: Fetched, allowance: number): void {
    this.results[index] = fetched;
    this.#count(fetched.bytes, allowance);
    if (fetched.range === undefined) this.#heldBytes += fetched.bytes;
  }

  #count(bytes: number, allowance: number): void {
    this.#bytes += bytes;
    if (allowance < Infinity) this.limitedBytes += bytes;
  }
}
