import { replaceFile, replaceTextFile, syncFile } from "../../../host/durable-file.ts";
import { closeAll } from "../../../lib/close-all.ts";
import { OperationalError, errorCode } from "../../../lib/error.ts";
import {
  NO_LEADER_EPOCH,
  NO_PRODUCER_ID,
  batchBaseOffset,
  isBatchChecksumValid,
  batchLastOffset,
  batchLeaderEpoch,
  batchMagic,
  batchMaxTimestamp,
  batchProducerId,
} from "../../records/batch.ts";
import type { Slots } from "../../../lib/slots.ts";
import { formatLeaderEpochs, readLeaderEpochs, readTextFile } from "../files/checkpoint.ts";
import { LeaderEpochs } from "../files/leader-epochs.ts";
import type { LogConfig } from "../log-config.ts";
import { segmentOptions, type LogContext, type LogPath } from "../log-context.ts";
import { PartitionLog } from "../log.ts";
import { LEADER_EPOCH_FILE, segmentFileName, type SegmentFile } from "../files/names.ts";
import { SEGMENT_MANIFEST_FILE, parseSegmentManifest } from "../files/segment-manifest.ts";
import { fitsSegment } from "../indexes/offset-index.ts";
import { replayProducers } from "../producers/producer-replay.ts";
import { ProducerState } from "../producers/producer-state.ts";
import { scanBatches } from "../segments/scan.ts";
import { SegmentList } from "../segments/segment-list.ts";
import { Segment } from "../segments/segment.ts";
import { SnapshotFiles } from "../producers/snapshot-files.ts";
import { measureCorruptBytes } from "./corrupt-bytes.ts";
import {
  DAMAGE_FILE,
  formatRanges,
  markSuspect,
  OPEN_END,
  readDamageFile,
  UNDAMAGED,
  writeDamageFile,
  type Damage,
  type DamageFile,
} from "./damage-file.ts";
import { completeInterrupted, segmentFilesIn } from "./interrupted.ts";
import { COMPACTION_FILE, KnownGaps, readCompaction, type Compaction } from "./known-gaps.ts";
import { missingSegments } from "./missing-files.ts";
import { salvage } from "./salvage.ts";

const WINDOW_BYTES = 1024 * 1024;
/** How often a load may find new damage in segments that it has just salvaged. */
const SALVAGES_MAX = 3;

export interface NewLogOptions {
  readonly topic: string;
  readonly partition: number;
  readonly logDirectory: string;
  /** Name of the partition's directory in `logDirectory`. */
  readonly name: string;
  readonly config: LogConfig;
}

export interface OpenLogOptions extends NewLogOptions {
  /** The last shutdown was clean, so no recovery is needed. */
  readonly clean: boolean;
  /** Limits how many segments are recovered concurrently. */
  readonly recoveries: Slots;
  /** The next three come from the checkpoints, and are 0 if the log has no entry. */
  readonly recoveryPoint: number;
  readonly startOffset: number;
  readonly highWatermark: number;
  /** From the cleaner's checkpoint. A log that has one may have gaps, whatever its cleanup.policy is now. */
  readonly cleanerOffset?: number | undefined;
  /** Called before the log is returned if it has lost records. It must then be repaired before it is used. */
  readonly onDamage?: (damage: Damage) => void;
}

/** Creates an empty log. Throws ERR_LOG_EXISTS if the directory already contains one. */
export function createLog(context: LogContext, options: NewLogOptions): PartitionLog {
  const directory: LogPath = { path: `${options.logDirectory}/${options.name}` };
  context.disk.makeDirectorySync(directory.path);
  if (exists(context, `${directory.path}/${segmentFileName(0, "log")}`)) {
    throw new OperationalError(
      "ERR_LOG_EXISTS",
      `${directory.path} already contains a log that was not there when this broker started. ` +
        "Restart the broker to load it, or move it elsewhere",
    );
  }
  const segment = Segment.create(segmentOptions(context, directory, options.config, 0));
  return new PartitionLog(context, {
    ...options,
    directory,
    segments: new SegmentList([segment]),
    epochs: new LeaderEpochs(),
    gaps: new KnownGaps(context.disk, directory),
    manifest: "",
    producers: new ProducerState(),
    snapshots: new SnapshotFiles(context.disk, directory, []),
    startOffset: 0,
    endOffset: 0,
    recoveryPoint: 0,
    highWatermark: 0,
    skipFlushIfEmpty: !options.config.preallocate,
  });
}

