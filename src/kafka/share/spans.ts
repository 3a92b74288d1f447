import { assert, must } from "../../lib/assert.ts";
import { packBytes, pushVarint, VarintReader } from "../../lib/bytes/packed-varints.ts";
import type { DropCause } from "../protocol/dead-letters.ts";

/** `to` is exclusive. */
export interface OffsetRange {
  readonly from: number;
  readonly to: number;
}

export const ALL_OFFSETS: OffsetRange = { from: 0, to: Infinity };

export interface Lock {
  readonly memberId: string;
  readonly expiresMs: number;
}

/** A record that is not finished, locked or dropped is available. */
export interface RecordState {
  readonly isFinished: boolean;
  readonly lock: Lock | undefined;
  /** Includes the delivery that holds the lock. */
  readonly deliveries: number;
  /** How many records were first delivered together with this one. Later deliveries come in parts of that. */
  readonly lotSize: number;
  /** Set while a dropped record waits for its dead letter. */
  readonly dropCause: DropCause | undefined;
}

/** Consecutive offsets in the same state. */
export interface Span extends OffsetRange {
  readonly state: RecordState;
}

export const FINISHED: RecordState = {
  isFinished: true,
  lock: undefined,
  deliveries: 0,
  lotSize: 0,
  dropCause: undefined,
};
const UNDELIVERED: RecordState = {
  isFinished: false,
  lock: undefined,
  deliveries: 0,
  lotSize: 0,
  dropCause: undefined,
};

export function isAvailable({ isFinished, lock, dropCause }: RecordState): boolean {
  return !isFinished && lock === undefined && dropCause === undefined;
}

export function sizeOf({ from, to }: OffsetRange): number {
  return to - from;
}

/** Workers can leave every record in another state than its neighbour, so a span has about two bytes, and no object. */
interface PackedSpans {
  readonly startOffset: number;
  readonly endOffset: number;
  /** Two varints for each span below the end offset: its size, and the index of its state. */
  readonly packed: string;
  readonly states: readonly RecordState[];
  readonly count: number;
  readonly lockedRecords: number;
}

/**
 * The state of every offset from the start offset on. The first span is never finished, and the last one has no end.
 * It is immutable. Look-ups in ascending order take one pass together.
 */
export class Spans {
  readonly #spans: PackedSpans;
  #cursor: SpanCursor | undefined;

  private constructor(spans: PackedSpans) {
    this.#spans = spans;
  }

  static undeliveredFrom(startOffset: number): Spans {
    return new Spans(new SpanPacker(startOffset, []).finish());
  }

  get startOffset(): number {
    return this.#spans.startOffset;
  }

  /** Nothing has happened yet to this offset, or to any later one. */
  get endOffset(): number {
    return this.#spans.endOffset;
  }

  /** Without the last span. */
  get count(): number {
    return this.#spans.count;
  }

  get lockedRecords(): number {
    return this.#spans.lockedRecords;
  }

  /** The different states below the end offset, in the order of their first spans. */
  get states(): readonly RecordState[] {
    return this.#spans.states;
  }

  get firstAvailableState(): RecordState {
    return this.states.find(isAvailable) ?? UNDELIVERED;
  }

  /** The parts of the spans that lie in the range. */
  within({ from, to }: OffsetRange): Span[] {
    const parts: Span[] = [];
    for (let offset = Math.max(from, this.startOffset); offset < to;) {
      const span = this.#spanAt(offset);
      parts.push({ from: offset, to: Math.min(span.to, to), state: span.state });
      offset = span.to;
    }
    return parts;
  }

  /** The first available offset from `offset` on. */
  nextAvailable(offset: number): number {
    const span = this.#spanAt(offset);
    while (!isAvailable(span.state)) span.advance();
    return Math.max(offset, span.from);
  }

  /** A copy in which the offsets of `changes`, which ascend, have their new states. */
  with(changes: readonly Span[]): Spans {
    const next = new SpanPacker(this.startOffset, this.states);
    for (const change of changes) {
      assert(next.offset <= change.from && change.from < change.to, "changes of a share partition must ascend");
      this.#copy(next, change.from);
      if (!change.state.isFinished)
        assert(!this.within(change).some(({ state }) => state.isFinished), "a finished record must stay finished");
      next.add(change.to, next.idOf(change.state));
    }
    this.#copy(next, this.endOffset);
    return new Spans(next.finish());
  }

