import type { Disk, File, OpenMode } from "../../../host/disk.ts";
import { AssertionFailure } from "../../../lib/assert.ts";
import { errorCode } from "../../../lib/error.ts";
import { batchBaseOffset, batchLastOffset, batchLeaderEpoch, batchMaxTimestamp } from "../../records/batch.ts";
import type { SegmentFileKind } from "../files/names.ts";
import { PAGE_BYTES } from "../indexes/entry-table.ts";
import { IndexFile } from "../indexes/index-file.ts";
import { OffsetIndex } from "../indexes/offset-index.ts";
import { TimeIndex, type TimeEntry } from "../indexes/time-index.ts";
import type { LogConfig } from "../log-config.ts";
import { FIRST_HEADER_SCAN, HEADER_SCAN, scanBatches } from "./scan.ts";
import type { SegmentCache } from "./segment-cache.ts";

/**
 * Entries are buffered up to this many bytes, since recovery rebuilds them after a crash anyway. The first entry is
 * written immediately, for tools that inspect a live index.
 */
const BUFFERED_BYTES_MAX = 512;
const ZEROS = Buffer.alloc(PAGE_BYTES);

interface Options {
  readonly disk: Disk;
  readonly cache: SegmentCache;
  readonly baseOffset: number;
  readonly config: LogConfig;
}

/** The batches that the indexes point to. */
interface IndexedSegment {
  readonly sizeBytes: number;
  readonly writtenBytes: number;
  use<T>(task: (file: File) => Promise<T>): Promise<T>;
}

export interface BatchLocation {
  readonly position: number;
  readonly sizeBytes: number;
  /** For a v0/v1 wrapper this is its last offset, because the format does not store the first. */
  readonly baseOffset: number;
  readonly leaderEpoch: number;
}

export type IndexSearches = Pick<
  SegmentIndexes,
  "positionBefore" | "checkedPositionFor" | "checkedPositionBefore" | "isMisindexed" | "locate" | "locateChecked"
>;

interface Pair<Offsets, Times = Offsets> {
  readonly offsets: Offsets;
  readonly times: Times;
}

/** A segment's offset and time index, which are loaded, searched, written and released together. */
export class SegmentIndexes {
  /** One of the files was missing when it was opened, or the time index has lost its end. */
  isIncomplete = false;

  readonly #options: Options;
  readonly #segment: IndexedSegment;
  readonly #pathOf: (kind: SegmentFileKind) => string;
  #loaded: Pair<OffsetIndex, TimeIndex> | undefined;
  /** Open only while they are written. */
  #files: Pair<File> | undefined;
  /** Whether the files have changed since the last sync. */
  #hasChanged = false;
  /** Whether the open files will be trimmed, and have nothing of value after their entries. */
  #writesWholePages = false;

  constructor(options: Options, segment: IndexedSegment, pathOf: (kind: SegmentFileKind) => string) {
    this.#options = options;
    this.#segment = segment;
    this.#pathOf = pathOf;
  }

  get isLoaded(): boolean {
    return this.#loaded !== undefined;
  }

  get isOpen(): boolean {
    return this.#files !== undefined;
  }