function exists(context: LogContext, path: string): boolean {
  try {
    context.disk.openSync(path, "read").closeSync();
    return true;
  } catch (error) {
    if (errorCode(error) === "ENOENT") return false;
    throw error;
  }
}

/**
 * Loads a log written by this broker or by Apache Kafka. After an unclean shutdown, validates every batch from the
 * recovery point on. A torn tail is truncated; any other damage is salvaged and reported. Source: Log.loadSegments.
 */
export async function openLog(context: LogContext, options: OpenLogOptions): Promise<PartitionLog> {
  const directory = `${options.logDirectory}/${options.name}`;
  for (let salvages = 0; salvages < SALVAGES_MAX;) {
    const loader = new LogLoader(context, options);
    try {
      return await loader.open();
    } catch (error) {
      await closeAll(loader.segmentsSeen).catch(() => undefined);
      if (!(error instanceof Suspect)) throw error;
      if (error.from >= loader.salvagedFrom) salvages++;
      const from = options.clean ? error.from : Math.min(error.from, options.recoveryPoint);
      await markSuspect(context.disk, directory, from, knownOffset(options));
    }
  }
  throw new OperationalError("EIO", `${directory} has new corrupt batches each time it is read. Replace the disk`);
}

function isCompacted({ config, cleanerOffset, startOffset }: OpenLogOptions): boolean {
  return (cleanerOffset ?? -1) >= startOffset || config.cleanupPolicy.includes("compact");
}

/** Everything below was flushed or committed. */
function knownOffset({ recoveryPoint, highWatermark }: OpenLogOptions): number {
  return Math.max(recoveryPoint, highWatermark);
}

/** Ends a load that has met something other than valid, consecutive batches in the segment at `from`. */
class Suspect extends Error {
  readonly from: number;

  constructor(from: number) {
    super(`segment ${from} may be damaged`);
    this.from = from;
  }
}

class LogLoader {
  /** Every segment that may have files open. */
  readonly segmentsSeen: Segment[] = [];
  /** From the segment with this base offset on, gaps are accounted for. */
  salvagedFrom = Infinity;
  readonly #context: LogContext;
  readonly #options: OpenLogOptions;
  readonly #directory: LogPath;
  #gaps: KnownGaps;
  #manifest: ReadonlyMap<number, number> = new Map();
  /** Of the last batch that recovery has read. */
  #lastEpoch = NO_LEADER_EPOCH;

  constructor(context: LogContext, options: OpenLogOptions) {
    this.#context = context;
    this.#options = options;
    this.#directory = { path: `${options.logDirectory}/${options.name}` };
    this.#gaps = new KnownGaps(context.disk, this.#directory);
  }

