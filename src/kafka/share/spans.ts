import { assert, must } from "../../lib/assert.ts";
import type { DropCause } from "../protocol/dead-letters.ts";

/** `to` is exclusive. */
export interface OffsetRange {
  readonly from: number;
  readonly to: number;
}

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
export const UNDELIVERED: RecordState = {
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

/** The state of every offset from the start offset on. The first span is never finished, and the last one has no end. */
export class Spans {
  #all: Span[];

  constructor(startOffset: number) {
    this.#all = [{ from: startOffset, to: Infinity, state: UNDELIVERED }];
  }

  get all(): readonly Span[] {
    return this.#all;
  }

  get startOffset(): number {
    return this.#at(0).from;
  }

  /** Nothing has happened yet to this offset, or to any later one. */
  get endOffset(): number {
    return this.#at(this.#all.length - 1).from;
  }

  /** The parts of the spans that lie in the range. */
  within({ from, to }: OffsetRange): Span[] {
    const parts: Span[] = [];
    for (let index = this.#firstEndingAfter(from); index < this.#all.length; index++) {
      const span = this.#at(index);
      const part = { from: Math.max(span.from, from), to: Math.min(span.to, to), state: span.state };
      if (part.from >= part.to) break;
      parts.push(part);
    }
    return parts;
  }

  get firstAvailableState(): RecordState {
    return must(
      this.#all.find(({ state }) => isAvailable(state)),
      "an available span",
    ).state;
  }

  /** The first available offset from `offset` on. */
  nextAvailable(offset: number): number {
    let index = this.#firstEndingAfter(offset);
    while (!isAvailable(this.#at(index).state)) index++;
    return Math.max(offset, this.#at(index).from);
  }

  /** Gives the offsets of `changes`, which ascend, their new states. */
  replace(changes: readonly Span[]): void {
    const next: Span[] = [];
    let offset = this.startOffset;
    for (const change of changes) {
      assert(offset <= change.from && change.from < change.to, "changes of a share partition must ascend");
      if (!change.state.isFinished)
        assert(!this.within(change).some(({ state }) => state.isFinished), "a finished record must stay finished");
      for (const kept of this.within({ from: offset, to: change.from })) append(next, kept);
      append(next, change);
      offset = change.to;
    }
    for (const kept of this.within({ from: offset, to: Infinity })) append(next, kept);
    if (next[0]?.state.isFinished === true) next.shift();
    assert(next.at(-1)?.state === UNDELIVERED, "a share partition must end with undelivered offsets");
    this.#all = next;
  }

  #at(index: number): Span {
    return must(this.#all[index], "a span");
  }

  #firstEndingAfter(offset: number): number {
    let [low, high] = [0, this.#all.length - 1];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#at(middle).to > offset) high = middle;
      else low = middle + 1;
    }
    return low;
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
  if (one.isFinished !== other.isFinished || one.lock !== other.lock) return false;
  return one.deliveries === other.deliveries && one.lotSize === other.lotSize && one.dropCause === other.dropCause;
}
