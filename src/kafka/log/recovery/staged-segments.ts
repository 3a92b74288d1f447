import type { File } from "../../../host/disk.ts";
import { isDiskFull } from "../../../lib/error.ts";
import { batchBaseOffset, batchLastOffset } from "../../records/batch.ts";
import { hasRoom } from "../files/disk-room.ts";
import { fitsSegment } from "../indexes/offset-index.ts";
import { stagedPath, type SegmentFiles } from "./segment-files.ts";

const WRITE_BYTES = 1024 * 1024;

/** Writes copied batches to new segment files beside a log, which does not see them until a repair ends. */
export class StagedSegments {
  /** Ascending. */
  readonly baseOffsets: number[] = [];
  /** Of all batches, whether or not they were written. */
  bytes = 0;
  /** The disk had no room. The files are gone, and further batches are only counted. */
  isOverflowed = false;
  /** What may be written even into the disk's reserve, besides a few batches that must keep no partition offline. */
  allowanceBytes = 0;
  readonly #files: SegmentFiles;
  readonly #segmentBytes: number;
  #file: File | undefined;
  readonly #pending: Buffer[] = [];
  #baseOffset = 0;
  #endOffset = 0;
  #sizeBytes = 0;
  #writtenBytes = 0;

  constructor(files: SegmentFiles, segmentBytes: number) {
    this.#files = files;
    this.#segmentBytes = segmentBytes;
  }

  /** Makes the batches so far durable. The next one starts a segment at `baseOffset`. */
  async roll(baseOffset = this.#endOffset): Promise<void> {
    await this.#write(true);
    await this.#close();
    this.#baseOffset = this.#endOffset = baseOffset;
    this.#sizeBytes = this.#writtenBytes = 0;
  }

  async append(batch: Buffer): Promise<void> {
    const [first, last] = [batchBaseOffset(batch, 0), batchLastOffset(batch, 0)];
    // A log may start inside its first batch.
    if (first < this.#endOffset || !fitsSegment(this.#baseOffset, last)) await this.roll(first);
    else if (this.#sizeBytes + batch.length > this.#segmentBytes) await this.roll();
    this.#pending.push(batch);
    this.#endOffset = last + 1;
    this.#sizeBytes += batch.length;
    this.bytes += batch.length;
    if (this.#sizeBytes - this.#writtenBytes >= WRITE_BYTES) await this.#write(false);
  }

  /** Removes the files that have not joined the log, and starts over. */
  reset(): Promise<void> {
    this.bytes = this.#sizeBytes = this.#writtenBytes = this.#pending.length = 0;
    this.isOverflowed = false;
    return this.#discard();
  }

  async #discard(): Promise<void> {
    await this.#close();
    for (const base of this.baseOffsets.splice(0)) await this.#files.disk.remove(stagedPath(this.#files.empty(base)));
  }

  async #write(syncs: boolean): Promise<void> {
    const { disk, directory } = this.#files;
    const [bytes, position] = [Buffer.concat(this.#pending.splice(0)), this.#writtenBytes];
    this.#writtenBytes = this.#sizeBytes;
    if (this.isOverflowed || this.#sizeBytes === 0) return;
    try {
      const mayUseReserve = this.bytes <= WRITE_BYTES + this.allowanceBytes;
      if (mayUseReserve || (await hasRoom(disk, directory, bytes.length))) {
        if (this.#file === undefined) this.baseOffsets.push(this.#baseOffset);
        this.#file ??= await disk.open(stagedPath(this.#files.empty(this.#baseOffset)), "truncate");
        await this.#file.write([bytes], position);
        if (syncs) await this.#file.sync();
        return;
      }
    } catch (error) {
      if (!isDiskFull(error)) throw error;
    }
    this.isOverflowed = true;
    await this.#discard();
  }

  async #close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }
}
