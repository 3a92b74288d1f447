import { assert } from "../../lib/assert.ts";
import { LogAccess } from "./log-access.ts";
import type { LogContext, LogParts, LogPath } from "./log-context.ts";
import { LogAppender } from "./append/log-appender.ts";
import { LogReader } from "./read/log-reader.ts";
import { RangeReader } from "./read/range-reader.ts";
import type { UndecidedGap } from "./files/damage.ts";
import { partitionName } from "./files/names.ts";
import { findGaps } from "./gaps/find-gaps.ts";
import type { CheckedLog } from "./recovery/batch-checker.ts";
import type { SideFiles } from "./files/side-files.ts";
import { SegmentDeleter } from "./segments/segment-deleter.ts";
import type { Segment, SyncUrgency } from "./segments/segment.ts";

const NONE: readonly never[] = [];

export interface LogListeners {
  readonly onStartMoved: (() => void) | undefined;
  readonly onCorrupt: ((baseOffset: number) => void) | undefined;
  readonly onTruncated: ((activeBase: number) => boolean) | undefined;
}

/** The parts and offsets of one log. Only PartitionLog and the operations that it delegates to see this. */
export class LogState {
  readonly topic: string;
  readonly partition: number;
  readonly name: string;
  readonly logDirectory: string;
  readonly context: LogContext;
  readonly directory: LogPath;
  readonly access: LogAccess;
  readonly appender: LogAppender;
  readonly checked: CheckedLog;
  readonly sideFiles: SideFiles;
  readonly ranges: RangeReader;
  readonly reader: LogReader;
  readonly deleter: SegmentDeleter;
  readonly listeners: LogListeners;
  readonly skipFlushIfEmpty: boolean;

  // startOffset ≤ lastStableOffset ≤ highWatermark ≤ endOffset
  startOffset: number;
  highWatermark: number;
  #firstUnstableOffset: number | undefined;

  truncations = 0;
  checkpointMax: number;
  /** A log in another directory has taken over. */
  isReplaced = false;

  constructor(context: LogContext, parts: LogParts, listeners: LogListeners) {
    this.topic = parts.topic;
    this.partition = parts.partition;
    this.name = partitionName(parts.topic, parts.partition);
    this.logDirectory = parts.logDirectory;
    this.context = context;
    this.directory = parts.directory;
    this.sideFiles = parts.sideFiles;
    this.listeners = listeners;
    this.skipFlushIfEmpty = parts.skipFlushIfEmpty;
    this.startOffset = parts.startOffset;
    this.checkpointMax = parts.checkpointMax ?? Infinity;
    this.highWatermark = Math.min(Math.max(parts.highWatermark, parts.startOffset), parts.endOffset);
    this.access = new LogAccess(context, parts);
    this.appender = new LogAppender(context, parts, {
      onFailure: (error) => this.access.fail(error),
      background: this.access.background,
      flush: (upTo) => this.flush(upTo),
      syncBatches: (urgency) => this.#syncBatches(urgency),
      unusable: () => (this.access.isOpen ? undefined : (this.access.failure ?? this.access.unusableError())),
    });
    this.checked = {
      segments: parts.segments,
      epochs: parts.epochs,
      endOffset: () => this.endOffset,
    };
    this.ranges = new RangeReader(this.checked, this.access, context);
    this.reader = new LogReader(this.checked, this.appender, this.ranges, context);
    this.deleter = new SegmentDeleter(context.timers, context.scheduler, this.access.background);
    this.setHighWatermark(this.highWatermark);
  }

  get endOffset(): number {
    return this.appender.offset;
  }

