import { assert } from "../../lib/assert.ts";
import { closeAll } from "../../lib/close-all.ts";
import { makeDirectoryDurably } from "../../host/durable-directory.ts";
import { syncFile } from "../../host/durable-file.ts";
import type { Long } from "../../lib/long.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import {
  NO_PRODUCER_ID,
  NO_TIMESTAMP,
  batchBaseOffset,
  batchProducerId,
  setBatchOffsetAndEpoch,
  setBatchTimestamp,
} from "../records/batch.ts";
import { checkReplicated, refused, validateRecords, type Refusal } from "../records/validate.ts";
import type { EpochEnd } from "./files/leader-epochs.ts";
import { LogAccess } from "./log-access.ts";
import { produceRules, type LogConfig } from "./log-config.ts";
import {
  segmentOptions,
  type Appended,
  type LeaderAppend,
  type LogContext,
  type LogParts,
  type LogPath,
  type UnexpectedOffset,
} from "./log-context.ts";
import { LogAppender } from "./append/log-appender.ts";
import { LogReader, type LogRead, type TimestampOffset } from "./read/log-reader.ts";
import { partitionName } from "./files/names.ts";
import type { ProducerEntry } from "./producers/producer-state.ts";
import {
  belowOffset,
  deletableSegments,
  oldestSnapshotNeeded,
  retentionRules,
  type RetentionRule,
  type RetentionView,
} from "./retention.ts";
import { BatchChecker, type CheckedLog } from "./recovery/batch-checker.ts";
import type { KnownGaps } from "./recovery/known-gaps.ts";
import { SegmentDeleter } from "./segments/segment-deleter.ts";
import { swapSegments } from "./segments/segment-swap.ts";
import { Segment } from "./segments/segment.ts";
import type { ReadLimits } from "./read/tail-cache.ts";
import type { AbortedTxn } from "./indexes/txn-index.ts";
import type { WriteDone } from "./append/write-queue.ts";
import { resetLog, truncateLog, type TruncatedLog } from "./truncation.ts";
import type { RecordWork } from "./work/record-work.ts";

export type { Appended, LeaderAppend, UnexpectedOffset } from "./log-context.ts";

/**
 * One partition's log. Appends are validated and take effect synchronously. Their bytes are in the file when
 * `onWritten` is called, which may be before or after the append returns. The log has a single owner, and rejects
 * appends while it is being truncated or closed. An I/O error fails the log permanently. Source: kafka.log.Log.
 */
export class PartitionLog {
  readonly topic: string;
  readonly partition: number;
  readonly logDirectory: string;
  /** Called after retention, DeleteRecords or the leader has advanced the log start offset. */
  onStartMoved: (() => void) | undefined;
  /** Called after a truncation, before anything is appended, with the base offset of the active segment. */
  onTruncated: ((activeBase: number) => void) | undefined;
  /** Called when a read finds a corrupt batch, with the base offset of its segment. */
  onCorrupt: ((baseOffset: number) => void) | undefined;
  readonly #context: LogContext;
  readonly #directory: LogPath;
  readonly #access: LogAccess;
  readonly #appender: LogAppender;
  readonly #checked: CheckedLog;
  readonly #reader: LogReader;
  readonly #deleter: SegmentDeleter;

  // startOffset ≤ lastStableOffset ≤ highWatermark ≤ endOffset
  #startOffset: number;
  #highWatermark: number;
  #firstUnstableOffset: number | undefined;

  readonly #skipFlushIfEmpty: boolean;
  #truncations = 0;
  #checkpointMax = Infinity;
  /** The log in another directory that has taken over. It answers the reads that were under way. */
  #successor: PartitionLog | undefined;

