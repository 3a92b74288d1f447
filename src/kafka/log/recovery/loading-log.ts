import { closeAll } from "../../../lib/async/close-all.ts";
import type { Slots } from "../../../lib/async/slots.ts";
import type { NewLogOptions } from "../create-log.ts";
import type { MissingSegments, UndecidedGap } from "../files/damage.ts";
import type { AbortedTxn } from "../indexes/txn-index.ts";
import { LeaderEpochs } from "../files/leader-epochs.ts";
import { segmentFileName, type SegmentFile, type SegmentFileKind } from "../files/names.ts";
import type { SideFiles } from "../files/side-files.ts";
import { segmentOptions, type LogContext, type LogPath } from "../log-context.ts";
import { SnapshotFiles } from "../producers/snapshot-files.ts";
import type { ScanOptions } from "../segments/scan.ts";
import { SegmentList } from "../segments/segment-list.ts";
import { Segment } from "../segments/segment.ts";
import type { LoadFacts } from "./load-plan.ts";
import { inspectEnd, type RecoveredSegment } from "./recover-segment.ts";

/** The indexes go first: one that a crash left without its `.log` file would look like a lost segment. */
const REMOVAL_ORDER = ["index", "timeindex", "txnindex", "log"] as const;

export interface OpenLogOptions extends NewLogOptions {
  /** The last shutdown was clean, so no recovery is needed. */
  readonly clean: boolean;
  /** The machine has gone down while the log was listed as active. It may have lost anything from this offset on. */
  readonly doubtedFrom?: number | undefined;
  /** Limits how many large segments are recovered concurrently. */
  readonly recoveries: Slots;
  /** The next four come from the checkpoints. The first three are 0 if the log has no entry. */
  readonly recoveryPoint: number;
  readonly startOffset: number;
  readonly highWatermark: number;
  readonly cleanerOffset?: number | undefined;
  /** A repair has just changed the files. If it `ends`, the log is recovered from its damage on. */
  readonly repair?: LoadFacts["repair"];
  readonly within?: LoadFacts["within"];
  /** By base offset, the first abort that each replaced segment had indexed. */
  readonly firstAborts?: ReadonlyMap<number, AbortedTxn | undefined>;
  /** Those that the log knew of before a repair closed it. */
  readonly missingSegments?: readonly MissingSegments[];
  readonly pace?: ScanOptions["pace"];
}

interface FoundFiles {
  readonly directory: LogPath;
  readonly files: readonly SegmentFile[];
  readonly sideFiles: SideFiles;
  /** The leader epoch file as it was read; undefined if there is none. */
  readonly history: LeaderEpochs | undefined;
  /** There was no `.log` file, not even one that was being deleted. */
  readonly isEmptied: boolean;
}

/** The state of a log while it is being loaded, which the steps of open-log.ts share. */
export class LoadingLog {
  readonly context: LogContext;
  readonly options: OpenLogOptions;
  readonly found: FoundFiles;
  readonly segments: SegmentList;
  readonly snapshots: SnapshotFiles;
  /** Starts as `found.history`, and learns from the recovered batches. */
  readonly epochs: LeaderEpochs;
  /** Everything below was flushed or committed. */
  readonly knownOffset: number;
  readonly isCompacted: boolean;
  /** What recovery has found in each segment that it has read. */
  readonly recovered = new Map<Segment, RecoveredSegment>();
  /** A repaired segment has other leader epochs than the history, which was not rebuilt. */
  contradictsHistory = false;
  /** Starts as in the side file, which gets the changes only in the last step. */
  undecided: readonly UndecidedGap[] | undefined;
  /** A segment that overlaps later ones, while nothing shows which are right. Where the log ends is then unknown. */
  overlapping: Segment | undefined;
  readonly #modifiedMs = new Map<number, number>();

  constructor(context: LogContext, options: OpenLogOptions, found: FoundFiles) {
    const offsetsOf = (kind: SegmentFileKind): number[] =>
      found.files.filter((file) => file.kind === kind).map(({ offset }) => offset);
    this.context = context;
    this.options = options;
    this.found = found;
    this.snapshots = new SnapshotFiles(context.disk, found.directory, offsetsOf("snapshot"));
    this.epochs = LeaderEpochs.of(found.history?.entries ?? []);
    this.knownOffset = Math.max(options.recoveryPoint, options.highWatermark);
    this.isCompacted = options.cleanerOffset !== undefined || options.config.cleanupPolicy.includes("compact");
    this.undecided = found.sideFiles.state.undecided;
    this.segments = new SegmentList(
      offsetsOf("log").map((base) => {
        const { size = 0, modifiedMs = 0 } = context.disk.statSync(this.pathOf(base, "log")) ?? {};
        this.#modifiedMs.set(base, modifiedMs);
        return new Segment(segmentOptions(context, found.directory, options.config, base, size));
      }),
    );
  }

  get lacksHistory(): boolean {
    return this.found.history === undefined && this.segments.sizeBytes > 0;
  }

  /** Of its `.log` file, when the load began. */
  modifiedMsOf({ baseOffset }: Segment): number {
    return this.#modifiedMs.get(baseOffset) ?? 0;
  }

  isCorrupt(segment: Segment): boolean {
    return this.recovered.get(segment)?.kind === "corrupt";
  }

  /** The size of a corrupt segment counts only the bytes before the damage. */
  hasRecords(segment: Segment): boolean {
    return segment.sizeBytes > 0 || this.isCorrupt(segment);
  }

  segmentStartingAt(offset: number): Segment | undefined {
    const segment = this.segments.floor(offset);
    return segment?.baseOffset === offset ? segment : undefined;
  }

  pathOf(offset: number, kind: SegmentFileKind): string {
    return `${this.found.directory.path}/${segmentFileName(offset, kind)}`;
  }

  inspectEnd(segment: Segment): ReturnType<typeof inspectEnd> {
    return inspectEnd(segment, this.options.config.indexIntervalBytes);
  }

  createSegment(baseOffset: number): void {
    const options = segmentOptions(this.context, this.found.directory, this.options.config, baseOffset);
    this.segments.add(Segment.create(options));
  }

  /** Removes the newest first, so that a crash leaves no gap. */
  async removeSegments(gone: readonly Segment[]): Promise<void> {
    await closeAll(gone);
    this.segments.remove(gone);
    for (const { baseOffset } of gone.toReversed())
      for (const kind of REMOVAL_ORDER) await this.context.disk.remove(this.pathOf(baseOffset, kind));
  }
}
