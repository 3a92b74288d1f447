import { replaceTextFile } from "../../../host/durable-file.ts";
import { assert } from "../../../lib/assert.ts";
import { toError } from "../../../lib/error.ts";
import type { Slots } from "../../../lib/async/slots.ts";
import {
  NO_PRODUCER_ID,
  batchBaseOffset,
  batchLastOffset,
  batchLeaderEpoch,
  batchMagic,
  batchMaxTimestamp,
  batchProducerId,
  wholeBatchSize,
} from "../../records/batch.ts";
import { isGapMarker } from "../../records/gap-marker.ts";
import { formatLeaderEpochs } from "../files/checkpoint.ts";
import { DiskReserve } from "../files/disk-reserve.ts";
import { Activity, type ActiveLogs } from "./active-logs.ts";
import { Flusher } from "./flusher.ts";
import type { LeaderEpochs } from "../files/leader-epochs.ts";
import type { OffsetGaps } from "../gaps/offset-gaps.ts";
import { fitsSegment } from "../indexes/offset-index.ts";
import type { LogConfig } from "../log-config.ts";
import { segmentOptions, type LogContext, type LogParts, type LogPath } from "../log-context.ts";
import { LEADER_EPOCH_FILE, partitionName } from "../files/names.ts";
import type { SideFiles } from "../files/side-files.ts";
import type { ProducerState } from "../producers/producer-state.ts";
import { CoalescingWriter } from "../files/coalescing-writer.ts";
import type { SegmentList } from "../segments/segment-list.ts";
import { Segment, type SyncUrgency } from "../segments/segment.ts";
import type { SnapshotFiles } from "../producers/snapshot-files.ts";
import { TailCache } from "../read/tail-cache.ts";
import { WriteQueue, type WriteDone } from "./write-queue.ts";

/** A leader's small batches may be `gathered` with others of the same turn. A `synced` one counts only once it is on the disk. */
export type AppendKind = "gathered" | "leader" | "synced" | "follower";

export interface LogAppenderHooks {
  onFailure(error: Error): void;
  /** Runs an I/O task in the background. An I/O error fails the log. */
  background(task: () => Promise<void>): void;
  /** The next two fail the log after an I/O error, and resolve. */
  flush(upTo: number): Promise<void>;
  syncBatches(urgency: SyncUrgency): Promise<void>;
  /** Undefined while the log is open. */
  unusable(): Error | undefined;
}

/**
 * The write side of a log. Applies batches to the in-memory state synchronously, and passes their bytes to the tail
 * cache and the write queue. The end offset, active segment, leader epochs and producer state change together here.
 */
export class LogAppender {
  readonly segments: SegmentList;
  readonly epochs: LeaderEpochs;
  readonly gaps: OffsetGaps;
  readonly snapshots: SnapshotFiles;
  readonly queue: WriteQueue;
  readonly tail: TailCache;
  readonly flusher: Flusher;
  readonly reserve: DiskReserve;
  config: LogConfig;
  producers: ProducerState;
  /** The log end offset: the offset of the next record. */
  offset: number;
  /** While true, appends start no flush. */
  defersFlushes = false;
  readonly #context: LogContext;
  readonly #directory: LogPath;
  readonly #hooks: LogAppenderHooks;
  readonly #epochWriter: CoalescingWriter;
  /** As of the last request. A later epoch may have no records, and the next start would rewrite the file to drop it. */
  #epochsText = "";
  /**
   * Whether the first segment's directory entry is durable, which it becomes shortly after the first record at the
   * latest. No second segment may be created before then: if only the second survived a crash, it would look as if
   * retention had deleted the earlier records.
   */
  #firstSegmentDurable: boolean;
  readonly #sideFiles: SideFiles;
  /** Undefined if the directory needs no syncs. */
  readonly #activeLogs: ActiveLogs | undefined;
  readonly #activity: Activity;
  /** The first offsets of the writes that may not count yet, oldest first. */
  readonly #held: number[] = [];

