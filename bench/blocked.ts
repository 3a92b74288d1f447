import { closeSync, openSync, readSync } from "node:fs";
import type { Measured } from "./case.ts";
import { ifStillThere, parseStat, processTree } from "./processes.ts";

/** The resolution, and the least that is reported. */
export const SAMPLE_MS = 5;

/**
 * Adds `blockedMs` to a run's result: the longest time for which the main thread of one of these processes or their
 * descendants was blocked in the kernel, in state D. In a busy broker that is usually a write. Unlike the brokers' own timers,
 * it leaves out the waits for a core, and works with every release.
 */
export async function withLongestBlock(roots: readonly number[], driven: () => Promise<Measured>): Promise<Measured> {
  const threads = processTree(roots).flatMap((pid) => ifStillThere(() => new MainThread(pid)) ?? []);
  let blockedMs = 0;
  const timer = setInterval(() => {
    for (const thread of threads) blockedMs = Math.max(blockedMs, ifStillThere(() => thread.blockedForMs()) ?? 0);
  }, SAMPLE_MS);
  try {
    const measured = await driven();
    return { ...measured, blockedMs: blockedMs + SAMPLE_MS };
  } finally {
    clearInterval(timer);
    for (const thread of threads) thread.close();
  }
}

class MainThread {
  readonly #stat: number;
  readonly #schedstat: number;
  /** These change whenever the thread runs. */
  #counters = "";
  #unchangedSinceMs = 0;

  constructor(pid: number) {
    this.#stat = openSync(`/proc/${pid}/task/${pid}/stat`, "r");
    this.#schedstat = openSync(`/proc/${pid}/task/${pid}/schedstat`, "r");
  }

  blockedForMs(): number {
    const nowMs = performance.now();
    // A thread that was asleep may run and block between the first two reads.
    const isBlocked = !this.#hasRun() && parseStat(textOf(this.#stat)).state === "D" && !this.#hasRun();
    return isBlocked ? nowMs - this.#unchangedSinceMs : 0;
  }

  #hasRun(): boolean {
    const counters = textOf(this.#schedstat);
    if (counters === this.#counters) return false;
    this.#counters = counters;
    this.#unchangedSinceMs = performance.now();
    return true;
  }

  close(): void {
    closeSync(this.#stat);
    closeSync(this.#schedstat);
  }
}

const buffer = Buffer.alloc(1024);

function textOf(fd: number): string {
  return buffer.toString("latin1", 0, readSync(fd, buffer, 0, buffer.length, 0));
}
