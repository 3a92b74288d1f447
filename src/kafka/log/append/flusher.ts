import { settled } from "../../../lib/error.ts";
import type { LogContext, LogPath } from "../log-context.ts";
import type { CoalescingWriter } from "../files/coalescing-writer.ts";
import type { SegmentList } from "../segments/segment-list.ts";
import type { SyncUrgency } from "../segments/segment.ts";
import type { WriteQueue } from "./write-queue.ts";

const NOTHING_SYNCED = { offset: 0, baseOffset: -1 };

/** Flushes a log and tracks its recovery point. Everything below the recovery point survives a power loss. */
export class Flusher {
  recoveryPoint: number;
  lastFlushMs: number;
  /** Whether files, or the directory itself, were created since the last directory fsync. */
  newFiles = true;

  readonly #context: LogContext;
  readonly #directory: LogPath;
  readonly #logDirectory: string;
  readonly #segments: SegmentList;
  readonly #queue: WriteQueue;
  readonly #epochWriter: CoalescingWriter;
  #target = 0;
  #truncations = 0;
  #running: Promise<void> | undefined;
  #syncing: Promise<void> | undefined;
  /** How far `syncBatches` has come, and the base offset of the last segment whose name it has made durable. */
  #synced = NOTHING_SYNCED;

  constructor(
    context: LogContext,
    options: {
      directory: LogPath;
      logDirectory: string;
      segments: SegmentList;
      queue: WriteQueue;
      epochWriter: CoalescingWriter;
      recoveryPoint: number;
    },
  ) {
    this.#context = context;
    this.#directory = options.directory;
    this.#logDirectory = options.logDirectory;
    this.#segments = options.segments;
    this.#queue = options.queue;
    this.#epochWriter = options.epochWriter;
    this.recoveryPoint = options.recoveryPoint;
    this.lastFlushMs = context.clock.wallMs();
  }

  /** Resolves when everything below `upTo` is durable. Concurrent calls share one flush. */
  async flush(upTo: number): Promise<void> {
    this.#target = Math.max(this.#target, upTo);
    // A truncation may have lowered the target. Do not wait for what other callers requested beyond `upTo`.
    while (
      this.recoveryPoint < Math.min(upTo, this.#target) ||
      this.#segments.all.some((segment) => segment.unsynced && !segment.active && segment.baseOffset <= upTo)
    ) {
      this.#running ??= this.#syncAll().finally(() => (this.#running = undefined));
      await this.#running;
    }
  }

  /** The batches below survive a power loss. */
  get durableOffset(): number {
    return Math.max(this.recoveryPoint, this.#synced.offset);
  }

  /**
   * Makes the written batches durable, usually with one fsync where `flush` takes three. The recovery point stays, so a
   * start after a crash rebuilds the indexes from them.
   */
  async syncBatches(urgency: SyncUrgency): Promise<void> {
    const { active } = this.#segments;
    const { baseOffset } = active;
    const offset = this.#queue.writtenOffset;
    const truncations = this.#truncations;
    await this.flush(Math.min(baseOffset, offset));
    if (offset <= baseOffset) return;
    await active.syncBatches(urgency);
    if (baseOffset !== this.#synced.baseOffset) await this.#context.disk.syncDirectory(this.#directory.path);
    if (truncations === this.#truncations && offset > this.#synced.offset) this.#synced = { offset, baseOffset };
  }

  /** Like `syncBatches`, for a write that waits. Concurrent calls share one sync. */
  async syncWritten(): Promise<void> {
    const upTo = this.#queue.writtenOffset;
    // A truncation may lower the written offset meanwhile.
    while (this.durableOffset < Math.min(upTo, this.#queue.writtenOffset)) {
      this.#syncing ??= this.syncBatches("awaited").finally(() => (this.#syncing = undefined));
      await this.#syncing;
    }
  }

  /** Resolves when the flush in progress, if any, has succeeded or failed. */
  async settled(): Promise<void> {
    await settled(this.#running);
  }

  /** Called after the log is truncated to `endOffset`. */
  truncated(endOffset: number): void {
    this.recoveryPoint = Math.min(this.recoveryPoint, endOffset);
    this.#target = Math.min(this.#target, endOffset);
    this.#synced = NOTHING_SYNCED;
    this.#truncations++;
  }

  async #syncAll(): Promise<void> {
    const { clock, times } = this.#context;
    const startMs = clock.monotonicMs();
    const target = this.#target;
    const truncations = this.#truncations;
    await this.#queue.written(this.#segments.active);
    if (this.#queue.failure !== undefined) throw this.#queue.failure;
    await this.#epochWriter.settled();
    if (this.newFiles) {
      this.newFiles = false;
      await this.#context.disk.syncDirectory(this.#directory.path);
      await this.#context.disk.syncDirectory(this.#logDirectory);
    }
    for (const segment of this.#segments.all) {
      if (segment.unsynced && (!segment.active || segment.baseOffset < target)) await segment.sync();
    }
    times.flushed.observe(clock.monotonicMs() - startMs);
    // After a truncation these offsets may hold different records, which this flush did not cover.
    if (truncations !== this.#truncations) return;
    this.recoveryPoint = Math.max(this.recoveryPoint, target);
    this.lastFlushMs = this.#context.clock.wallMs();
  }
}
