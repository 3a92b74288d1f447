import { attempt, type Eventually } from "../../../lib/async/eventually.ts";
import type { BufferPool } from "../../../lib/bytes/buffer-pool.ts";
import type { FileReads, RecordsLease } from "../../replication/fetch.ts";

/** What a fetch gets while the memory is used up: the default of max.partition.fetch.bytes. */
const SHARE_BYTES_MIN = 1024 * 1024;
/** The same once even those shares have added half as much again. The first batch is always whole. */
const LAST_SHARE_BYTES = 16 * 1024;

/**
 * Counts the records that consumers' fetches have read and not yet sent. A JVM broker sends them from the page cache,
 * but here they stay in memory until the socket takes them. Responses get smaller as the memory fills, and none waits.
 */
export class FetchMemory {
  usedBytes = 0;
  leases = 0;
  readonly fileReads: FileReads = { count: 0 };
  readonly bytesMax: number;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }
}

/** One fetch's part of it. */
export class FetchLease implements RecordsLease {
  /** An equal share for each fetch in progress. */
  readonly bytesMax: number;
  readonly #memory: FetchMemory;
  #heldBytes = 0;

  constructor(memory: FetchMemory) {
    this.#memory = memory;
    this.bytesMax = Math.max(SHARE_BYTES_MIN, Math.floor(memory.bytesMax / ++memory.leases));
  }

  get fileReads(): FileReads {
    return this.#memory.fileReads;
  }

  get room(): number {
    const { bytesMax, usedBytes } = this.#memory;
    const others = usedBytes - this.#heldBytes;
    return Math.max(Math.floor((bytesMax - others) / 2), others < 1.5 * bytesMax ? SHARE_BYTES_MIN : LAST_SHARE_BYTES);
  }

  hold(bytes: number): void {
    this.#memory.usedBytes += bytes - this.#heldBytes;
    this.#heldBytes = bytes;
  }

  end(): void {
    this.hold(0);
    this.#memory.leases--;
  }
}

/** A response that keeps its lease until it has been sent. */
interface Leased {
  lease?: FetchLease;
}

/** `respond` must return a new object. Call `endLease` with it in the end. */
export function withLease<Response extends object>(
  memory: FetchMemory,
  respond: (lease: FetchLease) => Eventually<Response>,
): Eventually<Response> {
  const lease = new FetchLease(memory);
  const keep = (response: Response): Response => {
    (response as Leased).lease = lease;
    return response;
  };
  return attempt(
    () => respond(lease),
    keep,
    () => lease.end(),
  );
}

export function endLease(response: object): void {
  (response as Leased).lease?.end();
}

interface RecordsResponse {
  readonly responses: readonly { readonly partitions: readonly { readonly records: readonly unknown[] | null }[] }[];
}

export function releaseRecords(buffers: BufferPool, { responses }: RecordsResponse): void {
  for (const { partitions } of responses)
    for (const { records } of partitions)
      if (records !== null && records.length > 0)
        for (const chunk of records) if (Buffer.isBuffer(chunk)) buffers.release(chunk);
}
