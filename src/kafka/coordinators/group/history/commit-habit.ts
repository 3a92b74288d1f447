import type { Long } from "../../../../lib/bytes/long.ts";

/** Many applications commit their first records at once, so a commit this soon after an assignment shows no habit. */
const FIRST_PAUSE_MS_MIN = 6000;
/** Around the clients' default auto.commit.interval.ms. */
const AUTO_COMMIT_MS = { min: 4400, max: 6000 };
/** The longest pause is forgotten once the later ones add up to this many times its length. */
const MEMORY_FACTOR = 10;
const ADVANCE_MAX = 0x7fff_ffff;

/**
 * When a group's offset in one partition last changed, and how long the group usually takes between commits there.
 * `settledAtMs` is when the group's last rebalance ended: Infinity during one, and -Infinity if none is known.
 */
export class CommitHabit {
  movedAtMs: number;
  isRepeated = false;
  committedAtMs = -Infinity;
  offset: Long;
  /** By how much the offset last grew, or 0 if that is unknown. */
  advance = 0;
  /** Before the last commit, back to the commit or the rebalance before it. */
  #lastGapMs = Infinity;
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
    if (offset !== this.offset) {
      this.movedAtMs = nowMs;
      this.advance = Math.min(ADVANCE_MAX, Math.max(0, Number(offset) - Number(this.offset)));
    }
    this.offset = offset;
    const isFirst = this.committedAtMs < settledAtMs;
    this.#remember(this.#trustedLastPauseMs(settledAtMs));
    const pauseMs = nowMs - Math.max(this.committedAtMs, settledAtMs);
    const isTelling = Number.isFinite(pauseMs) && (!isFirst || pauseMs >= FIRST_PAUSE_MS_MIN);
    this.#lastGapMs = pauseMs;
    this.#lastPauseMs = isTelling ? pauseMs : undefined;
    this.committedAtMs = nowMs;
  }

  /** Whether the last commit came when an automatic one was due. librdkafka's timer starts just before it joins. */
  isAutomatic(joinedAtMs: number): boolean {
    const gapsMs = [this.#lastGapMs, this.committedAtMs - joinedAtMs];
    return gapsMs.some((ms) => ms >= AUTO_COMMIT_MS.min && ms <= AUTO_COMMIT_MS.max);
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
