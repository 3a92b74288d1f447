import { performance } from "node:perf_hooks";
import { Histogram } from "../../../lib/metrics.ts";

/** Bucket bounds in seconds. 10 ms and 50 ms are the thresholds used to assess a broker's event loop. */
const BOUNDS = Float64Array.of(
  0.0001,
  0.00025,
  0.0005,
  0.001,
  0.0025,
  0.005,
  0.01,
  0.02,
  0.05,
  0.1,
  0.25,
  0.5,
  1,
  2.5,
  10,
);

/**
 * Measures how long each callback blocks the event loop: from the socket, timer or file callback until its microtasks
 * and next ticks have run. It does not cover modules that bypass the host (the metrics endpoint, the IPC channel),
 * connection setup and teardown, or work between callbacks such as some garbage collection. Those show up in the
 * event-loop delay.
 */
export class CallbackTimes {
  /** In seconds. */
  readonly seconds = new Histogram(BOUNDS);
  #enabled = false;
  #inside = false;
  #startMs = 0;

  /** Starts measuring. Until then `enter` does nothing. */
  begin(): void {
    this.#enabled = true;
  }

  /** Call at the start of each callback. */
  readonly enter = (): void => {
    if (!this.#enabled || this.#inside) return;
    this.#inside = true;
    this.#startMs = performance.now();
    void settled.then(this.#afterMicrotasks);
  };

  /** A tick scheduled from a microtask runs after the microtask queue has drained. */
  readonly #afterMicrotasks = (): void => process.nextTick(this.#end);

  readonly #end = (): void => {
    this.#inside = false;
    this.seconds.observe((performance.now() - this.#startMs) / 1000);
  };
}

const settled = Promise.resolve();
