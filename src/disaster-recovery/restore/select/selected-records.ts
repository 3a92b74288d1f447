import type { Long } from "../../../lib/bytes/long.ts";
import {
  batchBaseOffset,
  batchIsTransactional,
  batchLastOffset,
  batchMaxTimestamp,
  batchRecordCount,
} from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import type { GroupOffset, PartitionCopy } from "../../backup/format/manifest.ts";
import { DECOMPRESSED_BYTES_MAX, requireReadable } from "../../backup/format/record-files.ts";

export interface GroupPosition extends GroupOffset {
  readonly inZooKeeper?: true;
}

interface PartitionStart extends Pick<PartitionCopy, "prunedRecords" | "sourceStart" | "compactedEnd"> {
  readonly skipDeleted?: boolean | undefined;
  /** What the backup had copied by the time to restore. Records without timestamps end at this offset. Default: nothing. */
  readonly copiedEnd?: number | undefined;
  /** All records end at `copiedEnd`, whatever their timestamps. */
  readonly endsWithRun?: boolean | undefined;
  /** The user has chosen this offset as the end, so no time counts. */
  readonly chosenEnd?: number | undefined;
}

/**
 * Works out from a partition's batches what a restore writes: the records at the positions from `first` to `end`.
 * Positions count pruned records too. Only a batch that holds a group's offset or an end of that range is decoded.
 */
export class SelectedRecords {
  readonly prunedRecords: number;
  /** The records before this position are a snapshot's, and had other positions before it. */
  readonly compactedEnd: number;
  readonly skipsDeleted: boolean;
  /** The source had deleted the records before this offset. */
  readonly sourceStart: number;
  /** False if no run has noted the source's log start. */
  readonly knowsSourceStart: boolean;
  /** The position behind the last record to restore. */
  end: number;
  /** How many of the stored records before `end` the source had deleted. They come first. */
  deletedRecords = 0;
  /** The records on either side of the cut. Of a batch that is kept whole, the newest timestamp counts. */
  readonly lastKept = { offset: -1, timestamp: -1 };
  firstLeftOut: { readonly offset: number; readonly timestamp: number } | undefined;
  /** The source's offset behind the last record to restore. */
  recordsEnd = 0;
  bytes = 0;
  largestBatchBytes = 0;
  /** The least of the batches' newest timestamps, by which retention judges. */
  oldestMs = Infinity;
  /** Whether a record from before `untilMs` was seen after the end. */
  hasLateRecords = false;
  /** The offset behind the last transactional record to restore, and that of the first one after the end. */
  transactionsEnd = 0;
  nextTransaction = Infinity;

  readonly #untilMs: number;
  readonly #copiedEnd: number;
  readonly #endsWithRun: boolean;
  readonly #chosenEnd: number | undefined;
  readonly #groups: readonly GroupPosition[];
  /** The groups that have not been reached, the next one last. */
  readonly #pending: GroupPosition[];
  readonly #translated: GroupPosition[] = [];

  /** The range ends before the first record that is newer than `untilMs`. */
  constructor(groups: readonly GroupPosition[], untilMs = Infinity, start: PartitionStart = {}) {
    this.#pending = groups.toSorted((a, b) => b.offset - a.offset);
    this.#groups = groups;
    this.#untilMs = untilMs;
    this.#copiedEnd = untilMs === Infinity ? Infinity : (start.copiedEnd ?? 0);
    this.#endsWithRun = start.endsWithRun ?? false;
    this.#chosenEnd = start.chosenEnd;
    this.compactedEnd = start.compactedEnd?.position ?? 0;
    this.prunedRecords = start.prunedRecords ?? 0;
    this.skipsDeleted = start.skipDeleted ?? false;
    this.sourceStart = start.sourceStart ?? 0;
    this.knowsSourceStart = start.sourceStart !== undefined;
    this.end = this.prunedRecords;
  }

  /** The source's offset from which records are left out. */
  get cutOffset(): number | undefined {
    return this.firstLeftOut?.offset ?? this.#chosenEnd;
  }

  /** False if the user or a run has chosen the end. */
  get isCutByTime(): boolean {
    return this.#chosenEnd === undefined && !this.#endsWithRun;
  }

  /** Whether the time cuts before a record without a timestamp. */
  get isCutUndated(): boolean {
    return this.isCutByTime && (this.firstLeftOut?.timestamp ?? 0) < 0;
  }

  /** The position of the first record to restore. */
  get first(): number {
    return this.prunedRecords + (this.skipsDeleted ? this.deletedRecords : 0);
  }

