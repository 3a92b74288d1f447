import type { Clock, Timers } from "../../../host/clock.ts";
import { toError } from "../../../lib/error.ts";
import { sumOf, unshiftAll } from "../../../lib/collections/lists.ts";
import type { TaskGroup } from "../../../lib/async/task-group.ts";
import type { LogLatencies } from "../log-latencies.ts";
import type { Segment } from "../segments/segment.ts";
import type { Writeback } from "./writeback.ts";

/** A larger synchronous write would block the event loop for longer than a thread pool round trip takes. */
const SYNC_BYTES_MAX = 64 * 1024;
/**
 * A write that takes this much longer than copying its bytes must have hit the disk rather than the page cache. The
 * following writes are then asynchronous, to keep the event loop free.
 */
const SLOW_WRITE_MS = 2;
const COPIED_BYTES_PER_MS = 500_000;
/** After so long without a write, a file's last page may have left the cache, and a write must first read it. */
const CACHED_MS = 5000;
/** Below this size the system call costs more than the bytes, so it is worth sharing. */
const GATHERED_BYTES_MAX = 4096;
/** Maximum size of one vectored write. */
const COALESCED_BYTES_MAX = 4 * 1024 * 1024;

/** An undefined error means that the bytes are in the file, though not yet synced. */
export type WriteDone = (error: Error | undefined) => void;

interface Queued {
  readonly segment: Segment;
  /** An empty buffer is a barrier: nothing is written, but `done` is called in queue order. */
  readonly bytes: Buffer;
  readonly position: number;
  readonly endOffset: number;
  readonly done: WriteDone;
}

/**
 * Writes a log's bytes in order. A write is synchronous if the queue is empty, the batch is small and the previous
 * write was fast and recent. Otherwise writes are queued, coalesced and issued asynchronously, one at a time. Nothing is
 * written after a failure. A write that `gathers` may wait for the end of the event loop's turn, and shares one synchronous
 * write with those that follow. Any other call ends that wait, so they are all in one segment.
 */
export class WriteQueue {
  /** Everything below this offset is written to the files. */
  writtenOffset: number;
  failure: Error | undefined;

  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #times: LogLatencies;
  readonly #tasks: TaskGroup;
  readonly #writeback: Writeback;
  readonly #onFailure: (error: Error) => void;
  /** Unless they are being drained, these wait for the end of the turn. */
  #queue: Queued[] = [];
  #queuedBytes = 0;
  #draining: Promise<void> | undefined;
  #slow = false;
  #lastWriteMs = -Infinity;

  constructor(options: {
    writtenOffset: number;
    clock: Clock;
    timers: Timers;
    times: LogLatencies;
    tasks: TaskGroup;
    writeback: Writeback;
    onFailure: (error: Error) => void;
  }) {
    this.writtenOffset = options.writtenOffset;
    this.#clock = options.clock;
    this.#timers = options.timers;
    this.#times = options.times;
    this.#tasks = options.tasks;
    this.#writeback = options.writeback;
    this.#onFailure = options.onFailure;
  }

