import type { Disk } from "../../../host/disk.ts";
import { parseSegmentFile, segmentFileName } from "../files/names.ts";

const COPY_BYTES = 1024 * 1024;

/** A range of a file's bytes. `end` is exclusive. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

export interface StoredSegment {
  readonly baseOffset: number;
  readonly path: string;
  readonly sizeBytes: number;
}

/** Edits the `.log` files of a log that is not open. Each edit is atomic, and leaves the indexes to be rebuilt. */
export class SegmentFiles {
  readonly disk: Disk;
  readonly directory: string;

  constructor(disk: Disk, directory: string) {
    this.disk = disk;
    this.directory = directory;
  }

  /** The segment that contains `offset` and all later ones, or all segments if there is none. */
  async from(offset: number): Promise<StoredSegment[]> {
    const offsets = (await this.disk.readDirectory(this.directory))
      .flatMap(({ name }) => parseSegmentFile(name) ?? [])
      .flatMap((file) => (file.kind === "log" && file.stage === "live" ? [file.offset] : []))
      .toSorted((a, b) => a - b);
    const segments: StoredSegment[] = [];
    for (const [index, baseOffset] of offsets.entries()) {
      if ((offsets[index + 1] ?? Infinity) <= offset) continue;
      const segment = this.empty(baseOffset);
      segments.push({ ...segment, sizeBytes: (await this.disk.stat(segment.path))?.size ?? 0 });
    }
    return segments;
  }

  /** A segment that has no file yet. */
  empty(baseOffset: number): StoredSegment {
    return { baseOffset, path: `${this.directory}/${segmentFileName(baseOffset, "log")}`, sizeBytes: 0 };
  }

  /** Copies the bytes to a `.damaged` file beside the segment, and returns its path. Nothing ever reads that file. */
  async setAside(segment: StoredSegment, span: Span, wallMs: number): Promise<string> {
    const path = `${segment.path}.${Math.floor(wallMs)}-${span.start}.damaged`;
    await this.#write(path, segment, [span]);
    await this.disk.syncDirectory(this.directory);
    return path;
  }

  /** Creates a segment from a span of one in another directory. */
  async copy(source: StoredSegment, span: Span, baseOffset: number): Promise<void> {
    await this.#write(this.empty(baseOffset).path, source, [span]);
    await this.disk.syncDirectory(this.directory);
  }

  /** Replaces the segment's content with `parts`: spans of its current content, and new bytes. */
  async rewrite(segment: StoredSegment, parts: readonly (Span | Buffer)[]): Promise<void> {
    const temporary = `${this.directory}/repair.tmp`;
    await this.#write(temporary, segment, parts);
    await this.disk.remove(`${this.directory}/${segmentFileName(segment.baseOffset, "index")}`);
    await this.disk.syncDirectory(this.directory);
    await this.disk.rename(temporary, segment.path);
    await this.disk.syncDirectory(this.directory);
  }

  async remove(segment: StoredSegment): Promise<void> {
    await this.#removeIndexes(segment);
    await this.disk.remove(segment.path);
    await this.disk.syncDirectory(this.directory);
  }

  /** Renames the segment to an earlier base offset. */
  async rebase(segment: StoredSegment, baseOffset: number): Promise<StoredSegment> {
    const moved = { ...this.empty(baseOffset), sizeBytes: segment.sizeBytes };
    await this.#removeIndexes(segment);
    await this.disk.rename(segment.path, moved.path);
    await this.disk.syncDirectory(this.directory);
    return moved;
  }

  /** Must be durable before the `.log` file goes: an index without one shows that a segment has been lost. */
  async #removeIndexes({ baseOffset }: StoredSegment): Promise<void> {
    for (const kind of ["index", "timeindex", "txnindex"] as const)
      await this.disk.remove(`${this.directory}/${segmentFileName(baseOffset, kind)}`);
    await this.disk.syncDirectory(this.directory);
  }

  async #write(path: string, source: StoredSegment, parts: readonly (Span | Buffer)[]): Promise<void> {
    const file = await this.disk.open(path, "truncate");
    try {
      let position = 0;
      for (const part of parts) {
        for await (const chunk of Buffer.isBuffer(part) ? [part] : this.#read(source, part)) {
          await file.write([chunk], position);
          position += chunk.length;
        }
      }
      await file.sync();
    } finally {
      await file.close();
    }
  }

  async *#read(segment: StoredSegment, { start, end }: Span): AsyncGenerator<Buffer> {
    if (start >= end) return;
    const file = await this.disk.open(segment.path, "read");
    try {
      for (let position = start; position < end; position += COPY_BYTES) {
        const chunk = Buffer.allocUnsafe(Math.min(COPY_BYTES, end - position));
        yield chunk.subarray(0, await file.read(chunk, position));
      }
    } finally {
      await file.close();
    }
  }
}
