import { batchBaseOffset, batchLastOffset, batchMaxTimestamp, batchRecordCount } from "../../kafka/records/batch.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";
import { OperationalError } from "../../lib/error.ts";
import type { GroupOffset } from "../format/manifest.ts";
import { DECOMPRESSED_BYTES_MAX } from "../format/record-files.ts";

/**
 * Works out from a partition's batches what a restore writes. The restored records are a prefix of the stored ones, and
 * the n-th gets offset n. Only a batch that holds a group's offset or the end of the prefix is decoded.
 */
export class PartitionPlan {
  records = 0;
  bytes = 0;
  largestBatchBytes = 0;
  /** The least of the batches' newest timestamps, by which retention judges. */
  oldestMs = Infinity;
  /** Whether a record from before `untilMs` was seen after the end of the prefix. */
  hasLateRecords = false;

  readonly #untilMs: number;
  /** The groups that have not been reached, the next one last. */
  readonly #pending: GroupOffset[];
  readonly #translated: GroupOffset[] = [];
  #ended = false;

  /** The prefix ends before the first record that is newer than `untilMs`. */
  constructor(groups: readonly GroupOffset[], untilMs = Infinity) {
    this.#pending = groups.toSorted((a, b) => b.offset - a.offset);
    this.#untilMs = untilMs;
  }

  /** The groups' offsets in the restored partition: each is that of the first record that the group has not read. */
  get groups(): GroupOffset[] {
    return [...this.#translated, ...this.#pending.map((group) => ({ ...group, offset: this.records }))];
  }

  readonly visit = (buffer: Buffer, at: number, size: number): void => {
    const newestMs = batchMaxTimestamp(buffer, at);
    if (this.#ended) {
      this.hasLateRecords ||= newestMs <= this.#untilMs;
      return;
    }
    const before = this.records;
    this.#reach(batchBaseOffset(buffer, at));
    if (newestMs <= this.#untilMs && (this.#pending.at(-1)?.offset ?? Infinity) > batchLastOffset(buffer, at))
      this.records += batchRecordCount(buffer, at);
    else this.#visitRecords(buffer, at, size);
    if (this.records === before) return;
    this.bytes += size;
    this.largestBatchBytes = Math.max(this.largestBatchBytes, size);
    if (newestMs >= 0) this.oldestMs = Math.min(this.oldestMs, Number(newestMs));
  };

  #visitRecords(buffer: Buffer, at: number, size: number): void {
    const reader = new RecordReader();
    reader.open(buffer, at, size, DECOMPRESSED_BYTES_MAX);
    while (reader.next()) {
      if (reader.timestamp > this.#untilMs) this.#ended = true;
      else if (this.#ended) this.hasLateRecords = true;
      else {
        this.#reach(reader.offset);
        this.records++;
      }
    }
    requireReadable(reader, buffer, at);
  }

  #reach(offset: number): void {
    for (let next = this.#pending.at(-1); next !== undefined && next.offset <= offset; next = this.#pending.at(-1)) {
      this.#translated.push({ ...next, offset: this.records });
      this.#pending.pop();
    }
  }
}

/** A batch with a valid checksum is unreadable only if the source broker accepted it that way. */
export function requireReadable({ problem }: RecordReader, buffer: Buffer, at: number): void {
  if (problem === undefined) return;
  throw new OperationalError(
    "CORRUPT_MESSAGE",
    `the stored batch at offset ${batchBaseOffset(buffer, at)} cannot be decoded: ${problem.message}`,
  );
}
