import { replaceTextFile } from "../../../host/durable-file.ts";
import { assert } from "../../../lib/assert.ts";
import { closeAll } from "../../../lib/async/close-all.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { Slots } from "../../../lib/async/slots.ts";
import type { NewLogOptions } from "../create-log.ts";
import { formatLeaderEpochs, readLeaderEpochs } from "../files/checkpoint.ts";
import { formatRanges, OPEN_END, type Hole, type OffsetRange, type Suspect } from "../files/damage.ts";
import { hasRoom } from "../files/disk-room.ts";
import { LeaderEpochs } from "../files/leader-epochs.ts";
import { LEADER_EPOCH_FILE, segmentFileName, type SegmentFile, type SegmentFileKind } from "../files/names.ts";
import { SideFiles } from "../files/side-files.ts";
import { MANIFEST_FILE, NO_MANIFEST } from "../files/side-format.ts";
import { segmentOptions, type LogContext, type LogPath } from "../log-context.ts";
import { PartitionLog } from "../log.ts";
import { replayProducers } from "../producers/producer-replay.ts";
import type { ProducerState } from "../producers/producer-state.ts";
import { SnapshotFiles } from "../producers/snapshot-files.ts";
import type { ScanOptions } from "../segments/scan.ts";
import { SegmentList } from "../segments/segment-list.ts";
import { Segment } from "../segments/segment.ts";
import { completeInterrupted, segmentFilesIn } from "./interrupted.ts";
import { judgeDamage } from "./judge-damage.ts";
import { judgeFiles, type Judgement } from "./judge-files.ts";
import { inspectEnd, recoverSegment, type RecoveredSegment } from "./recover-segment.ts";

const INDEXES = ["index", "timeindex", "txnindex"] as const;
/** Recovering such a segment is one read and then a wait for fsyncs, which several can share. */
const SMALL_SEGMENT_BYTES = 1024 * 1024;

export interface OpenLogOptions extends NewLogOptions {
  /** The last shutdown was clean, so no recovery is needed. */
  readonly clean: boolean;
  /** Limits how many large segments are recovered concurrently. */
  readonly recoveries: Slots;
  /** The next four come from the checkpoints. The first three are 0 if the log has no entry. */
  readonly recoveryPoint: number;
  readonly startOffset: number;
  readonly highWatermark: number;
  readonly cleanerOffset?: number | undefined;
  /** A repair has just changed the files. If it `ends`, the log is recovered from its damage on. */
  readonly repair?: "continues" | "ends" | undefined;
  readonly pace?: ScanOptions["pace"];
}

/**
 * Loads a log written by this broker or by Apache Kafka. After an unclean shutdown, validates every batch from the
 * recovery point on. A torn tail is truncated. Anything else is left as it is, and recorded in `log.damage` or as a
 * suspect gap. Source: Log.loadSegments.
 *
 * Invariant: loading removes no valid batch at or above the log start offset, unless it seems to be part of a torn
 * write (../truncation-rules.ts).
 */
export async function openLog(context: LogContext, options: OpenLogOptions): Promise<PartitionLog> {
  const { disk, log } = context;
  const directory = { path: `${options.logDirectory}/${options.name}` };
  const entries = disk.readDirectorySync(directory.path);
  const files = await completeInterrupted(context, directory.path, segmentFilesIn(entries));
  const sideFiles = await SideFiles.load(disk, directory, entries);
  for (const file of sideFiles.unreadable)
    log.warn("Ignoring a side file with a wrong checksum or version", { log: directory.path, file });
  const hasHistory = entries.some(({ name }) => name === LEADER_EPOCH_FILE);
  const history = hasHistory ? await readLeaderEpochs(disk, directory.path) : undefined;
  const isEmptied = segmentFilesIn(entries).every(({ kind }) => kind !== "log");
  const loader = new LogLoader(context, options, { directory, files, sideFiles, history, isEmptied });
  try {
    return await loader.open();
  } catch (error) {
    // The caller needs the error that stopped the load, which a failure to close would replace.
    await closeAll(loader.segments.all).catch(ignoreOperational);
    throw error;
  }
}