  #copy(packer: SpanPacker, to: number): void {
    while (packer.offset < to) {
      const span = this.#spanAt(packer.offset);
      packer.add(Math.min(span.to, to), span.stateIndex ?? packer.idOf(span.state));
    }
  }

  /** The first span that ends after the offset. It is valid until the next call. */
  #spanAt(offset: number): SpanCursor {
    if (this.#cursor === undefined || this.#cursor.from > offset) this.#cursor = new SpanCursor(this.#spans);
    while (this.#cursor.to <= offset && this.#cursor.to < Infinity) this.#cursor.advance();
    return this.#cursor;
  }
}

class SpanCursor implements Span {
  from = 0;
  to = 0;
  state = UNDELIVERED;
  /** Undefined for the last span. */
  stateIndex: number | undefined;
  readonly #varints: VarintReader;
  readonly #states: readonly RecordState[];

  constructor({ startOffset, packed, states }: PackedSpans) {
    this.#varints = new VarintReader(packed);
    this.#states = states;
    this.to = startOffset;
    this.advance();
  }

  advance(): void {
    this.from = this.to;
    if (this.#varints.hasMore) {
      this.to += this.#varints.read();
      this.stateIndex = this.#varints.read();
      this.state = must(this.#states[this.stateIndex], "the state of a span");
    } else {
      this.to = Infinity;
      this.stateIndex = undefined;
      this.state = UNDELIVERED;
    }
  }
}

/** Joins neighbours in the same state. Leaves out the finished offsets at the start, and the states that no span has. */
class SpanPacker {
  /** Where the next span begins. */
  offset = 0;
  readonly #bytes: number[] = [];
  /** A state's id is its index here. */
  readonly #known: RecordState[];
  readonly #used: RecordState[] = [];
  readonly #usedIndexById: number[] = [];
  #startOffset = 0;
  /** The offsets from here to `offset` have the state `#openId`, and are not packed yet. */
  #openFrom = 0;
  #openId = -1;
  #count = 0;
  #lockedRecords = 0;

  constructor(startOffset: number, known: readonly RecordState[]) {
    this.offset = this.#startOffset = this.#openFrom = startOffset;
    this.#known = [...known];
  }

  idOf(state: RecordState): number {
    const id = this.#known.findLastIndex((known) => isSameState(known, state));
    return id >= 0 ? id : this.#known.push(state) - 1;
  }

  add(to: number, stateId: number): void {
    if (stateId !== this.#openId) this.#packOpenSpan();
    this.#openId = stateId;
    this.offset = to;
  }

  finish(): PackedSpans {
    assert(this.offset < Infinity, "a share partition must end with undelivered offsets");
    this.#packOpenSpan();
    return {
      startOffset: this.#startOffset,
      endOffset: this.offset,
      packed: packBytes(this.#bytes),
      states: this.#used,
      count: this.#count,
      lockedRecords: this.#lockedRecords,
    };
  }

  #packOpenSpan(): void {
    const size = this.offset - this.#openFrom;
    if (size === 0) return;
    this.#openFrom = this.offset;
    const state = must(this.#known[this.#openId], "the state of a span");
    if (this.#count === 0 && state.isFinished) {
      this.#startOffset = this.offset;
      return;
    }
    pushVarint(this.#bytes, size);
    pushVarint(this.#bytes, (this.#usedIndexById[this.#openId] ??= this.#used.push(state) - 1));
    this.#count++;
    if (state.lock !== undefined) this.#lockedRecords += size;
  }
}

/** Extends the last span instead, if the new one continues it. */
export function append(spans: Span[], span: Span): void {
  const last = spans.at(-1);
  if (last?.to === span.from && isSameState(last.state, span.state))
    spans[spans.length - 1] = { from: last.from, to: span.to, state: span.state };
  else spans.push(span);
}

function isSameState(one: RecordState, other: RecordState): boolean {
  if (one.isFinished !== other.isFinished || one.lock?.expiresMs !== other.lock?.expiresMs) return false;
  if (one.lock?.memberId !== other.lock?.memberId) return false;
  return one.deliveries === other.deliveries && one.lotSize === other.lotSize && one.dropCause === other.dropCause;
}
