import { checkRuntime } from "../../../host/real/process/runtime.ts";
import { must } from "../../../lib/assert.ts";
import { UsageError } from "../../../lib/error.ts";
import type { startCluster as declared } from "../local-cluster.ts";
import type { NodeChild } from "../node-child.ts";
import { DEFAULT_NODES } from "../node-paths.ts";
import { checkOptions } from "./checks.ts";
import { spawnAhead } from "./spawn-ahead.ts";
import { TemporaryDirectory } from "./temporary-directory.ts";

const OPTIONS = ["nodes", "directory", "inProcess", "settings", "topics", "apply", "secure", "registry"] as const;

/** Imports little, so that the nodes' processes begin before most of the library has loaded. */
export const startCluster: typeof declared = async (options = {}) => {
  checkOptions("startCluster", options, OPTIONS);
  checkRuntime();
  checkRealTimers();
  const temporary = options.directory === undefined ? new TemporaryDirectory() : undefined;
  const directory = options.directory ?? must(temporary, "a temporary directory").path;
  let spawned = new Map<number, NodeChild>();
  let discarded: Promise<void> | undefined;
  const endAndRemove = async (): Promise<void> => {
    for (const child of spawned.values()) child.kill("SIGKILL");
    for (const child of spawned.values()) await child.ended;
    await temporary?.remove();
  };
  const discard = (): Promise<void> => (discarded ??= endAndRemove());
  try {
    if (temporary !== undefined && options.inProcess !== true)
      spawned = spawnAhead(directory, options.nodes ?? DEFAULT_NODES);
    const { openTestCluster } = await import("./open.ts");
    return await openTestCluster(options, { directory, isTemporary: temporary !== undefined, spawned, discard });
  } catch (error) {
    await discard();
    throw error;
  }
};

/** The library keeps the timers that it finds when it loads. node:test's fakes, bound private methods, hide the real ones. */
function checkRealTimers(): void {
  if ([setTimeout, setImmediate].some(({ name }) => name.startsWith("bound #")))
    throw new UsageError("startCluster: odradek was loaded under fake timers: import it before mock.timers.enable()");
}
