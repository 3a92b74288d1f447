import { OperationalError, toError } from "../../lib/error.ts";
import type { Prng } from "../../lib/prng.ts";
import type { Threads } from "../threads.ts";
import type { Life } from "./life.ts";
import { eventKinds } from "./schedule.ts";

/** The longest that a program takes, in microseconds. */
const RUN_US_MAX = 20_000;

/** Runs each program in one event, after a random delay. It reads its input only then, which exposes early reuse. */
export function simThreads(life: Life, random: Prng, poolSize: number): Threads {
  return {
    cores: 4,
    poolSize,
    // A simulated process always has a core to itself, and always counts as busy.
    cpuMs: () => life.schedule.nowUs / 1000,
    loopMs: () => life.schedule.nowUs / 1000,
    run: (program, input) =>
      new Promise((resolve, reject) => {
        if (!life.alive) return;
        life.after(random.below(RUN_US_MAX), eventKinds.timer, () => {
          try {
            resolve(program.run(input));
          } catch (cause) {
            reject(new OperationalError("ERR_THREAD", `a worker thread failed: ${toError(cause).message}`, { cause }));
          }
        });
      }),
  };
}
