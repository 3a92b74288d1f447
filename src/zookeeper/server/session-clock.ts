/**
 * The time that counts against sessions. It stands still while clients cannot be heard through no fault of theirs: when
 * this process is stalled, or when this leader does not hear from a quorum. It never runs faster than the monotonic
 * clock, so no session expires early. `now` is a monotonic clock time in ms.
 */
export class SessionClock {
  readonly #stallMs: number;
  #tickedAt: number;
  #timeAtTick: number;
  #isRunning = true;

  /** At most `stallMs` counts between two ticks. */
  constructor(stallMs: number, now: number) {
    this.#stallMs = stallMs;
    this.#tickedAt = now;
    this.#timeAtTick = now;
  }

  read(now: number): number {
    return this.#timeAtTick + (this.#isRunning ? Math.min(now - this.#tickedAt, this.#stallMs) : 0);
  }

  tick(now: number, hearsQuorum: boolean): void {
    this.#timeAtTick = this.read(now);
    this.#tickedAt = now;
    this.#isRunning = hearsQuorum;
  }
}