interface FoundFiles {
  readonly directory: LogPath;
  readonly files: readonly SegmentFile[];
  readonly sideFiles: SideFiles;
  readonly history: LeaderEpochs | undefined;
  /** There was no `.log` file, not even one that was being deleted. */
  readonly isEmptied: boolean;
}

class LogLoader {
  readonly segments: SegmentList;
  readonly #context: LogContext;
  readonly #options: OpenLogOptions;
  readonly #found: FoundFiles;
  readonly #snapshots: SnapshotFiles;
  readonly #epochs: LeaderEpochs;
  /** Everything below was flushed or committed. */
  readonly #knownOffset: number;
  readonly #isCompacted: boolean;
  readonly #recovered = new Map<Segment, RecoveredSegment>();
  #undecided: SideFiles["state"]["undecided"];

  constructor(context: LogContext, options: OpenLogOptions, found: FoundFiles) {
    const offsetsOf = (kind: SegmentFileKind): number[] =>
      found.files.filter((file) => file.kind === kind).map(({ offset }) => offset);
    this.#context = context;
    this.#options = options;
    this.#found = found;
    this.#snapshots = new SnapshotFiles(context.disk, found.directory, offsetsOf("snapshot"));
    this.#epochs = LeaderEpochs.of(found.history?.entries ?? []);
    this.#knownOffset = Math.max(options.recoveryPoint, options.highWatermark);
    this.#isCompacted = options.cleanerOffset !== undefined || options.config.cleanupPolicy.includes("compact");
    this.#undecided = found.sideFiles.state.undecided;
    this.segments = new SegmentList(
      offsetsOf("log").map((base) => {
        const sizeBytes = context.disk.statSync(this.#path(base, "log"))?.size ?? 0;
        return new Segment(segmentOptions(context, found.directory, options.config, base, sizeBytes));
      }),
    );
  }

  async open(): Promise<PartitionLog> {
    const { config, clean, repair } = this.#options;
    const { directory, files, sideFiles, history } = this.#found;
    const { disk } = this.#context;
    const [segments, epochs] = [this.segments, this.#epochs];
    const orphans = await this.#loadTxnsAndFindOrphans();
    const judgement = judgeFiles({
      files,
      segments: segments.all.map((one) => [one.baseOffset, one.sizeBytes, one.txns.table.sizeBytes]),
      manifest: repair === undefined ? { ...sideFiles.manifest, isFinal: this.#isManifestFinal } : NO_MANIFEST,
      startOffset: this.#options.startOffset,
      historyStart: history && (history.entries[0]?.startOffset ?? Infinity),
      isCompacted: this.#isCompacted,
    });
    await this.#recover(await this.#unindexed(judgement));
    const unflushed = clean ? [] : await this.#unflushedGaps(judgement);
    const endOffset = await this.#resume();
    const startOffset = Math.max(this.#options.startOffset, segments.first.baseOffset);
    await this.#recordDamage(judgement, unflushed, endOffset);
    await this.#recordSuspects(judgement, unflushed);
    for (const { offset, kind } of orphans)
      if (offset !== segments.active.baseOffset) await disk.remove(this.#path(offset, kind));
    await this.#saveEpochs(startOffset, endOffset);
    const producers = await this.#finalProducers(startOffset, endOffset);
    // The recovery point now covers these files, but the previous process may have died before syncing the directory.
    if (this.#recovered.size > 0 && endOffset > 0) await disk.syncDirectory(directory.path);
    await this.#recordOutcome(startOffset);
    return new PartitionLog(this.#context, {
      ...this.#options,
      directory,
      segments,
      epochs,
      sideFiles,
      producers,
      snapshots: this.#snapshots,
      startOffset,
      endOffset,
      recoveryPoint: endOffset,
      skipFlushIfEmpty: clean && !config.preallocate,
    });
  }

  /** Loads the segments' transaction indexes. Returns the index files that have no segment. */
  async #loadTxnsAndFindOrphans(): Promise<SegmentFile[]> {
    const orphans: SegmentFile[] = [];
    for (const file of this.#found.files.filter(({ kind }) => kind !== "snapshot")) {
      const segment = this.segments.floor(file.offset);
      if (segment?.baseOffset !== file.offset) orphans.push(file);
      else if (file.kind === "txnindex") await segment.loadTxns();
    }
    return orphans;
  }

  get #lacksHistory(): boolean {
    return this.#found.history === undefined && this.segments.sizeBytes > 0;
  }

  async #saveEpochs(startOffset: number, endOffset: number): Promise<void> {
    const epochs = this.#epochs;
    const { path } = this.#found.directory;
    epochs.truncateFromEnd(endOffset);
    epochs.truncateFromStart(startOffset);
    // The file is written even if the batches have no epochs, so that the next load need not read them.
    if (epochs.changed || this.#lacksHistory)
      await replaceTextFile(this.#context.disk, path, LEADER_EPOCH_FILE, formatLeaderEpochs(epochs.entries));
    epochs.changed = false;
  }

  /** Clears the damage if a repair has succeeded, and forgets the undecided gaps that the log no longer has. */
  async #recordOutcome(startOffset: number): Promise<void> {
    const { sideFiles } = this.#found;
    const isInLog = ({ to }: OffsetRange): boolean => to > startOffset && this.segments.floor(to)?.baseOffset === to;
    const undecided = this.#undecided?.filter(isInLog);
    const isRepaired = this.#options.repair === "ends" && this.#corrupt.length === 0;
    if (isRepaired) return sideFiles.update({ damage: undefined, undecided });
    const hasFewerGaps = undecided?.length !== sideFiles.state.undecided?.length;
    if (hasFewerGaps && sideFiles.state.damage === undefined) await sideFiles.update({ undecided });
  }

  #path(offset: number, kind: SegmentFileKind): string {
    return `${this.#found.directory.path}/${segmentFileName(offset, kind)}`;
  }

  #inspectEnd(segment: Segment): ReturnType<typeof inspectEnd> {
    return inspectEnd(segment, this.#options.config.indexIntervalBytes);
  }

  /** Apache Kafka resizes the last index whenever it loads a log. */
  get #isManifestFinal(): boolean {
    const { directory, sideFiles } = this.#found;
    const timeOf = (path: string): number => this.#context.disk.statSync(path)?.modifiedMs ?? 0;
    const index = this.#path(this.segments.all.at(-1)?.baseOffset ?? 0, "index");
    return sideFiles.manifest.isFinal && timeOf(index) <= timeOf(`${directory.path}/${MANIFEST_FILE}`);
  }

  get #corrupt(): Segment[] {
    return this.segments.all.filter((segment) => this.#recovered.get(segment)?.kind === "corrupt");
  }

  /** The segments whose indexes must be rebuilt. */
  async #unindexed({ lackingAborts, doubtful }: Judgement): Promise<Set<Segment>> {
    const { directory, files } = this.#found;
    const names = new Set(files.map(({ offset, kind }) => `${offset}.${kind}`));
    const unindexed = new Set<Segment>();
    for (const segment of this.segments.all) {
      const { baseOffset } = segment;
      let problem = segment.txns.problem(baseOffset);
      if (!names.has(`${baseOffset}.index`)) problem = "the offset index is missing";
      else if (!names.has(`${baseOffset}.timeindex`)) problem = "the time index is missing";
      else if (lackingAborts.has(baseOffset)) problem = "the transaction index is missing or has shrunk";
      else if (doubtful.has(baseOffset) && (await this.#inspectEnd(segment)) === undefined)
        problem = "the segment ends early";
      if (problem === undefined) continue;
      unindexed.add(segment);
      if (this.#options.repair === undefined)
        this.#context.log.warn("Rebuilding segment indexes", { log: directory.path, baseOffset, problem });
    }
    return unindexed;
  }

  /** The first segment whose batches must be read again, with all after it. */
  async #firstToRecover(unindexed: ReadonlySet<Segment>): Promise<Segment | undefined> {
    const { clean, recoveryPoint, repair } = this.#options;
    const { sideFiles } = this.#found;
    // Only the batches can restore a lost epoch history.
    if (this.#lacksHistory) return this.segments.first;
    if (repair === "ends") return this.segments.from(sideFiles.state.damage?.from ?? 0)[0];
    const [first] = clean ? [] : this.segments.from(recoveryPoint);
    const previous = first && this.segments.floor(first.baseOffset - 1);
    if (previous === undefined || unindexed.has(previous)) return first;
    return (await this.#inspectEnd(previous))?.isIndexed === true ? first : previous;
  }

  async #recover(unindexed: ReadonlySet<Segment>): Promise<void> {
    const first = await this.#firstToRecover(unindexed);
    for (const segment of unindexed) {
      if (segment.baseOffset >= (first?.baseOffset ?? Infinity)) break;
      const producers = await this.#producersAt(segment.baseOffset);
      // Lets the next rebuild replay from here instead of from the log start.
      this.#snapshots.take(producers);
      await this.#rebuild(segment, producers, undefined);
      this.#snapshots.take(producers);
    }
    if (first !== undefined) await this.#recoverFrom(first.baseOffset);
  }

  async #recoverFrom(from: number): Promise<void> {
    const isRepaired = this.#options.repair === "ends";
    if (isRepaired) this.#epochs.truncateFromEnd(from);
    await this.#snapshots.prune((offset) => offset > from);
    const producers = await this.#producersAt(from);
    for (const segment of this.segments.from(from)) {
      producers.endOffset = Math.max(producers.endOffset, segment.baseOffset);
      this.#snapshots.take(producers);
      await this.#rebuild(segment, producers, this.#epochs);
      if (isRepaired) this.#findUndecided(this.segments.after(segment)?.baseOffset ?? OPEN_END, producers);
    }
    this.#snapshots.take(producers);
  }

  async #producersAt(offset: number, startOffset = this.#options.startOffset): Promise<ProducerState> {
    const state = this.#context.producers.newState(this.#snapshots);
    const replay = { state, snapshots: this.#snapshots, segments: this.segments, pace: this.#options.pace };
    await replayProducers({ ...replay, startOffset, upTo: Math.max(offset, startOffset) });
    state.endOffset = offset;
    return state;
  }

  async #rebuild(segment: Segment, producers: ProducerState, epochs: LeaderEpochs | undefined): Promise<void> {
    const { recoveries, recoveryPoint, clean, repair, pace } = this.#options;
    const { directory, sideFiles } = this.#found;
    const nextBase = this.segments.after(segment)?.baseOffset;
    const mayHaveUnflushedWrites = !clean || nextBase === undefined;
    // In a log that is known to be corrupt, only the repair may cut bytes.
    const mayBeTorn = mayHaveUnflushedWrites && sideFiles.state.damage?.isCorrupt !== true;
    const recover = (): Promise<RecoveredSegment> =>
      recoverSegment(this.#context, segment, {
        directory: directory.path,
        producers,
        epochs,
        nextBase,
        flushedOffset: mayBeTorn ? recoveryPoint : Infinity,
        knownOffset: this.#knownOffset,
        checksHeaders: repair === undefined,
        isRepeatedAfterCrash: !clean && nextBase === undefined,
        pace,
      });
    this.#recovered.set(
      segment,
      await (segment.sizeBytes <= SMALL_SEGMENT_BYTES ? recover() : recoveries.run(recover)),
    );
  }

  /** If a repair has left a gap that ends at `to`, finds the transactions that may have ended in it. */
  #findUndecided(to: number, { producers, endOffset: from }: ProducerState): void {
    this.#undecided = this.#undecided?.flatMap((gap) => {
      if (gap.to !== to) return [gap];
      const transactions = [...producers.values()]
        .filter((one) => one.currentTxnFirstOffset >= 0 && !gap.continued.includes(one.producerId))
        .map(({ producerId, epoch, coordinatorEpoch, currentTxnFirstOffset }) => ({
          producerId,
          producerEpoch: epoch,
          coordinatorEpoch,
          firstOffset: currentTxnFirstOffset,
        }))
        .toSorted((a, b) => a.firstOffset - b.firstOffset);
      if (from >= to || transactions.length === 0) return [];
      // At the end of the log, each of them keeps an offset for its marker.
      if (to === OPEN_END) this.#addSegment(from + transactions.length);
      return [{ ...gap, from, to: Math.min(to, this.segments.active.baseOffset), transactions }];
    });
  }

  /**
   * Without an fsync, a power cut can lose the end of one segment and keep the next. Removes the empty segments after
   * such a gap, and returns the gaps that have records after them.
   */
  async #unflushedGaps({ unchanged }: Judgement): Promise<Hole[]> {
    const { recoveryPoint, cleanerOffset = 0, startOffset } = this.#options;
    const hasRecords = (one: Segment): boolean => one.sizeBytes > 0 || this.#recovered.get(one)?.kind === "corrupt";
    const lastBase = this.segments.all.findLast(hasRecords)?.baseOffset ?? -1;
    const gaps: Hole[] = [];
    for (const [segment, { kind, endOffset: from }] of this.#recovered) {
      const to = this.segments.after(segment)?.baseOffset ?? from;
      const isUnflushedGap = to > Math.max(from, recoveryPoint, startOffset);
      if (kind === "corrupt" || !isUnflushedGap) continue;
      // Without checkpoints, nothing shows how far the cleaner has come.
      const isInCleanersReach = to <= cleanerOffset || this.#knownOffset === 0;
      const mayBeCompacted = this.#isCompacted && isInCleanersReach;
      const isExplained = mayBeCompacted || unchanged.has(segment.baseOffset);
      if (kind === "intact" && isExplained) continue;
      if (to <= lastBase) {
        gaps.push({ from, to, lost: kind === "torn" ? "anything" : "unproven" });
        continue;
      }
      const rest = this.segments.from(to);
      assert(!rest.some(hasRecords), "loading may remove only empty segments after a gap");
      await this.#remove(rest);
    }
    return gaps;
  }

  /** Gives the log an active segment, and returns the log end offset. */
  async #resume(): Promise<number> {
    const { startOffset } = this.#options;
    const active = this.segments.all.at(-1);
    if (active !== undefined) {
      const endOffset = await active.resume();
      if (!this.#recovered.has(active) && this.#isUnexpectedEnd(endOffset)) {
        active.deactivate();
        await this.#recoverFrom(active.baseOffset);
        return this.#resume();
      }
      if (endOffset >= startOffset) return endOffset;
      // Valid batches may follow the corrupt bytes.
      if (this.#corrupt.includes(active)) return startOffset;
      this.#context.log.warn("Emptying log that ends below its start offset; segments are missing", {
        log: this.#found.directory.path,
        startOffset,
      });
      await this.#remove(this.segments.all);
    }
    this.#addSegment(startOffset);
    return startOffset;
  }

  /** After a clean shutdown the log ends exactly at its recovery point, if it has one. */
  #isUnexpectedEnd(endOffset: number): boolean {
    const { recoveryPoint, repair } = this.#options;
    if (repair !== undefined) return false;
    // 0 usually means that the checkpoint has no entry, but a damaged log may really have ended there.
    const hasRecoveryPoint = recoveryPoint > 0 || this.#found.sideFiles.state.damage !== undefined;
    return hasRecoveryPoint && endOffset !== recoveryPoint;
  }

  #addSegment(baseOffset: number): void {
    const options = segmentOptions(this.#context, this.#found.directory, this.#options.config, baseOffset);
    this.segments.add(Segment.create(options));
  }

  async #remove(gone: readonly Segment[]): Promise<void> {
    await closeAll(gone);
    this.segments.remove(gone);
    for (const { baseOffset } of gone.toReversed())
      for (const kind of [...INDEXES, "log"] as const) await this.#context.disk.remove(this.#path(baseOffset, kind));
  }

  async #recordDamage({ lacksEnd }: Judgement, unflushed: readonly Hole[], endOffset: number): Promise<void> {
    const { recoveryPoint, clean, repair } = this.#options;
    const { sideFiles, history, isEmptied } = this.#found;
    const damage = judgeDamage({
      stored: sideFiles.state.damage,
      clean,
      isRepairing: repair !== undefined,
      isCompacted: this.#isCompacted,
      endOffset,
      recoveryPoint,
      knownOffset: this.#knownOffset,
      corrupt: this.#corrupt.map((segment) => ({
        baseOffset: segment.baseOffset,
        isActive: segment === this.segments.active,
        isUnwritten: this.#recovered.get(segment)?.isUnwritten === true,
      })),
      unflushedGaps: unflushed,
      lacksLastSegment: lacksEnd || isEmptied,
      epochs: history?.entries ?? [],
    });
    if (damage !== undefined) await sideFiles.update({ damage });
  }

  async #recordSuspects({ doubtful, removedStart }: Judgement, unflushed: readonly Hole[]): Promise<void> {
    const { repair } = this.#options;
    const { directory, sideFiles } = this.#found;
    /** By their ends. */
    const suspects = new Map<number, Suspect>();
    for (const { from, to } of unflushed) suspects.set(to, { from, to, mayBeCompacted: true });
    for (const [base, mayBeCompacted] of doubtful) {
      const segment = this.segments.floor(base) ?? this.segments.active;
      const to = this.segments.after(segment)?.baseOffset ?? 0;
      const from = (await this.#inspectEnd(segment))?.endOffset ?? to;
      if (from < to) suspects.set(to, { from, to, mayBeCompacted });
    }
    if (removedStart !== undefined) {
      this.#context.log.warn("The oldest segments of a log were removed; the other replicas keep theirs", {
        log: directory.path,
        offsets: formatRanges([removedStart]),
      });
      const { absentStart } = sideFiles;
      const from = absentStart?.to === removedStart.from ? absentStart.from : removedStart.from;
      sideFiles.absentStart = { from, to: removedStart.to };
      if (await this.#wantsStartBack())
        suspects.set(removedStart.to, { ...sideFiles.absentStart, mayBeCompacted: false });
    }
    for (const earlier of sideFiles.suspects) suspects.set(earlier.to, earlier);
    const holes = repair === undefined ? (sideFiles.state.damage?.holes ?? []) : [];
    const overlapsHole = ({ from, to }: Suspect): boolean => holes.some((hole) => hole.from < to && from < hole.to);
    const left = [...suspects.values()].filter((suspect) => !overlapsHole(suspect));
    if (suspects.size > 0 || removedStart)
      await sideFiles.update({ suspects: left, absentStart: sideFiles.absentStart });
    if (doubtful.size > 0 || repair !== undefined) sideFiles.saveManifest(this.segments.all);
  }

  /** A compacted topic's oldest records are as current as its newest, so they come back if there is ample room. */
  async #wantsStartBack(): Promise<boolean> {
    const { directory, sideFiles } = this.#found;
    if (this.#options.config.cleanupPolicy.includes("delete")) return false;
    const listedBytes = sideFiles.manifest.segments.reduce((sum, [, sizeBytes]) => sum + sizeBytes, 0);
    return hasRoom(this.#context.disk, directory.path, 2 * Math.max(listedBytes, this.segments.sizeBytes));
  }

  async #finalProducers(startOffset: number, endOffset: number): Promise<ProducerState> {
    const snapshots = this.#snapshots;
    const predatesProducerState = snapshots.offsets.length === 0 && this.#epochs.entries.length === 0;
    if (this.#options.clean && predatesProducerState) {
      // There is nothing to replay. Empty snapshots avoid a scan next time.
      const state = this.#context.producers.newState(snapshots);
      for (const offset of [...this.segments.all.slice(-2).map((segment) => segment.baseOffset), endOffset]) {
        state.reset(offset);
        snapshots.take(state);
      }
      return state;
    }
    await snapshots.prune((offset) => offset > endOffset || offset <= startOffset);
    const state = await this.#producersAt(endOffset, startOffset);
    snapshots.take(state);
    return state;
  }
}