  get memoryBytes(): number {
    return (this.#loaded?.offsets.memoryBytes ?? 0) + (this.#loaded?.times.table.tail.length ?? 0);
  }

  get offsets(): OffsetIndex {
    return (this.#loaded ?? this.#lacks("indexes")).offsets;
  }

  get times(): TimeIndex {
    return (this.#loaded ?? this.#lacks("indexes")).times;
  }

  #lacks(what: string): never {
    throw new AssertionFailure(`missing the ${what} of segment ${this.#options.baseOffset}`);
  }

  /** For reading any of the segment's three indexes. */
  file(kind: SegmentFileKind): IndexFile {
    return new IndexFile(this.#options.disk, this.#options.cache.blocks, () => this.#pathOf(kind));
  }

  /** Reads the last block of each file. */
  async load(): Promise<void> {
    const { baseOffset, config } = this.#options;
    const [offsets, times] = await Promise.all([
      OffsetIndex.open(baseOffset, config.segmentIndexBytes, this.file("index")).catch(
        async (thrown: unknown) => (await this.#emptyAfter(thrown)).offsets,
      ),
      this.readTimes(),
    ]);
    this.#loaded ??= { offsets, times };
  }

  /** Returns false, and loads nothing, unless both files are small. */
  loadIfSmall(): boolean {
    const { disk } = this.#options;
    const offsets = disk.readSmallFileSync(this.#pathOf("index"));
    const times = offsets && disk.readSmallFileSync(this.#pathOf("timeindex"));
    if (offsets !== undefined && times !== undefined) this.#loaded = this.#parse(offsets, times);
    return this.isLoaded;
  }

  /** Reads the last block of the time index, without keeping it. */
  readTimes(): Promise<TimeIndex> {
    const { baseOffset, config } = this.#options;
    return TimeIndex.open(baseOffset, config.segmentIndexBytes, this.file("timeindex")).catch(
      async (thrown: unknown) => (await this.#emptyAfter(thrown)).times,
    );
  }

  /** Rethrows unless only an index file is missing. Searches then start at the segment's beginning. */
  async #emptyAfter(thrown: unknown): Promise<Pair<OffsetIndex, TimeIndex>> {
    if (errorCode(thrown) !== "ENOENT" || (await this.#options.disk.stat(this.#pathOf("log"))) === undefined)
      throw thrown;
    this.isIncomplete = true;
    return this.#parse(Buffer.alloc(0), Buffer.alloc(0));
  }

  /** The arguments are the whole files. */
  #parse(offsets: Buffer, times: Buffer): Pair<OffsetIndex, TimeIndex> {
    const { baseOffset, config } = this.#options;
    return {
      offsets: new OffsetIndex(baseOffset, config.segmentIndexBytes, offsets, { file: this.file("index") }),
      times: new TimeIndex(baseOffset, config.segmentIndexBytes, times, { file: this.file("timeindex") }),
    };
  }

  /** A position at or before the batch with this offset. It is 0 if the index entry is not in memory. */
  positionBefore(offset: number): number {
    return this.isLoaded ? this.offsets.positionInTail(offset) : 0;
  }

  /** Like `OffsetIndex.positionFor`, but goes back to an entry whose batch agrees, because no checksum covers the index. */
  checkedPositionFor(offset: number): Promise<number> {
    return this.#segment.use(async (file) => {
      for (let back = 0; ; back = 2 * back + 1) {
        const start = await this.offsets.positionFor(offset - back);
        const isBeingWritten = start >= this.#segment.writtenBytes && start < this.#segment.sizeBytes;
        if (start === 0 || isBeingWritten) return start;
        let first = -1;
        await scanBatches(file, start, this.#segment.writtenBytes, FIRST_HEADER_SCAN, (buffer, at) => {
          first = batchBaseOffset(buffer, at);
          return true;
        });
        if (first > this.#options.baseOffset && first <= offset - back) return start;
      }
    });
  }

  /** A position before the entry's batch. Undefined unless that batch is the first from there to reach the timestamp. */
  checkedPositionBefore({ offset, timestamp }: TimeEntry): Promise<number | undefined> {
    return this.#segment.use(async (file) => {
      const position = await this.checkedPositionFor(offset - 1);
      let agrees = false;
      await scanBatches(file, position, this.#segment.writtenBytes, HEADER_SCAN, (buffer, at) => {
        const hasOffset = batchLastOffset(buffer, at) >= offset;
        agrees = hasOffset && batchMaxTimestamp(buffer, at) === timestamp;
        return hasOffset || batchMaxTimestamp(buffer, at) >= timestamp;
      });
      return agrees ? position : undefined;
    });
  }

  /** Whether the offset index leads to a position at which no batch for `offset` starts. */
  isMisindexed(offset: number): Promise<boolean> {
    return this.#segment.use(
      async () => (await this.offsets.positionFor(offset)) !== (await this.checkedPositionFor(offset)),
    );
  }

  /** Finds the first written batch that ends at or above `offset`, if any. By default, the index says where to start. */
  locate(offset: number, fromPosition?: number): Promise<BatchLocation | undefined> {
    return this.#segment.use(async (file) => {
      let found: BatchLocation | undefined;
      const start = fromPosition ?? (await this.offsets.positionFor(offset));
      await scanBatches(file, start, this.#segment.writtenBytes, HEADER_SCAN, (buffer, at, sizeBytes, position) => {
        if (batchLastOffset(buffer, at) < offset) return false;
        found = {
          position,
          sizeBytes,
          baseOffset: batchBaseOffset(buffer, at),
          leaderEpoch: batchLeaderEpoch(buffer, at),
        };
        return true;
      });
      return found;
    });
  }

  /** Like `locate`, for a caller that would not notice a wrong index entry. */
  async locateChecked(offset: number): Promise<BatchLocation | undefined> {
    return this.locate(offset, await this.checkedPositionFor(offset));
  }

  /** Takes the contents with which the files have been replaced. */
  replaceWith(offsets: Buffer, times: Buffer): void {
    this.isIncomplete = false;
    this.#loaded = this.#parse(offsets, times);
  }

  /** Starts with no entries, and opens the files. */
  clear(mode: OpenMode): void {
    this.replaceWith(Buffer.alloc(0), Buffer.alloc(0));
    this.#writesWholePages = mode === "write";
    this.open(mode);
  }

  open(mode: OpenMode = "write"): void {
    if (this.#files !== undefined) return;
    const { disk } = this.#options;
    const offsets = disk.openSync(this.#pathOf("index"), mode);
    try {
      this.#files = { offsets, times: disk.openSync(this.#pathOf("timeindex"), mode) };
    } catch (error) {
      offsets.closeSync();
      throw error;
    }
  }

  get #written(): readonly (readonly [File, OffsetIndex | TimeIndex])[] {
    const files = this.#files ?? this.#lacks("index files");
    return [
      [files.offsets, this.offsets],
      [files.times, this.times],
    ];
  }

  writeIfDue(): void {
    const { count, unpersistedBytes } = this.offsets.table;
    if (count === 1 || unpersistedBytes >= BUFFERED_BYTES_MAX) this.write();
  }

  /**
   * Writes the new entries. An active or overwritten index is written in whole pages: to change part of a page that has left the cache,
   * the kernel would first read it, and the event loop would wait behind all other reads of that disk.
   */
  write(): void {
    for (const [file, { table, maxBytes }] of this.#written) {
      if (table.unpersistedBytes === 0) continue;
      if (this.#writesWholePages) {
        const { bytes, position } = table.unpersistedFromPageStart();
        const end = Math.min(Math.ceil(table.sizeBytes / PAGE_BYTES) * PAGE_BYTES, maxBytes);
        file.writeSync([bytes, ZEROS.subarray(0, Math.max(0, end - table.sizeBytes))], position);
      } else file.writeSync([table.unpersisted()], table.persistedBytes);
      table.markPersisted();
      this.#hasChanged = true;
    }
  }

  /** Cuts the files after their entries, which must be written. */
  trim(): void {
    this.#writesWholePages = false;
    this.#hasChanged = true;
    for (const [file, { table }] of this.#written) file.truncateSync(table.sizeBytes);
  }

  /** Shrinks the files and then grows them, so that everything after the entries is zeros. */
  preallocate(): void {
    for (const [file, { table, maxBytes }] of this.#written) {
      if (file.sizeSync() !== table.sizeBytes) file.truncateSync(table.sizeBytes);
      // The size limit may have been lowered since the entries were written.
      file.truncateSync(Math.max(maxBytes, table.sizeBytes));
    }
    this.#hasChanged = true;
    this.#writesWholePages = true;
  }

  /** Covers what has been written. */
  async sync(): Promise<void> {
    if (!this.#hasChanged) return;
    this.#hasChanged = false;
    await Promise.all([this.#files?.offsets.dataSync(), this.#files?.times.dataSync()]);
  }

  /** The caller closes them. */
  takeFiles(): (File | undefined)[] {
    const open = [this.#files?.offsets, this.#files?.times];
    this.#files = undefined;
    this.#writesWholePages = false;
    return open;
  }

  unload(): void {
    this.#loaded = undefined;
  }
}
