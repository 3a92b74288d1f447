import type { File } from "../../../host/disk.ts";
import type { FileRange } from "../../../host/file-range.ts";
import {
  BATCH_HEADER_BYTES,
  batchBaseOffset,
  batchLastOffset,
  batchMagic,
  declaredBatchSize,
} from "../../records/batch.ts";
import type { LogAccess } from "../log-access.ts";
import type { LogContext } from "../log-context.ts";
import type { CheckedLog } from "../recovery/batch-checker.ts";
import type { Segment } from "../segments/segment.ts";
import type { ReadLimits } from "./tail-cache.ts";

/** The start of a batch, or the end of a segment. No earlier batch reaches `offset`. */
interface Boundary {
  readonly position: number;
  readonly offset: number;
}

/** Describes verified batches by their place in a segment's file, without reading them (docs/internals/sendfile.md). */
export class RangeReader {
  readonly #log: CheckedLog;
  readonly #access: LogAccess;
  readonly #context: Pick<LogContext, "clock" | "verifiedForMs">;
  #truncations = 0;
  #uses = 0;
  #whenUnused: (() => void) | undefined;

  constructor(log: CheckedLog, access: LogAccess, context: Pick<LogContext, "clock" | "verifiedForMs">) {
    this.#log = log;
    this.#access = access;
    this.#context = context;
  }

  /** Records that the batches in these bytes have just been found intact. */
  verified(segment: Segment, start: number, end: number, atMs = this.#context.clock.wallMs()): void {
    segment.verified.add(start, end, atMs, this.#context.verifiedForMs);
  }

  /** The whole batches from `start` on that fit the limits. Undefined if they must be read instead. */
  async read(
    segment: Segment,
    start: number,
    limits: ReadLimits,
  ): Promise<{ readonly range: FileRange; readonly nextOffset: number } | undefined> {
    const { clock, verifiedForMs } = this.#context;
    const isSendable = (bytes: number): boolean =>
      segment.verified.covers(start, start + bytes, clock.wallMs(), verifiedForMs) &&
      limits.acceptsRange?.(bytes) === true;
    const bytesMax = Math.min(limits.maxBytes, segment.writtenBytes - start);
    if (this.#access.exclusive !== undefined || bytesMax <= 0 || !isSendable(bytesMax)) return undefined;
    const truncations = this.#truncations;
    const end =
      this.#endOfSegment(segment, start, limits) ??
      (await segment.use((file) => this.#indexedEnd(segment, file, start, limits)));
    const isCurrent = (): boolean => truncations === this.#truncations && !segment.verified.isRevoked;
    if (end === undefined || !isCurrent() || segment.stage === "deleted" || !isSendable(end.position - start))
      return undefined;
    return {
      range: {
        isDeferred: true,
        length: end.position - start,
        use: (task) => this.#use(segment, isCurrent, (file) => task(file, start)),
      },
      nextOffset: end.offset,
    };
  }

  /** Voids all ranges. If one is being sent, the file must not change until the returned promise resolves. */
  beginTruncation(): Promise<void> | undefined {
    this.#truncations++;
    return this.#uses === 0 ? undefined : new Promise((resolve) => (this.#whenUnused = resolve));
  }

  /** Undefined unless the rest of the segment fits the limits. */
  #endOfSegment(segment: Segment, start: number, limits: ReadLimits): Boundary | undefined {
    const { writtenBytes, sizeBytes } = segment;
    const endOffset = this.#log.segments.after(segment)?.baseOffset ?? this.#log.endOffset();
    const fits = writtenBytes === sizeBytes && sizeBytes - start <= limits.maxBytes && endOffset <= limits.maxOffset;
    return fits ? { position: sizeBytes, offset: endOffset } : undefined;
  }

  async #indexedEnd(segment: Segment, file: File, start: number, limits: ReadLimits): Promise<Boundary | undefined> {
    const positionMax = Math.min(start + limits.maxBytes, segment.writtenBytes - BATCH_HEADER_BYTES);
    const entry = await segment.offsetIndex.lastEntryWithin(limits.maxOffset, positionMax);
    if (entry === undefined || entry.position <= start) return undefined;
    if (entry.batchBase !== undefined) return { position: entry.position, offset: entry.batchBase };
    // No checksum covers the index file, so the batch that an entry from it points to must agree.
    const header = Buffer.allocUnsafe(BATCH_HEADER_BYTES);
    if ((await file.read(header, entry.position)) < header.length) return undefined;
    if (declaredBatchSize(header, 0, header.length) <= 0 || batchMagic(header, 0) < 2) return undefined;
    const offset = batchBaseOffset(header, 0);
    return offset > limits.offset && batchLastOffset(header, 0) <= entry.offset
      ? { position: entry.position, offset }
      : undefined;
  }

  async #use<T>(segment: Segment, isCurrent: () => boolean, task: (file: File) => Promise<T>): Promise<T | undefined> {
    if (!isCurrent()) return undefined;
    this.#uses++;
    try {
      const result = await this.#access.guarded(() => segment.useFile(task));
      return segment.verified.isRevoked ? undefined : result;
    } finally {
      if (--this.#uses === 0) this.#whenUnused?.();
    }
  }
}