  constructor(context: LogContext, parts: LogParts) {
    this.#context = context;
    this.topic = parts.topic;
    this.partition = parts.partition;
    this.logDirectory = parts.logDirectory;
    this.#directory = parts.directory;
    this.#skipFlushIfEmpty = parts.skipFlushIfEmpty;
    this.#startOffset = parts.startOffset;
    this.#highWatermark = Math.min(Math.max(parts.highWatermark, parts.startOffset), parts.endOffset);
    this.#access = new LogAccess(context, parts);
    this.#appender = new LogAppender(context, parts, {
      onFailure: (error) => this.#access.fail(error),
      background: this.#access.background,
      flush: async (upTo) => {
        await this.flush(upTo);
        return this.isOpen ? undefined : (this.#access.failure ?? this.#access.unusableError());
      },
    });
    this.#checked = {
      segments: parts.segments,
      epochs: parts.epochs,
      gaps: parts.gaps,
      startOffset: () => this.#startOffset,
      endOffset: () => this.endOffset,
    };
    this.#reader = new LogReader(this.#checked, this.#appender.tail, context);
    this.#deleter = new SegmentDeleter(context.timers, this.#access.background);
    this.setHighWatermark(this.#highWatermark);
  }

  /** `topic-partition`. */
  get name(): string {
    return partitionName(this.topic, this.partition);
  }

  /** The partition's own directory. */
  get directory(): string {
    return this.#directory.path;
  }

  get config(): LogConfig {
    return this.#appender.config;
  }

  /** Configs read on every append apply immediately. The others apply to new segments. */
  set config(config: LogConfig) {
    this.#appender.config = config;
  }

  /** Shared by all logs of the broker. */
  get work(): RecordWork {
    return this.#context.work;
  }

  get startOffset(): number {
    return this.#startOffset;
  }

  get endOffset(): number {
    return this.#appender.offset;
  }

  /** Everything below is written to the files. The leader counts this offset, not the log end, as its own progress. */
  get writtenOffset(): number {
    return this.#appender.queue.writtenOffset;
  }

  get highWatermark(): number {
    return this.#highWatermark;
  }

  get lastStableOffset(): number {
    return this.#firstUnstableOffset === undefined
      ? this.#highWatermark
      : Math.min(this.#firstUnstableOffset, this.#highWatermark);
  }

  /** Everything below is durable. */
  get recoveryPoint(): number {
    return this.#appender.flusher.recoveryPoint;
  }

  get lastFlushMs(): number {
    return this.#appender.flusher.lastFlushMs;
  }

  get sizeBytes(): number {
    return this.#appender.segments.sizeBytes;
  }

  get segments(): readonly Segment[] {
    return this.#appender.segments.all;
  }

  /** Records below are durable, stable and in inactive segments, so they may be compacted. */
  get cleanableOffset(): number {
    return Math.min(this.recoveryPoint, this.lastStableOffset, this.#appender.segments.active.baseOffset);
  }

  /** The number of truncations started, not counting those with nothing to remove. */
  get truncations(): number {
    return this.#truncations;
  }

  get isOpen(): boolean {
    return this.#access.isOpen;
  }

  /** Open, and neither being truncated or closed nor replacing segments. */
  get isIdle(): boolean {
    return this.isOpen && this.#access.busy === undefined;
  }

  /** Bytes appended that are not in the files yet. */
  get queuedBytes(): number {
    return this.#appender.queue.queuedBytes;
  }

  get producers(): ReadonlyMap<number, ProducerEntry> {
    return this.#appender.producers.producers;
  }

  /** -1 if no marker of the producer has been appended since the log was opened or truncated. */
  lastMarkerOffset(producerId: number): number {
    return this.#appender.producers.lastMarkerOffset(producerId);
  }

  /** The I/O error that failed the log. */
  get failure(): Error | undefined {
    return this.#access.failure;
  }

  // ---- appends

  /**
   * Appends one produced batch. The buffer is modified in place, and the caller must not change it afterwards.
   * `onWritten` is called once, and only if the result is "appended".
   */
  appendAsLeader(records: Buffer, append: LeaderAppend, onWritten: WriteDone): Appended | Refusal {
    const unusable = this.#unusable();
    if (unusable !== undefined) return unusable;
    const { config } = this;
    const wallMs = this.#context.clock.wallMs();
    const valid = append.validated ?? validateRecords(records, produceRules(config, append.origin), wallMs);
    if (valid.kind === "refused") return valid;
    if (valid.kind === "empty") return this.#appendNothing(-1, -1, NO_TIMESTAMP, false, onWritten);
    if (valid.size > config.segmentBytes) {
      return refused(
        ErrorCode.RECORD_LIST_TOO_LARGE,
        `A batch of ${valid.size} bytes is larger than segment.bytes, ${config.segmentBytes}.`,
      );
    }
    const batch = valid.rewritten ?? (valid.size === records.length ? records : records.subarray(0, valid.size));
    if (batchProducerId(batch, 0) > NO_PRODUCER_ID) {
      const verdict = this.#appender.producers.check(batch, 0, valid.size, append.origin);
      if (verdict?.kind === "duplicate")
        return this.#appendNothing(verdict.firstOffset, verdict.lastOffset, verdict.timestamp, true, onWritten);
      if (verdict !== undefined) return verdict;
    }
    const byAppend = config.messageTimestampType === "LogAppendTime";
    setBatchOffsetAndEpoch(batch, 0, this.endOffset, append.leaderEpoch);
    setBatchTimestamp(batch, 0, valid.size, config.messageTimestampType, byAppend ? wallMs : valid.maxTimestamp);
    return this.#append(batch, wallMs, byAppend ? wallMs : NO_TIMESTAMP, onWritten);
  }

  /** Appends any number of complete batches fetched from the leader, keeping their offsets and epochs. */
  appendAsFollower(records: Buffer, onWritten: WriteDone): Appended | Refusal | UnexpectedOffset {
    const unusable = this.#unusable();
    if (unusable !== undefined) return unusable;
    const checked = checkReplicated(records);
    if (checked.kind === "refused") return checked;
    if (checked.size === 0) return this.#appendNothing(-1, -1, NO_TIMESTAMP, false, onWritten);
    const firstOffset = batchBaseOffset(records, 0);
    if (firstOffset < this.endOffset) return { kind: "unexpected-offset", firstOffset, lastOffset: checked.lastOffset };
    return this.#append(
      checked.size === records.length ? records : records.subarray(0, checked.size),
      this.#context.clock.wallMs(),
      NO_TIMESTAMP,
      onWritten,
    );
  }

  /** Handles an empty or duplicate append: writes nothing, and calls `onWritten` once all earlier writes are done. */
  #appendNothing(
    firstOffset: number,
    lastOffset: number,
    logAppendTime: Long,
    duplicate: boolean,
    onWritten: WriteDone,
  ): Appended {
    this.#appender.queue.afterWritten(this.#appender.segments.active, onWritten);
    return { kind: "appended", firstOffset, lastOffset, logAppendTime, logStartOffset: this.#startOffset, duplicate };
  }

  #append(bytes: Buffer, wallMs: number, logAppendTime: number, onWritten: WriteDone): Appended | Refusal {
    const firstOffset = batchBaseOffset(bytes, 0);
    try {
      this.#appender.append(bytes, wallMs, onWritten);
    } catch (thrown) {
      this.#access.changeFailed(thrown);
      return refused(ErrorCode.KAFKA_STORAGE_ERROR, `Disk error while writing to ${this.#directory.path}.`);
    }
    this.#refreshUnstable();
    return {
      kind: "appended",
      firstOffset,
      lastOffset: this.endOffset - 1,
      logAppendTime,
      logStartOffset: this.#startOffset,
      duplicate: false,
    };
  }

  #unusable(): Refusal | undefined {
    if (!this.isOpen) return this.#notOpen();
    return this.#access.exclusive === undefined
      ? undefined
      : refused(ErrorCode.NOT_LEADER_OR_FOLLOWER, `The log of ${this.name} is being truncated.`);
  }

  #notOpen(): Refusal {
    return refused(ErrorCode.KAFKA_STORAGE_ERROR, `The log of ${this.name} is ${this.#access.state}.`);
  }

  // ---- offsets

  /** Sets the high watermark, clamped to the log's start and end offsets, and returns the new value. */
  setHighWatermark(offset: number): number {
    this.#highWatermark = Math.min(Math.max(offset, this.#startOffset), this.endOffset);
    this.#appender.producers.onHighWatermark(this.#highWatermark);
    this.#refreshUnstable();
    return this.#highWatermark;
  }

  /** Moves the high watermark forward only. Returns true if it moved. */
  advanceHighWatermark(offset: number): boolean {
    assert(
      offset <= this.endOffset,
      `the high watermark ${offset} of ${this.name} exceeds the log end offset ${this.endOffset}`,
    );
    return offset > this.#highWatermark && this.setHighWatermark(offset) === offset;
  }

  /** Advances the log start offset, for DeleteRecords or to follow the leader. Fails above the high watermark. */
  advanceStartOffset(offset: number): Refusal | undefined {
    if (offset > this.#highWatermark) {
      return refused(
        ErrorCode.OFFSET_OUT_OF_RANGE,
        `The log of ${this.name} cannot start at ${offset}: the high watermark is ${this.#highWatermark}.`,
      );
    }
    if (offset > this.#startOffset) this.#moveStart(offset);
    return undefined;
  }

  #moveStart(offset: number): void {
    const { flusher, epochs, producers, snapshots } = this.#appender;
    const moved = offset > this.#startOffset;
    this.#startOffset = offset;
    flusher.recoveryPoint = Math.max(flusher.recoveryPoint, offset);
    epochs.truncateFromStart(offset);
    this.#appender.saveEpochs();
    producers.onLogStart(offset);
    snapshots.pruneLater(this.#access.background, (taken) => taken < offset);
    this.#refreshUnstable();
    if (moved) this.onStartMoved?.();
  }

  #refreshUnstable(): void {
    const first = this.#appender.producers.firstUnstableOffset;
    this.#firstUnstableOffset = first === undefined ? undefined : Math.max(first, this.#startOffset);
    const stable = this.lastStableOffset;
    assert(
      this.#startOffset <= stable && stable <= this.#highWatermark && this.#highWatermark <= this.endOffset,
      `the offsets of ${this.name} are out of order: ${this.#startOffset}, ${stable}, ${this.#highWatermark}, ${this.endOffset}`,
    );
  }

  expireProducers(wallMs: number): void {
    this.#appender.producers.expire(wallMs, this.#context.producerExpirationMs);
  }

  // ---- leader epochs

  get latestEpoch(): number | undefined {
    return this.#appender.epochs.latestEpoch;
  }

  /** The leader epoch of the record at the log start offset, if known. */
  get startEpoch(): number | undefined {
    const [first] = this.#appender.epochs.entries;
    return first !== undefined && first.startOffset <= this.#startOffset ? first.epoch : undefined;
  }

  /**
   * Records where a leader epoch starts. The checkpoint is written with the first record, so an epoch without records
   * is lost on restart.
   */
  assignEpoch(epoch: number, startOffset: number): void {
    this.#appender.epochs.assign(epoch, startOffset);
  }

  endOffsetForEpoch(epoch: number): EpochEnd | undefined {
    return this.#appender.epochs.endOffsetFor(epoch, this.endOffset);
  }

  // ---- reads

  /** Like `read`, but from memory only. Returns undefined if the read needs the files. */
  readTail(limits: ReadLimits): LogRead | Refusal | undefined {
    return this.#unreadable(limits.offset) ?? this.#reader.tail(limits);
  }

  /**
   * Reads stored bytes, starting at the batch that contains `offset`. Returns complete batches, or part of the first
   * one if it exceeds `maxBytes` and `minOneMessage` is false. Returns OFFSET_OUT_OF_RANGE for an offset below the log
   * start offset or above the log end offset.
   */
  async read(limits: ReadLimits): Promise<LogRead | Refusal> {
    for (;;) {
      if (this.#successor !== undefined) return this.#successor.read(limits);
      const tail = this.readTail(limits);
      if (tail !== undefined) return tail;
      const read = await this.guarded(() => this.#reader.files(limits));
      if (this.#successor !== undefined) continue;
      if (read?.kind === "corrupt") {
        this.onCorrupt?.(read.baseOffset);
        return refused(ErrorCode.NOT_LEADER_OR_FOLLOWER, `The log of ${this.name} is damaged on this broker.`);
      }
      if (read !== undefined) return this.#unreadable(limits.offset) ?? read;
    }
  }

  /**
   * Bytes that a read of [from, to) would return. Infinity if `from` precedes the tail cache, so fetches do not wait.
   */
  availableBytes(from: number, to: number): number {
    return this.#reader.availableBytes(from, to);
  }

  #unreadable(offset: number): Refusal | undefined {
    if (!this.isOpen) return this.#notOpen();
    return offset >= this.#startOffset && offset <= this.endOffset
      ? undefined
      : refused(
          ErrorCode.OFFSET_OUT_OF_RANGE,
          `Offset ${offset} is out of range for ${this.name}, which has offsets ${this.#startOffset} to ${this.endOffset}.`,
        );
  }

  checkerFor(segment: Segment): BatchChecker {
    return new BatchChecker(this.#checked, segment);
  }

  /** Aborted transactions that overlap [from, to), for read_committed consumers. May include extra ones. */
  abortedTransactions(from: number, to: number): AbortedTxn[] {
    return this.#reader.abortedTransactions(from, to);
  }

  /** The first record, at or above the log's start, whose timestamp is not below `timestamp`. */
  async offsetForTimestamp(timestamp: Long): Promise<TimestampOffset | undefined> {
    await this.#appender.queue.written(this.#appender.segments.active);
    const found = await this.guarded(() => this.#reader.offsetForTimestamp(timestamp, this.#startOffset));
    return found ?? this.#successor?.offsetForTimestamp(timestamp);
  }

  /** The first record with the log's maximum timestamp. It may be a still-stored record below the log start offset. */
  async offsetOfMaxTimestamp(): Promise<TimestampOffset | undefined> {
    await this.#appender.queue.written(this.#appender.segments.active);
    return (await this.guarded(() => this.#reader.offsetOfMaxTimestamp())) ?? this.#successor?.offsetOfMaxTimestamp();
  }

  /**
   * For ListOffsets v0: base offsets of the segments last modified at or before `timestamp`, newest first. -1 selects
   * all segments and -2 only the first.
   */
  async segmentOffsetsBefore(timestamp: Long, countMax: number): Promise<number[]> {
    const log = { start: this.#startOffset, end: this.endOffset };
    const offsets = await this.guarded(() =>
      this.#reader.segmentOffsetsBefore(timestamp, log, this.#context.clock.wallMs()),
    );
    return (offsets ?? (await this.#successor?.segmentOffsetsBefore(timestamp, countMax)) ?? []).slice(0, countMax);
  }

  // ---- truncation

  /**
   * Removes all records at and above `offset`. If `offset` is inside a batch, the whole batch is removed and the log
   * ends at its base offset, so that the batch is fetched again in full. (Apache's log would end at `offset` and reject
   * that batch.)
   * Returns false if the log already ends at or below `offset`; only leader epochs without records are dropped then.
   * Rejects if the log is unusable (ERR_LOG_STORAGE) or on an I/O error. `setsAside` keeps the removed records.
   */
  truncateTo(offset: number, { setsAside = false } = {}): Promise<boolean> {
    assert(offset >= 0, `${this.name} cannot be truncated to ${offset}`);
    return this.#exclusively(async () => {
      if (offset >= this.endOffset) {
        this.#appender.epochs.truncateFromEnd(this.endOffset);
        this.#appender.saveEpochs();
        return false;
      }
      await (setsAside && this.sizeBytes > 0 ? this.#setAsideFrom(offset) : this.#truncate(truncateLog, offset));
      return true;
    });
  }

  #setAsideFrom(offset: number): Promise<void> {
    const { disk, setAside } = this.#context;
    const { topic, partition, endOffset, highWatermark } = this;
    const startOffset = Math.max(offset, this.#startOffset);
    const reason = startOffset < highWatermark ? "truncated" : "uncommitted";
    const note = { topic, partition, reason, startOffset, endOffset, highWatermark } as const;
    return setAside.add(this.logDirectory, note, async (keptIn) => {
      await makeDirectoryDurably(disk, keptIn);
      for (const segment of this.segments) if (segment.baseOffset > offset && segment.unsynced) await segment.sync();
      this.#access.checkOpen();
      await this.#truncate(truncateLog, offset, keptIn);
    });
  }

  /** Removes all records, leaving an empty log that starts at `offset`. */
  truncateFullyAndStartAt(offset: number): Promise<void> {
    return this.#exclusively(() => this.#truncate(resetLog, offset));
  }

  /** No checkpoint of the recovery point or the high watermark may exceed this offset. */
  get checkpointMax(): number {
    return this.#checkpointMax;
  }

  /** Must precede the removal of the records from `offset` on, or recovery would take them for lost. */
  lowerCheckpoints(offset: number): Promise<void> {
    this.#checkpointMax = offset;
    return this.#context.saveCheckpoints(this.logDirectory);
  }

  async #truncate(
    change: (log: TruncatedLog, offset: number) => Promise<void>,
    offset: number,
    keptIn?: string,
  ): Promise<void> {
    this.#truncations++;
    const log: TruncatedLog = {
      context: this.#context,
      appender: this.#appender,
      background: this.#access.background,
      startOffset: () => this.#startOffset,
      lowerCheckpoints: async (to) => {
        await this.lowerCheckpoints(to);
        this.#access.checkOpen();
      },
      epochsSaved: async () => {
        await this.#appender.epochsSaved();
        this.#access.checkOpen();
      },
      directory: this.#directory.path,
      keptIn,
      deleteSegments: (gone) => this.#deleteSegments(gone, "truncated", keptIn),
      moveEnd: (startOffset, endOffset, producers) => {
        this.#startOffset = startOffset;
        this.#appender.resetEndOffset(endOffset, producers);
        this.#reader.truncated();
        this.setHighWatermark(Math.min(this.#highWatermark, endOffset));
      },
    };
    await change(log, offset);
    if (keptIn !== undefined) await this.#context.disk.syncDirectory(keptIn);
    // The truncation must be durable before any append, or a crash could bring back old records among the new ones.
    await this.#appender.segments.active.sync();
    await this.#context.disk.syncDirectory(this.#directory.path);
    await this.#checked.gaps.truncated(this.#appender.segments.active.baseOffset);
    this.#checkpointMax = Infinity;
    this.onTruncated?.(this.#appender.segments.active.baseOffset);
    // The log start offset and the cleaner's offset may have moved back, and must not cover the next appends.
    await this.#context.saveCheckpoints(this.logDirectory);
  }

  /** Pending flushes and writes finish first; meanwhile appends are rejected and flushes wait. */
  #exclusively<T>(task: () => Promise<T>): Promise<T> {
    return this.#access.exclusively(async () => {
      await this.#appender.flusher.settled();
      await this.#appender.queue.settled();
      // A pending write may have failed.
      this.#access.checkOpen();
      return task();
    });
  }

  // ---- compaction

  /** Updates the record of what the cleaner has changed. No truncation or close overlaps with the write. */
  async recordCompaction(update: (gaps: KnownGaps) => Promise<void>): Promise<void> {
    await this.#access.swap(() => update(this.#checked.gaps));
  }

  /** Creates a `.cleaned` segment that will replace the one at `baseOffset` and possibly those that follow it. */
  createCleaned(baseOffset: number): Segment {
    return Segment.create(segmentOptions(this.#context, this.#directory, this.config, baseOffset), "cleaned");
  }

  /**
   * Replaces the adjacent `sources` with `cleaned`, which must be complete and durable. `truncations` is the log's
   * truncation count when cleaning began. Returns false, without adding `cleaned`, if the log has changed since then or
   * is no longer usable.
   */
  async replaceSegments(sources: readonly Segment[], cleaned: Segment, truncations: number): Promise<boolean> {
    const replaced = await this.#access.swap(() =>
      cleaned.use(async () => {
        const { segments } = this.#appender;
        if (
          !this.isOpen ||
          truncations !== this.#truncations ||
          sources.some((source) => source.active || !segments.all.includes(source))
        )
          return false;
        return swapSegments(this.#context.disk, this.#directory, cleaned, {
          isOpen: () => this.isOpen,
          swap: () => {
            segments.replace(sources, cleaned);
            this.#appender.tail.dropBefore((segments.after(cleaned) ?? segments.active).baseOffset);
            this.#deleter.scheduleDeletion(sources, this.config.fileDeleteDelayMs);
          },
        });
      }),
    );
    return replaced ?? false;
  }

  // ---- moves between log directories

  /** Whether the directory can be renamed: no operation in progress refers to a file by its path. */
  get isRenamable(): boolean {
    return this.isIdle && this.#access.ioTasks === 0 && !this.#appender.isSavingEpochs;
  }

  /** Stops appends from starting flushes until `takeOver`. Under load they would leave no moment for the rename. */
  deferFlushes(): void {
    this.#appender.defersFlushes = true;
  }

  /** Extends the log to `offset` without records, for a copy of a log that ends in a gap. No writes may be pending. */
  skipTo(offset: number): void {
    if (offset <= this.endOffset) return;
    try {
      this.#appender.roll(offset);
      this.#appender.resetEndOffset(offset, this.#appender.producers);
    } catch (thrown) {
      this.#access.changeFailed(thrown);
    }
  }

  /**
   * Takes the place of `source`, whose records this log has, together with the state that they do not show: leader
   * epochs without records, and producers whose batches are gone. Throws on an I/O error, and `source` is then intact.
   */
  takeOver(source: PartitionLog, path: string): void {
    assert(this.endOffset === source.endOffset, `the copy of ${this.name} ends at ${this.endOffset}`);
    const { epochs, snapshots, flusher } = this.#appender;
    const { producers } = source.#appender;
    this.#context.disk.renameSync(this.directory, path);
    this.moved(path);
    // The next flush must make the new name durable.
    flusher.newFiles = true;
    this.#appender.defersFlushes = false;
    this.#appender.producers = producers;
    // Recovery starts from the snapshot at the base of a segment.
    snapshots.resetLastSnapshotOffset(Math.max(0, this.endOffset - 1));
    snapshots.take(producers);
    this.#appender.roll(this.endOffset);
    epochs.clear();
    for (const { epoch, startOffset } of source.#appender.epochs.entries) epochs.assign(epoch, startOffset);
    this.setHighWatermark(source.highWatermark);
    this.advanceStartOffset(source.startOffset);
    this.onStartMoved = source.onStartMoved;
    this.onCorrupt = source.onCorrupt;
    source.#successor = this;
  }

  // ---- retention

  /** Deletes segments that breach retention or are below the log start offset. Returns the number deleted. */
  async deleteOldSegments(): Promise<number> {
    const rules =
      (await this.guarded(() => retentionRules(this.config, this.#retentionView(), this.#context.clock.wallMs()))) ??
      [];
    let count = 0;
    for (const rule of rules) count += (await this.guarded(() => this.#deleteBy(rule))) ?? 0;
    return count;
  }

  #retentionView(): RetentionView {
    return {
      segments: this.#appender.segments,
      startOffset: this.#startOffset,
      highWatermark: this.#highWatermark,
      endOffset: this.endOffset,
    };
  }

  async #deleteBy(rule: RetentionRule): Promise<number> {
    if (!this.isIdle || this.#successor !== undefined) return 0;
    const { segments } = this.#appender;
    const unwanted = deletableSegments(this.#retentionView(), rule).length;
    if (unwanted === 0) return 0;
    if (unwanted === segments.all.length) this.#appender.roll(this.endOffset);
    this.#moveStart(Math.max(this.#startOffset, (segments.all[unwanted] ?? segments.active).baseOffset));
    const startOffset = this.#startOffset;
    const truncations = this.#truncations;
    // An epoch history that starts before the first segment would show that segments are missing.
    await this.#appender.epochsSaved();
    if (!this.isIdle || truncations !== this.#truncations) return 0;
    const gone = deletableSegments(this.#retentionView(), belowOffset(segments, startOffset));
    this.#deleteSegments(gone, rule.why);
    return gone.length;
  }

  /** Takes segments out of the log; their files are removed after file.delete.delay.ms. */
  #deleteSegments(gone: readonly Segment[], why: string, keptIn?: string): void {
    if (gone.length === 0) return;
    this.#context.log.info("Deleted log segments", {
      log: this.name,
      why,
      baseOffsets: gone.map((segment) => segment.baseOffset),
    });
    this.#appender.segments.remove(gone);
    this.#deleter.scheduleDeletion(gone, this.config.fileDeleteDelayMs, keptIn);
  }

  /**
   * Called after the recovery point is checkpointed. Removes snapshots that no recovery or truncation is likely to
   * need.
   */
  async pruneSnapshots(): Promise<void> {
    const oldest = oldestSnapshotNeeded(this.#appender.segments, this.recoveryPoint);
    await this.guarded(() => this.#appender.snapshots.prune((offset) => offset < oldest));
  }

  // ---- flush and close

  /** Makes everything below `upTo` durable and advances the recovery point to it. */
  async flush(upTo = this.endOffset): Promise<void> {
    while (this.#access.exclusive !== undefined) await this.#access.exclusive;
    // The log may have been truncated in the meantime.
    if (this.isOpen) await this.guarded(() => this.#appender.flusher.flush(Math.min(upTo, this.endOffset)));
  }

  /** Flushes, trims and closes all files, so that the next startup needs no recovery. */
  async close(): Promise<void> {
    await this.#exclusively(async () => {
      const { segments, flusher, snapshots, producers } = this.#appender;
      if (segments.active.active) segments.active.deactivate();
      segments.active.trim();
      // A log that never had a record has nothing to flush.
      if (this.endOffset > 0 || !this.#skipFlushIfEmpty) {
        await flusher.flush(this.endOffset);
        const snapshot = snapshots.take(producers);
        if (snapshot !== undefined) await syncFile(this.#context.disk, snapshot);
        await this.#context.disk.syncDirectory(this.#directory.path);
      }
      this.#access.state = "closed";
      await this.#closeFiles();
    });
  }

  /** Closes the log without writing, because it is being deleted or its disk failed. Later errors are not reported. */
  async abandon(): Promise<void> {
    if (this.isOpen) this.#access.state = "retired";
    while (this.#access.busy !== undefined) await this.#access.busy;
    await this.#appender.queue.settled();
    // Errors from closing the files no longer matter.
    await this.#closeFiles().catch(() => undefined);
  }

  /** Called after the directory is renamed. */
  moved(path: string): void {
    this.#directory.path = path;
  }

  async #closeFiles(): Promise<void> {
    const { tail, segments } = this.#appender;
    tail.truncateTo(0);
    await closeAll([this.#deleter, ...segments.all]);
  }

  /** Runs I/O on the log's files. Yields undefined if that fails the log, or if a segment was deleted meanwhile. */
  guarded<T>(task: () => Promise<T>): Promise<T | undefined> {
    return this.#access.guarded(task);
  }
}
