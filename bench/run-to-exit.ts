import process from "node:process";
import { toError } from "../src/lib/error.ts";

let hasBegunCleanup = false;

/** If so, a benchmark must start no further cluster. */
export function isEnding(): boolean {
  return hasBegunCleanup;
}

/** Exits with the code that `main` returns. `cleanUp` runs first, also after a failure or a signal. */
export async function runToExit(main: () => Promise<number>, cleanUp: () => Promise<void>): Promise<void> {
  // A repeated signal must not interrupt the cleanup.
  const end = (code: number): void => {
    if (!hasBegunCleanup) void cleanUp().finally(() => process.exit(code));
    hasBegunCleanup = true;
  };
  const fail = (error: unknown): void => {
    console.error(toError(error).message);
    end(2);
  };
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(name, () => end(130));
  process.stdout.on("error", () => end(130));
  process.on("unhandledRejection", fail);
  await main().then(end, fail);
}
