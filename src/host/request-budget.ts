import { Alarm } from "./alarm.ts";
import type { Host } from "./host.ts";

/** Above this size a request is large. By default no Kafka or ZooKeeper client sends more than about 1 MiB. */
const ORDINARY_BYTES_MAX = 2 * 1024 * 1024;
/** How often the progress of incomplete requests is checked. */
export const CHECK_INTERVAL_MS = 2000;

/** A `write` keeps its memory until it is answered, which may take `control` requests, such as a follower's fetches. */
export type RequestKind = "write" | "control";

/** A part of the budget, with its own queue. */
export class Lane {
  usedBytes = 0;
  /** Oldest first, each with the bytes that it needs. */
  readonly waiting = new Map<Claimant, number>();
}

/** A connection with an incomplete request. */
export interface Claimant {
  /** The memory that it waited for is now reserved. */
  granted(): void;
  /** Called every CHECK_INTERVAL_MS while it is watched. */
  checkProgress(): void;
}

export interface RequestBudgetOptions {
  /** May be Infinity. */
  readonly bytesMax: number;
  /** How long an incomplete request may go without progress. */
  readonly stallMsMax: number;
}

/**
 * Bounds the memory of a server's requests across all its connections. A request reserves its whole size before its
 * body is read, so half-read requests cannot deadlock. An eighth of the budget is kept for control requests, and another
 * for ordinary writes. Large requests share the rest, which ordinary writes may use while no large request waits. A
 * request that exceeds the large share is admitted alone.
 */
export class RequestBudget {
  readonly stallMsMax: number;
  readonly #host: Pick<Host, "clock" | "timers">;
  readonly #eighth: number;
  readonly #control = new Lane();
  readonly #writes = new Lane();
  readonly #large = new Lane();
  readonly #watched = new Set<Claimant>();
  readonly #alarm: Alarm;
  #alarmIsSet = false;

  constructor(host: Pick<Host, "clock" | "timers">, { bytesMax, stallMsMax }: RequestBudgetOptions) {
    this.#host = host;
    this.#eighth = bytesMax / 8;
    this.stallMsMax = stallMsMax;
    this.#alarm = new Alarm(host, () => this.#checkProgress());
  }

  get usedBytes(): number {
    return this.#control.usedBytes + this.#writes.usedBytes + this.#large.usedBytes;
  }

  laneFor(kind: RequestKind, bytes: number): Lane {
    if (bytes > Math.min(ORDINARY_BYTES_MAX, this.#eighth)) return this.#large;
    return kind === "write" ? this.#writes : this.#control;
  }

  /** Returns false if the claimant has to wait until its `granted` is called. */
  reserve(lane: Lane, bytes: number, claimant: Claimant): boolean {
    if (lane.waiting.size === 0 && this.#fits(lane, bytes)) {
      lane.usedBytes += bytes;
      return true;
    }
    lane.waiting.set(claimant, bytes);
    return false;
  }

  release(lane: Lane, bytes: number): void {
    lane.usedBytes -= bytes;
    this.#grantAll();
  }

  stopWaiting(lane: Lane, claimant: Claimant): void {
    lane.waiting.delete(claimant);
    this.#grantAll();
  }

  /** Whether a request is waiting for memory that this lane holds. */
  isContended(lane: Lane): boolean {
    if (lane.waiting.size > 0) return true;
    if (lane === this.#writes) return this.#large.waiting.size > 0 && lane.usedBytes > this.#eighth;
    return lane === this.#large && this.#writes.waiting.size > 0;
  }

  watch(claimant: Claimant): void {
    this.#watched.add(claimant);
    if (!this.#alarmIsSet) this.#setAlarm();
  }

  /** Leaves the alarm set, because on a busy server the next incomplete request follows at once. */
  unwatch(claimant: Claimant): void {
    this.#watched.delete(claimant);
  }

  /** Like `unwatch`, for a connection that has closed. No timer outlives the last connection. */
  forget(claimant: Claimant): void {
    this.#watched.delete(claimant);
    if (this.#watched.size > 0) return;
    this.#alarmIsSet = false;
    this.#alarm.set(undefined);
  }

  #fits(lane: Lane, bytes: number): boolean {
    const eighth = this.#eighth;
    const writes = this.#writes.usedBytes;
    const large = this.#large.usedBytes;
    if (lane === this.#large)
      return (large === 0 && writes <= eighth) || Math.max(writes, eighth) + large + bytes <= 7 * eighth;
    if (lane.usedBytes + bytes <= eighth) return true;
    return lane === this.#writes && this.#large.waiting.size === 0 && writes + large + bytes <= 7 * eighth;
  }

  #grantAll(): void {
    this.#grant(this.#control);
    this.#grant(this.#large);
    this.#grant(this.#writes);
  }

  #grant(lane: Lane): void {
    if (lane.waiting.size === 0) return;
    for (const [claimant, bytes] of lane.waiting) {
      if (!this.#fits(lane, bytes)) return;
      lane.waiting.delete(claimant);
      lane.usedBytes += bytes;
      claimant.granted();
    }
  }

  #setAlarm(): void {
    this.#alarmIsSet = true;
    this.#alarm.set(this.#host.clock.monotonicMs() + CHECK_INTERVAL_MS);
  }

  #checkProgress(): void {
    this.#alarmIsSet = false;
    for (const claimant of this.#watched) claimant.checkProgress();
    if (this.#watched.size > 0) this.#setAlarm();
  }
}
