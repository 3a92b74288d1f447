import process from "node:process";
import { ServerProcess } from "../../test/support/harness/processes.ts";

const LIFETIME_MS_MAX = 300_000;
/** It ends by itself if the benchmark is killed. */
const PROGRAM = `while (process.ppid === ${process.pid} && performance.now() < ${LIFETIME_MS_MAX});`;

/** Runs `task` beside processes that use all the CPU time that they get. */
export async function withBurners<T>(count: number, task: () => Promise<T>): Promise<T> {
  const burners = Array.from({ length: count }, () => new ServerProcess(process.execPath, ["-e", PROGRAM]));
  try {
    return await task();
  } finally {
    await Promise.all(burners.map((burner) => burner.stop("SIGKILL")));
  }
}
