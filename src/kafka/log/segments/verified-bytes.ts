/** Readers at different places each leave a span. The shortest is forgotten first. */
const SPANS_MAX = 8;

interface Span {
  readonly start: number;
  readonly end: number;
  /** When its oldest part was verified, on the wall clock. */
  readonly atMs: number;
}

/** The bytes of a segment's file that this process has written or verified, and since when. Ends are exclusive. */
export class VerifiedBytes {
  /** Once damage is known, none of the segment's bytes counts as verified again. */
  isRevoked = false;
  /** Everything from here on was written after `#sinceMs`, so appends need no bookkeeping. */
  #writtenFrom: number;
  readonly #sinceMs: number;
  /** They neither overlap nor touch. */
  #spans: readonly Span[] = [];

  /** `foundBytes` were in the file before this process saw it. */
  constructor(foundBytes: number, wallMs: number) {
    this.#writtenFrom = foundBytes;
    this.#sinceMs = wallMs;
  }

  /** Whether the bytes were written or verified less than `periodMs` ago. */
  covers(start: number, end: number, wallMs: number, periodMs: number): boolean {
    if (this.isRevoked) return false;
    const unwrittenEnd = isRecent(this.#sinceMs, wallMs, periodMs) ? Math.min(end, this.#writtenFrom) : end;
    if (start >= unwrittenEnd) return true;
    return this.#spans.some(
      (span) => span.start <= start && unwrittenEnd <= span.end && isRecent(span.atMs, wallMs, periodMs),
    );
  }

  /** Records a check of the bytes that began at `atMs`. */
  add(start: number, end: number, atMs: number, periodMs: number): void {
    if (start >= end || periodMs === 0) return;
    let joined: Span = { start, end, atMs };
    const others: Span[] = [];
    for (const span of this.#spans) {
      if (span.atMs <= atMs - periodMs || (start <= span.start && span.end <= end)) continue;
      if (span.end < start || end < span.start) others.push(span);
      else
        joined = {
          start: Math.min(joined.start, span.start),
          end: Math.max(joined.end, span.end),
          atMs: Math.min(joined.atMs, span.atMs),
        };
    }
    others.sort((a, b) => b.end - b.start - (a.end - a.start));
    this.#spans = [joined, ...others.slice(0, SPANS_MAX - 1)];
  }

  /** What follows `position` from now on is written by this process. */
  truncate(position: number): void {
    this.#writtenFrom = Math.min(this.#writtenFrom, position);
    this.#spans = this.#spans
      .filter(({ start }) => start < position)
      .map(({ start, end, atMs }) => ({ start, end: Math.min(end, position), atMs }));
  }
}

/** A time in the future shows that the clock was set back, by an unknown amount. */
function isRecent(atMs: number, wallMs: number, periodMs: number): boolean {
  return atMs <= wallMs && wallMs - atMs < periodMs;
}
