import { PAUSE_MS_MAX, PAUSE_REST_FACTOR, type PauseOutcome } from "../../protocol/extensions.ts";
import { isEnding, isOpen, type Transition } from "./transitions.ts";
import type { Now, StoredTransaction } from "./types.ts";

/** A transactional id: its replicated state, and the state that is being written. */
interface Pausable {
  readonly value: StoredTransaction | undefined;
  readonly write: { readonly value: StoredTransaction } | undefined;
}

/** An older transaction is unlikely to end soon, so a pause does not wait for it. */
const YOUNG_MS_MAX = 2000;
const DRAIN_MS_MIN = 300;
const DRAIN_MS_MAX = 700;
const CHECK_MS = 2;
/** Clients derive their own timeouts from the transaction's, so a delay takes only this part of it. */
const TIMEOUT_PART_MAX = 0.25;

/**
 * One pause of a coordinator, during which a backup finds a cut that splits no transaction. It has three phases:
 * - draining: new transactions are delayed, and young ones get time to end.
 * - settling: commits are delayed too, and decided transactions get their markers.
 * - quiet: every committed transaction has all its markers, and no other can commit.
 */
export class Pause<Entry extends Pausable> {
  readonly id: number;
  /** The ids whose requests wait for the end of the pause. */
  readonly delayed = new Set<Entry>();
  /** The request that waits for the quiet phase. */
  ticket: number | undefined;
  /** This broker has gained or lost a partition, so a commit may have happened elsewhere. */
  hasMoved = false;
  readonly #active: () => Entry[];
  readonly #startMs: number;
  readonly #drainMs: number;
  #endMs: number;
  #checkMs: number;
  #phase: "draining" | "settling" | "quiet" = "draining";
  /** What the phase still waits for. */
  #awaited: Entry[];

  /**
   * `active` lists the ids that have an open transaction or an unreplicated record. `reserveMs` is how much of the pause
   * the backup expects to need after the draining phase.
   */
  constructor(options: { id: number; ticket: number; active: () => Entry[]; reserveMs: number }, now: Now) {
    this.id = options.id;
    this.ticket = options.ticket;
    this.#active = options.active;
    this.#startMs = now.ms;
    this.#drainMs = Math.max(DRAIN_MS_MIN, Math.min(DRAIN_MS_MAX, PAUSE_MS_MAX - options.reserveMs));
    this.#checkMs = now.ms;
    this.#endMs = now.ms + PAUSE_MS_MAX;
    const isYoung = (value: StoredTransaction): boolean => now.wallMs - value.startWallMs < YOUNG_MS_MAX;
    this.#awaited = this.#active().filter((entry) => isOrBecomes(entry, isYoung));
  }

  get nextDeadlineMs(): number {
    return this.#phase === "quiet" ? this.#endMs : Math.min(this.#checkMs, this.#endMs);
  }

  /** Undefined while the pause is on its way to the quiet phase. */
  get outcome(): PauseOutcome | undefined {
    if (this.hasMoved) return "moved";
    return this.#phase === "quiet" ? "quiet" : undefined;
  }

  hasExpired(now: Now): boolean {
    return now.ms >= this.#endMs;
  }

  /** When the next pause may begin, if this one ends now. */
  restUntilMs(now: Now): number {
    return now.ms + PAUSE_REST_FACTOR * Math.min(now.ms - this.#startMs, PAUSE_MS_MAX);
  }

  /** Whether the request must wait. If so, the id's later requests wait too, which keeps them in order. */
  delay(entry: Entry, transition: Transition, now: Now): boolean {
    if (this.delayed.has(entry)) return true;
    if (transition.kind !== "write") return false;
    const { state, timeoutMs } = transition.value;
    const begins = state === "Ongoing" && entry.value?.state !== "Ongoing";
    const commitsLate = state === "PrepareCommit" && this.#phase !== "draining";
    if (!begins && !commitsLate) return false;
    this.delayed.add(entry);
    this.#endMs = Math.min(this.#endMs, now.ms + TIMEOUT_PART_MAX * timeoutMs);
    return true;
  }

  advance(now: Now): void {
    this.#checkMs = now.ms + CHECK_MS;
    if (this.#phase === "draining") {
      if (this.#awaits(isOpen) && now.ms < this.#startMs + this.#drainMs) return;
      this.#phase = "settling";
      this.#awaited = this.#active();
    }
    if (!this.#awaits(isEnding)) this.#phase = "quiet";
  }

  #awaits(isBusy: (value: StoredTransaction) => boolean): boolean {
    this.#awaited.length = this.#awaited.findLastIndex((entry) => isOrBecomes(entry, isBusy)) + 1;
    return this.#awaited.length > 0;
  }
}

function isOrBecomes({ value, write }: Pausable, test: (value: StoredTransaction) => boolean): boolean {
  return [value, write?.value].some((one) => one !== undefined && test(one));
}