  async open(): Promise<PartitionLog> {
    const { config, startOffset: checkpointedStart } = this.#options;
    const { disk } = this.#context;
    const entries = disk.readDirectorySync(this.#directory.path);
    const has = (name: string): boolean => entries.some((entry) => entry.name === name);
    const listed = segmentFilesIn(entries);
    let found = await completeInterrupted(this.#context, this.#directory.path, listed);
    const file = has(DAMAGE_FILE) ? await readDamageFile(disk, this.#directory.path) : UNDAMAGED;
    const { missing } = file;
    const epochs = has(LEADER_EPOCH_FILE) ? await readLeaderEpochs(disk, this.#directory.path) : new LeaderEpochs();
    const compaction = has(COMPACTION_FILE) ? await readCompaction(disk, this.#directory.path) : undefined;
    const manifestPath = `${this.#directory.path}/${SEGMENT_MANIFEST_FILE}`;
    const manifest = has(SEGMENT_MANIFEST_FILE) ? await readTextFile(disk, manifestPath) : "";
    this.#manifest = parseSegmentManifest(manifest);
    await this.#loadGaps(found, compaction, missing);
    const isEmptied = listed.every(({ kind }) => kind !== "log");
    const marked = await this.#markMissingSegments(found, { file, epochs, compaction, isEmptied });
    // A repair changes the segments that the cleaner has listed.
    if (marked !== undefined && compaction?.pass !== undefined) await this.#gaps.save();
    const clean = this.#options.clean && marked === undefined;
    const damage = marked && (await this.#salvage(marked, missing, epochs));
    if (damage !== undefined) found = this.#list();
    const { segments, damaged } = await this.#segmentsOf(found);
    if (damage !== undefined) this.salvagedFrom = segments.floor(damage.recoverFrom)?.baseOffset ?? 0;
    const snapshots = new SnapshotFiles(
      this.#context.disk,
      this.#directory,
      found.filter(({ kind }) => kind === "snapshot").map(({ offset }) => offset),
    );
    const rebuild = { segments, snapshots, epochs, startOffset: checkpointedStart };
    const recoveryPoint = damage?.recoverFrom ?? this.#options.recoveryPoint;
    // Only the batches can restore a lost epoch history. The file is written even if they have no epochs.
    const lacksEpochs = !has(LEADER_EPOCH_FILE) && segments.sizeBytes > 0;
    if (lacksEpochs) epochs.changed = true;
    const recoverFrom =
      clean && !lacksEpochs
        ? undefined
        : await this.#firstToRecover(segments, damaged, lacksEpochs ? 0 : recoveryPoint);
    for (const segment of damaged) {
      if (recoverFrom !== undefined && segment.baseOffset >= recoverFrom) continue;
      const producers = await this.#producersAt(segment.baseOffset, rebuild);
      await this.#rebuild(segment, producers, undefined, segments.after(segment));
      // Lets the next rebuild replay from here instead of from the log start.
      snapshots.take(producers);
    }
    if (recoverFrom !== undefined) await this.#recover(recoverFrom, rebuild);

    const endOffset = await this.#resume(segments);
    // After a clean shutdown the log ends exactly at its recovery point, if it has one.
    const overruns = clean && recoveryPoint > 0 && endOffset > recoveryPoint;
    if (damage === undefined && (overruns || endOffset < knownOffset(this.#options)))
      throw new Suspect(segments.active.baseOffset);
    const startOffset = Math.max(checkpointedStart, segments.first.baseOffset);
    epochs.truncateFromEnd(endOffset);
    epochs.truncateFromStart(startOffset);
    if (epochs.changed) {
      await replaceTextFile(
        this.#context.disk,
        this.#directory.path,
        LEADER_EPOCH_FILE,
        formatLeaderEpochs(epochs.entries),
      );
      epochs.changed = false;
    }
    const producers = await this.#finalProducers({ segments, snapshots, epochs, startOffset }, endOffset, clean);
    // The recovery point now covers these files, but the previous process may have died before syncing the directory.
    if (!clean && endOffset > 0) await this.#context.disk.syncDirectory(this.#directory.path);
    await this.#report({ damage, missing }, startOffset);
    return new PartitionLog(this.#context, {
      topic: this.#options.topic,
      partition: this.#options.partition,
      logDirectory: this.#options.logDirectory,
      config,
      highWatermark: this.#options.highWatermark,
      directory: this.#directory,
      segments,
      epochs,
      manifest,
      gaps: this.#gaps.including(damage?.holes ?? []),
      producers,
      snapshots,
      startOffset,
      endOffset,
      recoveryPoint: endOffset,
      skipFlushIfEmpty: clean && !config.preallocate,
    });
  }

  /** Determines how far the cleaner may have got, and records it unless the log's own file already does. */
  async #loadGaps(
    files: readonly SegmentFile[],
    compaction: Compaction | undefined,
    lost: DamageFile["missing"],
  ): Promise<void> {
    const { cleanerOffset, recoveryPoint } = this.#options;
    const bases = files.filter((file) => file.kind === "log").map((file) => file.offset);
    // Apache Kafka and earlier releases keep neither that file nor the manifest, and their followers leave gaps between
    // segments too. So the gaps before a durable segment that one of them may have created are trusted.
    const isUnrecorded = compaction === undefined && cleanerOffset !== undefined;
    const isForeign = (base: number): boolean => base <= recoveryPoint && (isUnrecorded || !this.#manifest.has(base));
    const below = Math.max(
      bases.find((base) => base >= (cleanerOffset ?? 0)) ?? bases.at(-1) ?? 0,
      (isCompacted(this.#options) ? bases.findLast(isForeign) : undefined) ?? 0,
      compaction?.below ?? 0,
    );
    this.#gaps = new KnownGaps(this.#context.disk, this.#directory, below > (bases[0] ?? 0) ? below : 0, lost);
    if (below > Math.max(bases[0] ?? 0, compaction?.below ?? 0)) await this.#gaps.save();
  }

  /** Adds the offsets of missing segments to the log's damage, and returns that. */
  async #markMissingSegments(
    files: readonly SegmentFile[],
    found: { file: DamageFile; epochs: LeaderEpochs; compaction: Compaction | undefined; isEmptied: boolean },
  ): Promise<Damage | undefined> {
    const { disk, log } = this.#context;
    const { startOffset, cleanerOffset, recoveryPoint } = this.#options;
    const { damage, missing } = found.file;
    const { pass, below = 0 } = found.compaction ?? {};
    const firstEpochOffset = found.epochs.entries[0]?.startOffset;
    // A first pass begins at the log start offset, without a checkpoint.
    const checkpoint = cleanerOffset ?? Math.max(startOffset, firstEpochOffset ?? 0);
    const isOwnPass = checkpoint === pass?.from || checkpoint === pass?.cleanerOffset;
    // A truncation lowers the recovery point first, and the cleaner's checkpoint last.
    const isPassCurrent = damage === undefined && isOwnPass && below <= recoveryPoint;
    const holes = missingSegments({
      files,
      startOffset,
      firstEpochOffset,
      cleaned: isPassCurrent ? (pass?.segments ?? []) : [],
      listed: [...this.#manifest.keys()].filter((base) => damage === undefined && base >= this.#gaps.compactedBelow),
      sizeOf: (offset) => disk.statSync(this.#path({ offset, kind: "log" }))?.size ?? 0,
    }).filter((hole) => !missing.some((lost) => lost.from <= hole.from && hole.to <= lost.to));
    if (found.isEmptied && holes.length === 0) holes.push({ from: startOffset, to: OPEN_END });
    const [first] = holes;
    if (first === undefined) return damage;
    log.error("Segments of a log are missing; this replica is out of service until it is repaired", {
      log: this.#directory.path,
      lostOffsets: formatRanges(holes),
    });
    // The scan starts in the segment before, so that it sees the gap.
    const from = Math.max(0, first.from - 1);
    const marked = await markSuspect(disk, this.#directory.path, from, knownOffset(this.#options), holes);
    // An empty segment keeps the log start offset in place. Followers would delete their records below a later one.
    if (!files.some((file) => file.kind === "log" && file.offset <= first.from)) {
      await syncFile(disk, this.#path({ offset: first.from, kind: "log" }));
      await disk.syncDirectory(this.#directory.path);
    }
    return marked;
  }

  async #salvage(marked: Damage, missing: DamageFile["missing"], stored: LeaderEpochs): Promise<Damage> {
    const { clean, recoveryPoint, startOffset, recoveries } = this.#options;
    const directory = this.#directory.path;
    const damage = clean ? marked : { ...marked, recoverFrom: Math.min(marked.recoverFrom, recoveryPoint) };
    const epochs = LeaderEpochs.of(stored.entries);
    const log = { directory, damage, missing, epochs, startOffset, clean, gaps: this.#gaps };
    return recoveries.run(() => salvage(this.#context, { ...log, compacted: isCompacted(this.#options) }));
  }

  /** Called once the log is recovered and durable. A repair that has no holes left ends here. */
  async #report(file: DamageFile, startOffset: number): Promise<void> {
    const log = this.#directory.path;
    const missing = file.missing.filter(({ to }) => to > startOffset);
    const [hole] = file.damage?.holes ?? [];
    const damage = file.damage && hole && { ...file.damage, recoverFrom: hole.from };
    if (file.damage !== undefined || missing.length < file.missing.length)
      await writeDamageFile(this.#context.disk, log, { damage, missing });
    if (damage !== undefined) this.#options.onDamage?.(damage);
    else if (missing.length > 0)
      this.#context.log.warn("Log has gaps where damaged records were lost", { log, offsets: formatRanges(missing) });
  }

  #path(file: Pick<SegmentFile, "offset" | "kind">): string {
    return `${this.#directory.path}/${segmentFileName(file.offset, file.kind)}`;
  }

  #list(): SegmentFile[] {
    return segmentFilesIn(this.#context.disk.readDirectorySync(this.#directory.path));
  }

  /** `damaged` lists the segments whose indexes must be rebuilt. */
  async #segmentsOf(files: readonly SegmentFile[]): Promise<{ segments: SegmentList; damaged: Segment[] }> {
    const { disk } = this.#context;
    const kindsOf = new Map<number, Set<string>>();
    for (const { offset, kind } of files) kindsOf.set(offset, (kindsOf.get(offset) ?? new Set()).add(kind));
    const damaged: Segment[] = [];
    for (const [baseOffset, kinds] of kindsOf) {
      if (!kinds.has("log")) {
        for (const kind of ["index", "timeindex", "txnindex"] as const)
          if (kinds.has(kind)) await disk.remove(this.#path({ offset: baseOffset, kind }));
        continue;
      }
      const sizeBytes = disk.statSync(this.#path({ offset: baseOffset, kind: "log" }))?.size ?? 0;
      const segment = new Segment(
        segmentOptions(this.#context, this.#directory, this.#options.config, baseOffset, sizeBytes),
      );
      this.segmentsSeen.push(segment);
      if (kinds.has("txnindex")) await segment.loadTxns();
      if (!kinds.has("timeindex"))
        await (await disk.open(this.#path({ offset: baseOffset, kind: "timeindex" }), "write")).close();
      const problem = indexProblem(segment, kinds, this.#manifest.get(baseOffset) ?? 0);
      if (problem === undefined) continue;
      damaged.push(segment);
      this.#context.log.warn("Rebuilding segment indexes", { log: this.#directory.path, baseOffset, problem });
    }
    return { segments: new SegmentList(this.segmentsSeen), damaged };
  }

  /** Base offset of the segment with the recovery point, or of the previous segment if its indexes are incomplete. */
  async #firstToRecover(
    segments: SegmentList,
    damaged: readonly Segment[],
    recoveryPoint: number,
  ): Promise<number | undefined> {
    const [first] = segments.from(recoveryPoint);
    if (first === undefined) return undefined;
    const previous = segments.all[segments.all.indexOf(first) - 1];
    const trusted =
      previous === undefined || damaged.includes(previous) || (await isComplete(previous, this.#options.config));
    return trusted ? first.baseOffset : previous.baseOffset;
  }

  async #recover(from: number, log: Rebuild): Promise<void> {
    await log.snapshots.prune((offset) => offset > from);
    const producers = await this.#producersAt(from, log);
    for (const segment of log.segments.from(from)) {
      producers.endOffset = Math.max(producers.endOffset, segment.baseOffset);
      log.snapshots.take(producers);
      await this.#rebuild(segment, producers, log.epochs, log.segments.after(segment));
    }
    log.snapshots.take(producers);
  }

  async #producersAt(offset: number, log: Rebuild): Promise<ProducerState> {
    const state = new ProducerState();
    await replayProducers(this.#context, {
      state,
      snapshots: log.snapshots,
      segments: log.segments,
      startOffset: log.startOffset,
      upTo: Math.max(offset, log.startOffset),
    });
    state.endOffset = offset;
    return state;
  }

  /** Rebuilds the segment's indexes from its batches, and truncates a torn tail. Throws Suspect on other damage. */
  #rebuild(
    segment: Segment,
    producers: ProducerState,
    epochs: LeaderEpochs | undefined,
    next: Segment | undefined,
  ): Promise<void> {
    const { table } = segment.txns;
    const rebuild = async (): Promise<void> => {
      try {
        await this.#rebuildNow(segment, producers, epochs, next?.baseOffset);
      } catch (error) {
        // The old transaction index tells the repair which abort markers were in the damaged bytes.
        if (error instanceof Suspect && table.count > 0) {
          const name = segmentFileName(segment.baseOffset, "txnindex");
          await replaceFile(this.#context.disk, this.#directory.path, name, [table.bytes.subarray(0, table.sizeBytes)]);
        }
        throw error;
      }
    };
    return segment.sizeBytes === 0 ? rebuild() : this.#options.recoveries.run(rebuild);
  }

  async #rebuildNow(
    segment: Segment,
    producers: ProducerState,
    epochs: LeaderEpochs | undefined,
    nextBase: number | undefined,
  ): Promise<void> {
    const { sizeBytes, baseOffset } = segment;
    const salvaged = baseOffset >= this.salvagedFrom;
    const allowsGaps = salvaged || isCompacted(this.#options);
    let endOffset = baseOffset;
    segment.startRecovery();
    await segment.use(async (file) => {
      const options = { bodies: "all", windowBytes: WINDOW_BYTES } as const;
      const scan = await scanBatches(file, 0, sizeBytes, options, (buffer, at, size) => {
        if (!isBatchChecksumValid(buffer, at, size)) return true;
        const first = batchBaseOffset(buffer, at);
        const last = batchLastOffset(buffer, at);
        const skips = first > endOffset && !allowsGaps && batchMagic(buffer, at) >= 2;
        if (skips || first < endOffset || last < first || last >= (nextBase ?? Infinity)) throw new Suspect(baseOffset);
        if (!fitsSegment(baseOffset, last)) throw salvaged ? this.#overflow(baseOffset, last) : new Suspect(baseOffset);
        if (epochs !== undefined && batchMagic(buffer, at) >= 2) {
          const epoch = batchLeaderEpoch(buffer, at);
          if (epoch < this.#lastEpoch && !salvaged) throw new Suspect(baseOffset);
          this.#lastEpoch = epoch;
        }
        endOffset = last + 1;
        segment.trackBatch(buffer, at, size);
        applyBatch(segment, producers, epochs, buffer, at, size);
        return false;
      });
      if (scan.reason !== "end") {
        if (nextBase !== undefined || endOffset < knownOffset(this.#options)) throw new Suspect(baseOffset);
        const rest = await measureCorruptBytes(file, scan.position, sizeBytes, {
          from: endOffset,
          to: endOffset + 2 ** 31,
        });
        if (rest.complete || rest.end < sizeBytes) throw new Suspect(baseOffset);
        this.#context.log.warn("Truncated log at an incomplete write", {
          log: this.#directory.path,
          endOffset,
          bytesCut: sizeBytes - scan.position,
        });
      }
      if (!salvaged && !this.#gaps.explains({ from: endOffset, to: nextBase ?? 0 })) throw new Suspect(baseOffset);
      await segment.finishRecovery(sizeBytes);
    });
  }

  #overflow(baseOffset: number, offset: number): OperationalError {
    return new OperationalError(
      "ERR_SEGMENT_OVERFLOW",
      `${this.#path({ offset: baseOffset, kind: "log" })} contains offset ${offset}, which is too far from the base offset to index. ` +
        "Kafka versions before 2.0 could write such segments. Start Apache Kafka 2.7 on the directory once to split it",
    );
  }

  /** Gives the log an active segment, and returns the log end offset. */
  async #resume(segments: SegmentList): Promise<number> {
    const { startOffset, config } = this.#options;
    if (segments.all.length > 0) {
      const endOffset = await segments.active.resume();
      if (endOffset >= startOffset) return endOffset;
      this.#context.log.warn("Emptying log that ends below its start offset; segments are missing", {
        log: this.#directory.path,
        startOffset,
      });
      const gone = segments.all;
      segments.remove(gone);
      for (const segment of gone) await this.#remove(segment);
    }
    segments.add(Segment.create(segmentOptions(this.#context, this.#directory, config, startOffset)));
    this.segmentsSeen.push(segments.active);
    return startOffset;
  }

  async #remove(segment: Segment): Promise<void> {
    await segment.close();
    for (const kind of ["index", "timeindex", "txnindex", "log"] as const)
      await this.#context.disk.remove(this.#path({ offset: segment.baseOffset, kind }));
  }

  async #finalProducers(
    { segments, snapshots, epochs, startOffset }: Rebuild,
    endOffset: number,
    clean: boolean,
  ): Promise<ProducerState> {
    const state = new ProducerState();
    if (clean && snapshots.offsets.length === 0 && epochs.entries.length === 0) {
      // The log predates producer state, so there is nothing to replay. Empty snapshots avoid a scan next time.
      for (const offset of [...segments.all.slice(-2).map((segment) => segment.baseOffset), endOffset]) {
        state.reset(offset);
        snapshots.take(state);
      }
      return state;
    }
    await snapshots.prune((offset) => offset > endOffset || offset <= startOffset);
    await replayProducers(this.#context, { state, snapshots, segments, startOffset, upTo: endOffset });
    snapshots.take(state);
    return state;
  }
}

function indexProblem(segment: Segment, kinds: ReadonlySet<string>, txnBytesMin: number): string | undefined {
  if (!kinds.has("index")) return "the offset index is missing";
  if (!kinds.has("timeindex")) return "the time index is missing";
  if (segment.txns.table.sizeBytes < txnBytesMin) return "the transaction index is missing or has shrunk";
  return segment.txns.problem(segment.baseOffset);
}

interface Rebuild {
  readonly segments: SegmentList;
  readonly snapshots: SnapshotFiles;
  readonly epochs: LeaderEpochs;
  readonly startOffset: number;
}

function applyBatch(
  segment: Segment,
  producers: ProducerState,
  epochs: LeaderEpochs | undefined,
  buffer: Buffer,
  at: number,
  size: number,
): void {
  if (batchMagic(buffer, at) >= 2) {
    const epoch = batchLeaderEpoch(buffer, at);
    if (epochs !== undefined && epoch > (epochs.latestEpoch ?? -1)) epochs.assign(epoch, batchBaseOffset(buffer, at));
    if (batchProducerId(buffer, at) > NO_PRODUCER_ID) {
      const completed = producers.apply(buffer, at, size);
      if (completed?.aborted === true) segment.addAbortedTxn(completed);
    }
  }
  producers.endOffset = batchLastOffset(buffer, at) + 1;
}

/**
 * Whether a segment below the recovery point was finalized before the shutdown. If it was rolled after the last flush,
 * its records are durable but its last index entries may not be.
 */
function isComplete(segment: Segment, config: LogConfig): Promise<boolean> {
  return segment.use(async (file) => {
    const { offsetIndex, timeIndex } = segment;
    if (offsetIndex.untrimmed || timeIndex.untrimmed) return false;
    const start = offsetIndex.positionFor(offsetIndex.lastOffset);
    let complete = true;
    const scan = await scanBatches(
      file,
      start,
      segment.sizeBytes,
      { bodies: "none", windowBytes: WINDOW_BYTES },
      (buffer, at, _size, position) => {
        if (batchMaxTimestamp(buffer, at) > timeIndex.lastTimestamp || position - start > config.indexIntervalBytes)
          complete = false;
      },
    );
    return complete && scan.reason === "end";
  });
}
