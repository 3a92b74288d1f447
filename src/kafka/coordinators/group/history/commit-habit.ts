import type { Long } from "../../../../lib/bytes/long.ts";

/** A commit this soon after an assignment may not come from a timer, so it says little about the next one. */
const FIRST_PAUSE_MS_MIN = 1500;
/** The longest pause is forgotten once the later ones add up to this many times its length. */
const MEMORY_FACTOR = 10;

/**
 * When a group's offset in one partition last changed, and how long the group usually takes between commits there.
 * `settledAtMs` is when the group's last rebalance ended: Infinity during one, and -Infinity if none is known.
 */
export class CommitHabit {
  movedAtMs: number;
  isRepeated = false;
  committedAtMs = -Infinity;
  offset: Long;
  /** Set while the last commit is the first since a rebalance. */
  firstPauseMs: number | undefined = undefined;
  /** It may yet turn out that a rebalance or a shutdown cut this pause short. */
  #lastPauseMs: number | undefined = undefined;
  #longestPauseMs: number | undefined = undefined;
  #sinceLongestMs = 0;

  constructor(offset: Long, nowMs: number) {
    this.offset = offset;
    this.movedAtMs = nowMs;
  }

  commit(offset: Long, nowMs: number, settledAtMs: number): void {
    this.isRepeated = offset === this.offset && this.committedAtMs > -Infinity;
    if (offset !== this.offset) this.movedAtMs = nowMs;
    this.offset = offset;
    const isFirst = this.committedAtMs < settledAtMs;
    this.#remember(this.#trustedLastPauseMs(settledAtMs));
    const pauseMs = nowMs - Math.max(this.committedAtMs, settledAtMs);
    const isTelling = Number.isFinite(pauseMs) && (!isFirst || pauseMs >= FIRST_PAUSE_MS_MIN);
    this.firstPauseMs = isFirst && Number.isFinite(pauseMs) ? pauseMs : undefined;
    this.#lastPauseMs = isTelling ? pauseMs : undefined;
    this.committedAtMs = nowMs;
  }

  /** The longest recent pause, or undefined if there has been none to go by. */
  pauseMs(settledAtMs: number): number | undefined {
    const lastMs = this.#trustedLastPauseMs(settledAtMs);
    return lastMs === undefined ? this.#longestPauseMs : Math.max(lastMs, this.#longestPauseMs ?? 0);
  }

  #trustedLastPauseMs(settledAtMs: number): number | undefined {
    const mayBeCutShort = this.committedAtMs < settledAtMs;
    return mayBeCutShort && this.#longestPauseMs === undefined ? undefined : this.#lastPauseMs;
  }

  #remember(pauseMs: number | undefined): void {
    if (pauseMs === undefined) return;
    const longestMs = this.#longestPauseMs ?? 0;
    this.#sinceLongestMs += pauseMs;
    if (pauseMs < longestMs && this.#sinceLongestMs <= MEMORY_FACTOR * longestMs) return;
    this.#longestPauseMs = pauseMs;
    this.#sinceLongestMs = 0;
  }
}