  get lastStableOffset(): number {
    return this.#firstUnstableOffset === undefined
      ? this.highWatermark
      : Math.min(this.#firstUnstableOffset, this.highWatermark);
  }

  get undecided(): readonly UndecidedGap[] {
    return this.sideFiles.state.undecided?.filter(({ from }) => from > this.startOffset) ?? NONE;
  }

  /** The start of the gap that has `offset` or ends there, or else `offset`. It is never below the log's start. */
  beforeGap(offset: number): number {
    const gap = this.appender.gaps.around(offset);
    return gap === undefined ? offset : Math.max(gap.from, Math.min(offset, this.startOffset));
  }

  /** Makes `beforeGap` exact for an offset that may lie far from the log's end. */
  async findGapAround(offset: number): Promise<void> {
    const { truncations } = this;
    const { segments, gaps, queue } = this.appender;
    if (offset <= this.startOffset || offset >= gaps.completeFrom || this.access.exclusive !== undefined) return;
    const found = await this.access.guarded(() =>
      findGaps(segments, { from: offset, to: offset }, queue.writtenOffset),
    );
    if (truncations === this.truncations) for (const gap of found ?? []) gaps.add(gap);
  }

  get isIdle(): boolean {
    return this.access.isOpen && this.access.busy === undefined;
  }

  setHighWatermark(offset: number): number {
    this.highWatermark = Math.min(Math.max(offset, this.startOffset), this.endOffset);
    this.appender.producers.onHighWatermark(this.highWatermark);
    this.refreshUnstable();
    return this.highWatermark;
  }

  moveStart(offset: number): void {
    const { flusher, epochs, producers, snapshots } = this.appender;
    const moved = offset > this.startOffset;
    for (const { transactions } of this.undecided.filter(({ from }) => from <= offset)) {
      for (const { producerId } of transactions) producers.forgetTransaction(producerId, offset);
      snapshots.resetLastSnapshotOffset(0);
    }
    this.startOffset = offset;
    flusher.recoveryPoint = Math.max(flusher.recoveryPoint, offset);
    epochs.truncateFromStart(offset);
    this.appender.saveEpochs();
    producers.onLogStart(offset);
    snapshots.pruneLater(this.access.background, (taken) => taken < offset);
    this.refreshUnstable();
    if (moved) this.listeners.onStartMoved?.();
  }

  refreshUnstable(): void {
    let first = this.appender.producers.firstUnstableOffset;
    const undecided = this.undecided[0]?.transactions[0];
    if (undecided !== undefined) first = Math.min(first ?? Infinity, undecided.firstOffset);
    this.#firstUnstableOffset = first === undefined ? undefined : Math.max(first, this.startOffset);
    const stable = this.lastStableOffset;
    if (!(this.startOffset <= stable && stable <= this.highWatermark && this.highWatermark <= this.endOffset))
      assert(
        false,
        `the offsets of ${this.name} are out of order: ${this.startOffset}, ${stable}, ${this.highWatermark}, ${this.endOffset}`,
      );
  }

  lowerCheckpoints(offset: number): Promise<void> {
    this.checkpointMax = offset;
    return this.context.saveCheckpoints(this.logDirectory);
  }

  async flush(upTo: number): Promise<void> {
    while (this.access.exclusive !== undefined) await this.access.exclusive;
    // The log may have been truncated in the meantime.
    if (this.access.isOpen)
      await this.access.guarded(() => this.appender.flusher.flush(Math.min(upTo, this.endOffset)));
  }

  async #syncBatches(urgency: SyncUrgency): Promise<void> {
    const { flusher } = this.appender;
    while (this.access.exclusive !== undefined) await this.access.exclusive;
    await this.access.guarded(() => (urgency === "awaited" ? flusher.syncWritten() : flusher.syncBatches(urgency)));
  }

  /** Pending flushes and writes finish first; meanwhile appends are rejected and flushes wait. */
  exclusively<T>(task: () => Promise<T>): Promise<T> {
    return this.access.exclusively(async () => {
      await this.appender.flusher.settled();
      await this.appender.queue.settled();
      // A pending write may have failed.
      this.access.checkOpen();
      return task();
    });
  }

  /** Takes segments out of the log; their files are removed after `delayMs` or file.delete.delay.ms. */
  deleteSegments(gone: readonly Segment[], why: string, keptIn?: string, delayMs?: number): void {
    if (gone.length === 0) return;
    this.context.log.info("Deleted log segments", {
      log: this.name,
      why,
      baseOffsets: gone.map((segment) => segment.baseOffset),
    });
    this.appender.segments.remove(gone);
    this.deleter.scheduleDeletion(gone, delayMs ?? this.appender.config.fileDeleteDelayMs, keptIn);
  }
}