  constructor(context: LogContext, parts: LogParts, hooks: LogAppenderHooks) {
    this.#context = context;
    this.#directory = parts.directory;
    this.#hooks = hooks;
    this.reserve = context.reserves?.get(parts.logDirectory) ?? new DiskReserve();
    this.segments = parts.segments;
    this.epochs = parts.epochs;
    this.gaps = parts.gaps;
    this.snapshots = parts.snapshots;
    this.config = parts.config;
    this.producers = parts.producers;
    this.offset = parts.endOffset;
    this.#sideFiles = parts.sideFiles;
    this.#firstSegmentDurable = parts.endOffset > 0;
    this.queue = new WriteQueue({
      writtenOffset: parts.endOffset,
      clock: context.clock,
      timers: context.timers,
      times: context.times,
      tasks: context.tasks,
      writeback: context.writeback,
      onFailure: (error) => hooks.onFailure(error),
    });
    this.tail = new TailCache(context.tails, parts.endOffset);
    this.#epochWriter = new CoalescingWriter(context.tasks, async () => {
      try {
        await replaceTextFile(context.disk, parts.directory.path, LEADER_EPOCH_FILE, this.#epochsText);
        this.#firstSegmentDurable = true;
      } catch (error) {
        hooks.onFailure(toError(error));
      }
    });
    this.flusher = new Flusher(context, { queue: this.queue, epochWriter: this.#epochWriter, ...parts });
    this.#activeLogs = context.activeLogs?.get(parts.logDirectory);
    this.#activity = new Activity({
      name: partitionName(parts.topic, parts.partition),
      syncedOffset: () => this.flusher.durableOffset,
      hasUnsyncedBatches: () => hooks.unusable() === undefined && this.offset > this.flusher.durableOffset,
      sync: () => hooks.syncBatches("background"),
    });
  }

  /** Everything below is written, and a power cut cannot take it unnoticed. */
  get countedOffset(): number {
    return Math.min(this.queue.writtenOffset, this.#held[0] ?? Infinity);
  }

  /**
   * Appends complete, validated batches whose offsets are assigned. `done` is called once, when the last byte is
   * written and the batches count.
   */
  append(bytes: Buffer, wallMs: number, done: WriteDone, kind: AppendKind): void {
    const firstOffset = this.offset;
    let chunkAt = 0;
    for (let at = 0; at < bytes.length;) {
      const size = wholeBatchSize(bytes, at, bytes.length);
      const beginsGap = isGapMarker(bytes, at, size) && this.gaps.around(this.offset) === undefined;
      if (
        beginsGap ||
        this.segments.active.mustRollBefore(
          size,
          batchLastOffset(bytes, at),
          batchMaxTimestamp(bytes, at),
          wallMs,
          this.config,
        )
      ) {
        if (at > chunkAt) this.#write(bytes.subarray(chunkAt, at), ignore, kind === "gathered" ? "leader" : kind);
        chunkAt = at;
        const base = rollBase(bytes, at, this.offset);
        // Retention can then delete the records before the gap, and keep the gap. This segment stays empty if the marker
        // is too far ahead to index.
        if (beginsGap && base > this.offset) this.roll(this.offset);
        this.roll(base);
      }
      this.#applyBatch(bytes, at, size, wallMs);
      at += size;
    }
    // After an election every log gets a new epoch, and thousands of syncs would hold up all other file I/O.
    this.saveEpochs(this.epochs.entries.length > 1 ? this.#context.epochWrites : undefined);
    this.#write(chunkAt === 0 ? bytes : bytes.subarray(chunkAt), this.#onceCounted(firstOffset, kind, done), kind);
  }

  /** A write counts once it is synced, or its log is durably listed as active. See docs/internals/power-cuts.md. */
  #onceCounted(firstOffset: number, kind: AppendKind, done: WriteDone): WriteDone {
    const mustFlush = !this.defersFlushes && this.offset - this.flusher.recoveryPoint >= this.config.flushMessages;
    if (mustFlush) return this.#hold(firstOffset, () => this.#hooks.flush(this.offset), done);
    if (this.#activeLogs === undefined) return done;
    if (kind === "synced") return this.#hold(firstOffset, () => this.#hooks.syncBatches("awaited"), done);
    const listing = this.#activeLogs.noteWrite(this.#activity);
    return listing === undefined ? done : this.#hold(firstOffset, () => listing, done);
  }

  #applyBatch(bytes: Buffer, at: number, size: number, wallMs: number): void {
    const segment = this.segments.active;
    const lastOffset = batchLastOffset(bytes, at);
    if (!(lastOffset >= this.offset))
      assert(
        false,
        `cannot append offset ${lastOffset} to ${this.#directory.path}: the log end offset is ${this.offset}`,
      );
    if (batchMagic(bytes, at) < 2) this.epochs.clear();
    else if (batchLeaderEpoch(bytes, at) >= 0)
      this.epochs.assign(batchLeaderEpoch(bytes, at), batchBaseOffset(bytes, at));
    segment.trackBatch(bytes, at, size);
    const previousEnd = this.offset;
    this.offset = lastOffset + 1;
    if (batchProducerId(bytes, at) > NO_PRODUCER_ID) {
      this.gaps.addBatch(bytes, at, size, previousEnd);
      const completed = this.producers.apply(bytes, at, size, wallMs);
      if (completed?.aborted === true) segment.addAbortedTxn(completed);
    }
    this.producers.endOffset = this.offset;
    this.snapshots.takeIfDue(this.producers, size);
  }

  /**
   * Writes the bytes of batches already applied to the in-memory state. They are the last ones in the active segment.
   */
  #write(bytes: Buffer, done: WriteDone, kind: AppendKind): void {
    const segment = this.segments.active;
    const written = this.tail.add(bytes, this.offset - 1, kind === "follower");
    this.reserve.writing(bytes.length);
    this.queue.write(
      segment,
      bytes,
      segment.sizeBytes - bytes.length,
      this.offset,
      (error) => {
        this.reserve.written(bytes.length);
        if (error === undefined) written();
        done(error);
      },
      kind === "gathered",
    );
  }

  #hold(firstOffset: number, wait: () => Promise<void>, done: WriteDone): WriteDone {
    this.#held.push(firstOffset);
    return (error) => {
      if (error !== undefined) return done(error);
      this.#context.tasks.run(async () => {
        await wait();
        const failure = this.#hooks.unusable();
        if (failure === undefined) this.#held.splice(this.#held.indexOf(firstOffset), 1);
        done(failure);
      });
    };
  }

  /** Rolls a new active segment. Its base offset is the greater of `expectedBase` and the log end offset. */
  roll(expectedBase: number): void {
    const base = Math.max(expectedBase, this.offset);
    const old = this.segments.active;
    if (base === old.baseOffset) {
      // The indexes are too small for even one entry. The current segment is empty, so keep using it.
      assert(
        old.sizeBytes === 0,
        `cannot roll non-empty segment ${base} of ${this.#directory.path} at its own base offset`,
      );
      return;
    }
    if (!this.#firstSegmentDurable) this.#context.disk.syncDirectorySync(this.#directory.path);
    this.#firstSegmentDurable = true;
    old.deactivate();
    // The files must be a prefix of the log whenever the process dies, so the new segment gets its name only after the
    // old one has been written.
    const isWritten = old.stage === "live" && old.writtenBytes === old.sizeBytes;
    if (isWritten) old.trim();
    this.producers.endOffset = base;
    this.snapshots.take(this.producers);
    this.addSegment(base, isWritten ? "live" : "pending");
    this.#sideFiles.saveManifest(this.segments.all);
    const { active } = this.segments;
    if (!isWritten)
      this.queue.afterWritten(old, (error) => {
        if (error === undefined) this.#finishRoll(old, active);
      });
    if (!this.defersFlushes) this.#hooks.background(() => this.#hooks.flush(base));
  }

  #finishRoll(old: Segment, next: Segment): void {
    try {
      old.trim();
      next.moveTo("live");
      this.flusher.newFiles = true;
    } catch (error) {
      this.#hooks.onFailure(toError(error));
    }
  }

  addSegment(baseOffset: number, stage: "live" | "pending" = "live"): void {
    this.segments.add(Segment.create(segmentOptions(this.#context, this.#directory, this.config, baseOffset), stage));
    this.flusher.newFiles = true;
  }

  get isSavingEpochs(): boolean {
    return !this.#epochWriter.isIdle;
  }

  /** Schedules a write of the leader epoch checkpoint if the epochs have changed. */
  saveEpochs(turns?: Slots): void {
    if (!this.epochs.changed) return;
    this.epochs.changed = false;
    this.#epochsText = formatLeaderEpochs(this.epochs.entries);
    this.#epochWriter.request(turns);
  }

  /** For a log that is about to lose its directory. */
  hurryEpochs(): void {
    this.#epochWriter.hurry();
  }

  /** Resolves when the leader epoch checkpoint is up to date and durable, or the log has failed. */
  epochsSaved(): Promise<void> {
    this.saveEpochs();
    return this.#epochWriter.settled();
  }

  /** Resets the log end offset after segments were truncated or replaced. No writes may be pending. */
  resetEndOffset(offset: number, producers: ProducerState): void {
    this.offset = offset;
    this.producers = producers;
    this.producers.endOffset = offset;
    this.queue.writtenOffset = offset;
    this.flusher.truncated(offset);
    this.tail.truncateTo(offset);
    this.gaps.truncateTo(offset);
    this.snapshots.take(producers);
    this.saveEpochs();
  }
}

/**
 * A segment starts where the previous one ends, also on a follower that is copying a gap, because a gap between segments
 * is suspect. Only a batch too far ahead to index gets a later base; a v0/v1 wrapper does not store its first offset.
 */
export function rollBase(bytes: Buffer, at: number, endOffset: number): number {
  if (fitsSegment(endOffset, batchLastOffset(bytes, at))) return endOffset;
  return batchMagic(bytes, at) < 2 ? Math.max(0, batchLastOffset(bytes, at) - 0x7fff_ffff) : batchBaseOffset(bytes, at);
}

const ignore = (): void => undefined;
