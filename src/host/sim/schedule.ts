import { assert } from "../../lib/assert.ts";
import { Heap } from "../../lib/collections/heap.ts";
import type { Prng } from "../../lib/prng.ts";
import type { Timer } from "../clock.ts";
import { RollingHash } from "./hash.ts";

/** Event types, as recorded in the rolling hash and in traces. */
export const eventKinds = {
  world: 1,
  timer: 2,
  soon: 3,
  disk: 4,
  diskSync: 5,
  lookup: 6,
  syn: 7,
  connected: 8,
  accept: 9,
  refuse: 10,
  flush: 11,
  arrive: 12,
  deliver: 13,
  closed: 14,
  netTimeout: 15,
  netWrite: 16,
  life: 17,
  mark: 18,
} as const;

export type EventKind = (typeof eventKinds)[keyof typeof eventKinds];

/**
 * The process that an event belongs to. A dead owner's events are dropped, and a held (paused) owner's are deferred.
 */
export interface EventOwner {
  readonly alive: boolean;
  readonly held: boolean;
  hold(event: ScheduledEvent): void;
  /** Runs the action as a turn of this owner. An exception stops the owner, not the simulation. */
  turn(action: () => void): void;
}

export class ScheduledEvent implements Timer {
  timeUs: number;
  priority: number;
  sequence: number;
  readonly kind: EventKind;
  readonly node: number;
  readonly owner: EventOwner | undefined;
  readonly size: number;
  /** Whether the event is in the heap. A held event is not. */
  queued = true;
  /** Undefined once it has run or was cancelled. */
  action: (() => void) | undefined;
  readonly #schedule: Schedule;

  constructor(
    schedule: Schedule,
    timeUs: number,
    priority: number,
    sequence: number,
    kind: EventKind,
    node: number,
    owner: EventOwner | undefined,
    size: number,
    action: () => void,
  ) {
    this.#schedule = schedule;
    this.timeUs = timeUs;
    this.priority = priority;
    this.sequence = sequence;
    this.kind = kind;
    this.node = node;
    this.owner = owner;
    this.size = size;
    this.action = action;
  }

  cancel(): void {
    if (this.action === undefined) return;
    this.action = undefined;
    if (this.queued) this.#schedule.noteCancelled();
  }
}

/** One step of a run: microseconds since the start, event kind, node index, and a byte count or other value. */
export interface TraceEntry {
  readonly timeUs: number;
  readonly kind: EventKind;
  readonly node: number;
  readonly size: number;
}

/** Minimum number of cancelled events before the heaps are swept. */
const sweepThreshold = 256;
const nearUsMax = 20_000;
/** Priorities are signed 32-bit integers, which V8 stores unboxed. */
const priorityFirst = -0x8000_0000;

/** The queue of pending events, ordered by (time, random priority, sequence), and the hash of all past events. */
export class Schedule {
  nowUs = 0;
  ran = 0;
  readonly hash = new RollingHash();
  /** Most events are due soon, while most of those waiting are timeouts. Two heaps keep the busy one shallow. */
  readonly #near = new Heap<ScheduledEvent>(before);
  readonly #far = new Heap<ScheduledEvent>(before);
  readonly #priorities: Prng;
  readonly #onEvent: ((entry: TraceEntry) => void) | undefined;
  #sequence = 0;
  #cancelled = 0;

  constructor(options: { priorities: Prng; onEvent: ((entry: TraceEntry) => void) | undefined }) {
    this.#priorities = options.priorities;
    this.#onEvent = options.onEvent;
  }

  get pending(): number {
    return this.#near.size + this.#far.size - this.#cancelled;
  }

  at(
    timeUs: number,
    kind: EventKind,
    node: number,
    owner: EventOwner | undefined,
    action: () => void,
    size = 0,
  ): ScheduledEvent {
    if (!Number.isSafeInteger(timeUs)) assert(false, `invalid event time: ${timeUs} µs`);
    const event = new ScheduledEvent(
      this,
      Math.max(timeUs, this.nowUs),
      this.#priorities.next() ^ priorityFirst,
      this.#sequence++,
      kind,
      node,
      owner,
      size,
      action,
    );
    (timeUs - this.nowUs <= nearUsMax ? this.#near : this.#far).push(event);
    return event;
  }

  /** Requeues events that came due while their owner was held. They run now, in order, ahead of other events. */
  release(events: readonly ScheduledEvent[]): void {
    for (const event of events) {
      if (event.action === undefined) continue;
      event.timeUs = this.nowUs;
      event.priority = priorityFirst;
      event.sequence = this.#sequence++;
      event.queued = true;
      this.#near.push(event);
    }
  }

  /** Runs the next event due at or before `limitUs`. Returns false if there is none. */
  runNext(limitUs: number): boolean {
    for (;;) {
      const heap = this.#earlier();
      const event = heap.peek();
      if (event === undefined) return false;
      const { owner, action } = event;
      if (action === undefined || owner?.alive === false) {
        heap.pop();
        if (action === undefined) this.#cancelled--;
        continue;
      }
      if (event.timeUs > limitUs) return false;
      heap.pop();
      if (owner?.held === true) {
        event.queued = false;
        owner.hold(event);
        continue;
      }
      this.nowUs = event.timeUs;
      this.ran++;
      this.note(event.kind, event.node, event.size);
      event.action = undefined;
      if (owner === undefined) action();
      else owner.turn(action);
      return true;
    }
  }

  #earlier(): Heap<ScheduledEvent> {
    const near = this.#near.peek();
    const far = this.#far.peek();
    return near === undefined || (far !== undefined && before(far, near)) ? this.#far : this.#near;
  }

  /** Adds a step to the hash. Also used for steps that are not events, such as a synchronous write. */
  note(kind: EventKind, node: number, size: number): void {
    this.hash.word(this.nowUs);
    this.hash.word(Math.floor(this.nowUs / 0x1_0000_0000) ^ (kind << 24) ^ node);
    this.hash.word(size);
    this.#onEvent?.({ timeUs: this.nowUs, kind, node, size });
  }

  noteCancelled(): void {
    this.#cancelled++;
    if (this.#cancelled < sweepThreshold || this.#cancelled < this.pending) return;
    for (const heap of [this.#near, this.#far])
      heap.retain((event) => event.action !== undefined && event.owner?.alive !== false);
    this.#cancelled = 0;
  }
}

function before(a: ScheduledEvent, b: ScheduledEvent): boolean {
  if (a.timeUs !== b.timeUs) return a.timeUs < b.timeUs;
  if (a.priority !== b.priority) return a.priority < b.priority;
  return a.sequence < b.sequence;
}