  /** Records below this offset of the source are left out. */
  get startOffset(): number {
    return this.skipsDeleted ? this.sourceStart : 0;
  }

  get records(): number {
    return this.end - this.first;
  }

  /** Each group's offset is the position of the first record that it has not read. That may lie before `first`. */
  get groups(): GroupPosition[] {
    return [...this.#translated, ...this.#pending.map((group) => ({ ...group, offset: this.end }))];
  }

  /** For other files of the partition, which it has yet to visit. */
  sameSelectionOf(start: PartitionStart): SelectedRecords {
    return new SelectedRecords(this.#groups, this.#untilMs, {
      ...start,
      skipDeleted: this.skipsDeleted,
      copiedEnd: this.#copiedEnd,
      endsWithRun: this.#endsWithRun,
      chosenEnd: this.#chosenEnd,
    });
  }

  estimateBytes(records: number): number {
    return records === 0 ? 0 : Math.round((this.bytes * records) / this.records);
  }

  get #leftOutOffset(): number | undefined {
    return this.firstLeftOut?.offset;
  }

  get #nextGroupOffset(): number {
    return this.#pending.at(-1)?.offset ?? Infinity;
  }

  readonly visit = (buffer: Buffer, at: number, size: number): void => {
    const newestMs = batchMaxTimestamp(buffer, at);
    const [baseOffset, lastOffset] = [batchBaseOffset(buffer, at), batchLastOffset(buffer, at)];
    const isTransactional = batchIsTransactional(buffer, at);
    if (this.firstLeftOut !== undefined) {
      this.hasLateRecords ||= !this.#isLater(lastOffset, newestMs);
      if (isTransactional) this.nextTransaction = Math.min(this.nextTransaction, baseOffset);
      return;
    }
    const before = this.records;
    this.#reach(baseOffset);
    const splitsBatch = (offset: number): boolean => offset > baseOffset && offset <= lastOffset;
    const isSplit = splitsBatch(this.sourceStart) || splitsBatch(this.#nextGroupOffset);
    if (isSplit || this.#isLater(lastOffset, newestMs)) this.#visitRecords(buffer, at, size);
    else this.#keep(baseOffset, lastOffset, batchRecordCount(buffer, at), newestMs);
    if (isTransactional) this.nextTransaction = this.#leftOutOffset ?? Infinity;
    if (this.records === before) return;
    this.recordsEnd = this.#leftOutOffset ?? lastOffset + 1;
    if (isTransactional) this.transactionsEnd = this.recordsEnd;
    this.bytes += size;
    this.largestBatchBytes = Math.max(this.largestBatchBytes, size);
    if (newestMs >= 0) this.oldestMs = Math.min(this.oldestMs, Number(newestMs));
  };

  #isLater(offset: number, timestamp: Long): boolean {
    if (this.#chosenEnd !== undefined) return offset >= this.#chosenEnd;
    return this.#endsWithRun || timestamp < 0 ? offset >= this.#copiedEnd : timestamp > this.#untilMs;
  }

  #visitRecords(buffer: Buffer, at: number, size: number): void {
    const reader = new RecordReader();
    reader.open(buffer, at, size, DECOMPRESSED_BYTES_MAX);
    while (reader.next()) {
      if (this.#isLater(reader.offset, reader.timestamp)) {
        this.firstLeftOut ??= { offset: reader.offset, timestamp: Number(reader.timestamp) };
      } else if (this.firstLeftOut === undefined) {
        this.#reach(reader.offset);
        this.#keep(reader.offset, reader.offset, 1, reader.timestamp);
      } else this.hasLateRecords = true;
    }
    requireReadable(reader, buffer, at);
  }

  #keep(offset: number, lastOffset: number, records: number, timestamp: Long): void {
    this.lastKept.offset = lastOffset;
    this.lastKept.timestamp = Number(timestamp);
    this.end += records;
    if (offset < this.sourceStart) this.deletedRecords += records;
  }

  #reach(offset: number): void {
    for (let next = this.#pending.at(-1); next !== undefined && next.offset <= offset; next = this.#pending.at(-1)) {
      // The target may still have the pruned records. If each of their offsets counts as a record, the group skips none.
      const unreadPruned = this.end === this.prunedRecords ? Math.min(offset - next.offset, this.prunedRecords) : 0;
      this.#translated.push({ ...next, offset: this.end - unreadPruned });
      this.#pending.pop();
    }
  }
}