  /** Bytes that are queued or being written. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /**
   * `done` is called once, possibly before this returns, and must not write to this log. On success the records below
   * `endOffset` are in the file.
   */
  write(segment: Segment, bytes: Buffer, position: number, endOffset: number, done: WriteDone, gathers: boolean): void {
    const waits = gathers && bytes.length <= GATHERED_BYTES_MAX && this.#queuedBytes + bytes.length <= SYNC_BYTES_MAX;
    if (!waits) this.#writeGathered();
    if (this.failure !== undefined) return done(this.failure);
    const queued = { segment, bytes, position, endOffset, done };
    if (this.#draining !== undefined || this.#mayBlock(queued)) return this.#enqueue(queued);
    this.#queue.push(queued);
    this.#queuedBytes += bytes.length;
    if (!waits) this.#writeGathered();
    else if (this.#queue.length === 1) this.#timers.soon(this.#writeGathered);
  }

  #mayBlock({ bytes, position }: Queued): boolean {
    if (this.#slow || bytes.length > SYNC_BYTES_MAX) return true;
    const startsRun = this.#queue.length === 0;
    return startsRun && position > 0 && this.#clock.monotonicMs() - this.#lastWriteMs > CACHED_MS;
  }

  /** Calls `done` after all earlier writes have completed and before any later one does. */
  afterWritten(segment: Segment, done: WriteDone): void {
    this.#writeGathered();
    if (this.#draining === undefined) done(this.failure);
    else this.#enqueue({ segment, bytes: EMPTY, position: segment.sizeBytes, endOffset: this.writtenOffset, done });
  }

  /** Resolves when all writes queued so far have completed or failed. Under steady load the queue may never empty. */
  written(segment: Segment): Promise<void> {
    return new Promise((resolve) => this.afterWritten(segment, () => resolve()));
  }

  /** Resolves when the queue is empty. The caller must prevent new writes in the meantime. */
  async settled(): Promise<void> {
    this.#writeGathered();
    while (this.#draining !== undefined) await this.#draining;
  }

  readonly #writeGathered = (): void => {
    const run = this.#queue;
    const [first] = run;
    if (first === undefined || this.#draining !== undefined) return;
    const startMs = this.#clock.monotonicMs();
    try {
      first.segment.file.writeSync(
        run.map((queued) => queued.bytes),
        first.position,
      );
    } catch (thrown) {
      return this.#fail(toError(thrown));
    }
    const elapsedMs = this.#clock.monotonicMs() - startMs;
    this.#times.written.observe(elapsedMs);
    this.#lastWriteMs = startMs;
    this.#slow = wasSlow(elapsedMs, this.#queuedBytes);
    this.#queue = [];
    this.#settle(run);
  };

  #enqueue(queued: Queued): void {
    this.#queue.push(queued);
    this.#queuedBytes += queued.bytes.length;
    if (this.#draining !== undefined) return;
    const draining = this.#drain();
    this.#draining = draining;
    this.#tasks.run(() => draining);
  }

  async #drain(): Promise<void> {
    // Yield, so that other appends from the same event loop turn join the first write.
    await Promise.resolve();
    while (this.#queue.length > 0 && this.failure === undefined) {
      const run = this.#nextRun();
      const [first] = run;
      if (first === undefined) break;
      const startMs = this.#clock.monotonicMs();
      try {
        await first.segment.file.write(
          run.map((queued) => queued.bytes),
          first.position,
        );
      } catch (thrown) {
        unshiftAll(this.#queue, run);
        this.#fail(toError(thrown));
        break;
      }
      const elapsedMs = this.#clock.monotonicMs() - startMs;
      this.#times.writtenAsync.observe(elapsedMs);
      this.#lastWriteMs = startMs;
      const runBytes = sumOf(run, ({ bytes }) => bytes.length);
      // This time includes the wait for a busy event loop, so a write that was only a precaution proves nothing.
      const wasPrecaution = !this.#slow && runBytes <= SYNC_BYTES_MAX;
      this.#slow = !wasPrecaution && wasSlow(elapsedMs, runBytes);
      this.#settle(run);
    }
    this.#draining = undefined;
  }

  /** Dequeues the entries that fit in one write: consecutive ranges of the same file. */
  #nextRun(): Queued[] {
    let count = 0;
    let bytes = 0;
    for (const queued of this.#queue) {
      if (
        queued.segment !== this.#queue[0]?.segment ||
        (count > 0 && bytes + queued.bytes.length > COALESCED_BYTES_MAX)
      )
        break;
      count++;
      bytes += queued.bytes.length;
    }
    return this.#queue.splice(0, count);
  }

  #settle(run: readonly Queued[]): void {
    for (const { segment, bytes, position, endOffset, done } of run) {
      this.#queuedBytes -= bytes.length;
      if (bytes.length > 0) {
        segment.markWritten(position + bytes.length);
        this.writtenOffset = endOffset;
        // A roll flushes the older segments.
        if (segment.active) this.#writeback.appended(segment.file, position, bytes.length);
      }
      done(undefined);
    }
  }

  #fail(error: Error): void {
    this.failure = error;
    this.#onFailure(error);
    const waiting = this.#queue;
    this.#queue = [];
    this.#queuedBytes = 0;
    for (const queued of waiting) queued.done(error);
  }
}

function wasSlow(elapsedMs: number, bytes: number): boolean {
  return elapsedMs > SLOW_WRITE_MS + bytes / COPIED_BYTES_PER_MS;
}

const EMPTY = Buffer.alloc(0);
