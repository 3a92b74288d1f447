/**
 * The machine's clocks. Use `monotonicMs` for durations and deadlines, and `wallMs` only for data that leaves the
 * process.
 */
export interface Clock {
  /** Fractional milliseconds since an arbitrary origin. Never decreases. */
  monotonicMs(): number;
  /** Whole milliseconds since the Unix epoch. Jumps when the system clock is set. */
  wallMs(): number;
}

export interface Timer {
  /** After cancel() the callback never runs. Cancelling twice, or after the callback, does nothing. */
  cancel(): void;
}

export interface Timers {
  /** Runs `callback` once, at least `delayMs` from now. */
  after(delayMs: number, callback: () => void): Timer;
  /** Runs `callback` after the current event-loop turn's input is handled. Use it to flush batched work. */
  soon(callback: () => void): void;
}
