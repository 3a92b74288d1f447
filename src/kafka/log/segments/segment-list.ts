import { assert, must } from "../../../lib/assert.ts";
import { countWhere } from "../indexes/entry-table.ts";
import type { Segment } from "./segment.ts";

/** A log's segments in ascending order of base offset. The last one is the active segment. */
export class SegmentList {
  #segments: Segment[];

  constructor(segments: readonly Segment[] = []) {
    this.#segments = segments.toSorted((a, b) => a.baseOffset - b.baseOffset);
  }

  get all(): readonly Segment[] {
    return this.#segments;
  }

  get first(): Segment {
    return must(this.#segments[0], "a segment");
  }

  get active(): Segment {
    return must(this.#segments.at(-1), "an active segment");
  }

  get sizeBytes(): number {
    let bytes = 0;
    for (const segment of this.#segments) bytes += segment.sizeBytes;
    return bytes;
  }

  /**
   * The segment with the greatest base offset not above `offset` and all later ones, or all segments if there is none.
   */
  from(offset: number): readonly Segment[] {
    return this.#segments.slice(Math.max(0, this.#countTo(offset) - 1));
  }

  floor(offset: number): Segment | undefined {
    return this.#segments[this.#countTo(offset) - 1];
  }

  /** The next segment, by base offset, whether or not `segment` is still in the list. */
  after(segment: Segment): Segment | undefined {
    return this.#segments[this.#countTo(segment.baseOffset)];
  }

  add(segment: Segment): void {
    assert(
      segment.baseOffset > (this.#segments.at(-1)?.baseOffset ?? -1),
      `cannot add segment ${segment.baseOffset} after segment ${this.#segments.at(-1)?.baseOffset}`,
    );
    this.#segments = [...this.#segments, segment];
  }

  remove(gone: readonly Segment[]): void {
    const set = new Set(gone);
    this.#segments = this.#segments.filter((segment) => !set.has(segment));
  }

  /** Replaces adjacent segments with `by`, which must have the base offset of the first of them. */
  replace(gone: readonly Segment[], by: Segment): void {
    assert(
      gone[0]?.baseOffset === by.baseOffset,
      `segment ${by.baseOffset} cannot replace segments that start at ${gone[0]?.baseOffset}`,
    );
    const start = this.#countTo(by.baseOffset) - 1;
    assert(
      gone.every((segment, index) => this.#segments[start + index] === segment),
      `the segments that ${by.baseOffset} replaces are not adjacent`,
    );
    this.#segments = this.#segments.toSpliced(start, gone.length, by);
  }

  #countTo(offset: number): number {
    return countWhere(this.#segments.length, (index) => (this.#segments[index] as Segment).baseOffset <= offset);
  }
}
