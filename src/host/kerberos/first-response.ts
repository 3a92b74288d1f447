import { must } from "../../lib/assert.ts";
import { toError } from "../../lib/error.ts";
import type { Timers } from "../clock.ts";
import { within } from "../wait.ts";
import { KdcUnreachable } from "./errors.ts";

/** How long an attempt has before the next one begins too. The library needs 1 s to get past a KDC that ignores a datagram. */
export const HEAD_START_MS = 3000;

/**
 * Begins one attempt after another, and settles like the first that reaches a KDC, even if that refuses. A slow attempt may still
 * win after later ones have begun. If none reaches a KDC, the error is that of the first to fail.
 */
export function firstResponse<Choice, T>(
  timers: Timers,
  choices: AsyncIterable<Choice>,
  attempt: (choice: Choice, decided: AbortSignal) => Promise<T>,
): Promise<T> {
  const decision = new AbortController();
  return new Promise<T>((resolve, reject) => {
    const failures: KdcUnreachable[] = [];
    const run = async (choice: Choice): Promise<void> => {
      try {
        resolve(await attempt(choice, decision.signal));
      } catch (error) {
        if (error instanceof KdcUnreachable) return void failures.push(error);
        reject(toError(error));
      }
      decision.abort();
    };
    const runAll = async (): Promise<void> => {
      const attempts: Promise<void>[] = [];
      for await (const choice of choices) {
        if (decision.signal.aborted) return;
        const running = run(choice);
        attempts.push(running);
        await within(timers, HEAD_START_MS, running);
        if (decision.signal.aborted) return;
      }
      await Promise.all(attempts);
      if (!decision.signal.aborted) throw must(failures[0], "the failure of an attempt");
    };
    runAll().catch(reject);
  });
}
