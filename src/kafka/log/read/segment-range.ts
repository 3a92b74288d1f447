import type { FileRange, LentRange } from "../../../host/file-range.ts";
import type { Loan } from "../../../host/loan.ts";
import type { LogAccess } from "../log-access.ts";
import type { Segment } from "../segments/segment.ts";

/** Counts the ranges of one log that are being read or sent, which a truncation must wait for. */
export class RangeUses {
  readonly access: LogAccess;
  truncations = 0;
  #count = 0;
  #whenUnused: (() => void) | undefined;

  constructor(access: LogAccess) {
    this.access = access;
  }

  begin(): void {
    this.#count++;
    this.access.ioTasks++;
  }

  readonly end = (): void => {
    this.access.ioTasks--;
    if (--this.#count === 0) this.#whenUnused?.();
  };

  beginTruncation(): Promise<void> | undefined {
    this.truncations++;
    return this.#count === 0 ? undefined : new Promise((resolve) => (this.#whenUnused = resolve));
  }
}

/** Bytes of a segment's file, until the log is truncated or the segment is found damaged. */
export class SegmentRange implements FileRange {
  readonly isDeferred = true;
  readonly length: number;
  readonly #uses: RangeUses;
  readonly #segment: Segment;
  readonly #start: number;
  readonly #truncations: number;

  constructor(uses: RangeUses, segment: Segment, start: number, length: number) {
    this.length = length;
    this.#uses = uses;
    this.#segment = segment;
    this.#start = start;
    this.#truncations = uses.truncations;
  }

  get isInDoubt(): boolean {
    return this.#segment.verified.isRevoked;
  }

  async read(into: Buffer, at: number): Promise<boolean> {
    if (!this.#isCurrent()) return false;
    const { access, end } = this.#uses;
    this.#uses.begin();
    const count = await access
      .guarded(() => this.#segment.useFile((file) => file.read(into, this.#start + at)))
      .finally(end);
    return count === into.length && !this.isInDoubt;
  }

  lend(loan: Loan, at: number): LentRange | undefined {
    const file = this.#isCurrent() ? this.#segment.lendFile(loan) : undefined;
    if (file === undefined) return undefined;
    this.#uses.begin();
    loan.atEnd(this.#uses.end);
    return { file, position: this.#start + at, length: this.length - at };
  }

  #isCurrent(): boolean {
    return this.#uses.access.isOpen && this.#truncations === this.#uses.truncations && !this.isInDoubt;
  }
}
