import { join } from "node:path";
import process from "node:process";
import { ForksPoolWorker, type PoolOptions, type PoolRunnerInitializer } from "vitest/node";

class OwnNetworkWorker extends ForksPoolWorker {
  constructor(options: PoolOptions) {
    super({ ...options, execArgv: [process.execPath, ...options.execArgv] });
  }

  /** vitest has no option for the program that it forks. */
  override start(): Promise<void> {
    const { execPath } = process;
    process.execPath = join(import.meta.dirname, "own-network");
    try {
      return super.start();
    } finally {
      process.execPath = execPath;
    }
  }
}

/** Gives each test file a network namespace, so that files that run at once cannot take each other's ports. */
export const ownNetworkPool: PoolRunnerInitializer = {
  name: "own-network",
  createPoolWorker: (options) => new OwnNetworkWorker(options),
};
