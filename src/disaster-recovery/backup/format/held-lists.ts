import type { Disk } from "../../../host/disk.ts";
import { replaceFile } from "../../../host/durable-file.ts";
import { extendCrc32c } from "../../../kafka/records/crc.ts";
import { assert } from "../../../lib/assert.ts";
import { pushVarint, VarintReader } from "../../../lib/bytes/packed-varints.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { OffsetSpan } from "./manifest.ts";

/**
 * The manifest has only the span of a partition's held values. A list beside the records has each of their offsets, so
 * that a release can tell them from values that go missing later. A backup is whole without these lists.
 */

const CRC_BYTES = 4;
const CHUNK_BYTES = 64 * 1024;
/** Less than the longest string, as which a list is read. */
const LIST_BYTES_MAX = 500 * 1024 * 1024;

/** Must be asked about offsets in ascending order. */
export type OffsetFilter = (offset: number) => boolean;

export function heldListName({ first, last, offsets }: OffsetSpan): string {
  return `${first}-${last}-${offsets}.held`;
}

/** Includes what an interrupted write leaves. */
export function isHeldListName(name: string): boolean {
  return /^\d+-\d+-\d+\.held(\.tmp)?$/.test(name);
}

export class HeldListWriter {
  readonly #chunks: Buffer[] = [];
  readonly #pending: number[] = [];
  #last = 0;

  add(offset: number): void {
    assert(offset >= this.#last, "held offsets ascend");
    pushVarint(this.#pending, offset - this.#last);
    this.#last = offset;
    if (this.#pending.length >= CHUNK_BYTES) this.#chunks.push(Buffer.from(this.#pending.splice(0)));
  }

  write(disk: Disk, directory: string, span: OffsetSpan): Promise<void> {
    assert(this.#last === span.last, "a list ends with its span");
    const chunks = [...this.#chunks, Buffer.from(this.#pending)];
    const checksum = Buffer.alloc(CRC_BYTES);
    checksum.writeUInt32BE(chunks.reduce((crc, chunk) => extendCrc32c(crc, chunk), 0));
    return replaceFile(disk, directory, heldListName(span), [checksum, ...chunks], "private");
  }
}

/** Undefined if the list is missing or damaged. */
export async function readHeldList(disk: Disk, directory: string, span: OffsetSpan): Promise<OffsetFilter | undefined> {
  const file = await disk.readFile(`${directory}/${heldListName(span)}`, LIST_BYTES_MAX).catch(ignoreOperational);
  if (file === undefined || file.length <= CRC_BYTES) return undefined;
  if (file.readUInt32BE() !== extendCrc32c(0, file.subarray(CRC_BYTES))) return undefined;
  const gaps = new VarintReader(file.toString("latin1", CRC_BYTES));
  let listed = gaps.read();
  return (offset) => {
    while (listed < offset && gaps.hasMore) listed += gaps.read();
    return listed === offset;
  };
}
