import { checkRuntime } from "../../../host/real/process/runtime.ts";
import { UsageError } from "../../../lib/error.ts";
import type { startCluster as declared } from "../local-cluster.ts";
import { DEFAULT_NODES } from "../node-paths.ts";
import { checkObject } from "./checks.ts";
import { TemporaryCluster } from "./temporary-cluster.ts";

/** Imports little, so that the nodes' processes begin before most of the library has loaded. */
export const startCluster: typeof declared = async (options = {}) => {
  checkObject("startCluster", options);
  checkRuntime();
  checkRealTimers();
  const temporary = options.directory === undefined ? new TemporaryCluster() : undefined;
  try {
    if (options.inProcess !== true) temporary?.spawnAhead(options.nodes ?? DEFAULT_NODES, true);
    return await (await import("./open.ts")).openTestCluster(options, temporary);
  } catch (error) {
    await temporary?.discard();
    throw error;
  }
};

/** The library keeps the timers that it finds when it loads. node:test's fakes, bound private methods, hide the real ones. */
function checkRealTimers(): void {
  if ([setTimeout, setImmediate].some(({ name }) => name.startsWith("bound #")))
    throw new UsageError("startCluster: odradek was loaded under fake timers: import it before mock.timers.enable()");
}
