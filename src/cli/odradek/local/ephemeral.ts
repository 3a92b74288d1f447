import fs from "node:fs";
import process from "node:process";
import { isatty } from "node:tty";
import { TemporaryCluster } from "../../../run/local-cluster/kit/temporary-cluster.ts";
import { removeAbandonedDirectories } from "../../../run/local-cluster/kit/temporary-directory.ts";
import { testSettings } from "../../../run/local-cluster/kit/test-settings.ts";
import { DEFAULT_NODES } from "../../../run/local-cluster/node-paths.ts";
import { checkSystem } from "../../../run/local-cluster/system.ts";
import { must } from "../../../lib/assert.ts";
import type { CommandIo } from "../../io/command-io.ts";
import { onFreePorts } from "./up-ports.ts";
import { STOP_SIGNALS, up, type UpOptions } from "./up.ts";

/** Runs `up` on free ports, and by default in a temporary directory, until its standard input closes or a signal arrives. */
export async function upEphemeral(options: UpOptions, io: CommandIo): Promise<number> {
  checkSystem();
  const stopping = new AbortController();
  // Before `up` has its own handlers, a signal would end the process and leave the directory.
  for (const signal of STOP_SIGNALS) process.on(signal, () => stopping.abort());
  const swept = removeAbandonedDirectories();
  const temporary = options.keep === undefined ? new TemporaryCluster() : undefined;
  const dir = options.keep ?? must(temporary, "a temporary directory").path;
  const stopWatching = watchInput(io, () => stopping.abort());
  const { nodes = DEFAULT_NODES, faults = false } = options;
  const settings = testSettings(nodes, temporary !== undefined);
  const set = [...Object.entries(settings).map(([key, value]) => `${key}=${value}`), ...(options.set ?? [])];
  try {
    temporary?.spawnAhead(nodes, faults);
    const given = { consolePort: 0, ...options, set, dir, until: stopping.signal, spawned: temporary?.spawned };
    return await onFreePorts(given, (chosen) => up(chosen, io));
  } finally {
    stopWatching();
    await Promise.all([temporary?.discard(), swept]);
  }
}

/** The kernel closes a pipe when its writer dies, so even a test run that is killed leaves no cluster behind. */
function watchInput(io: CommandIo, onClose: () => void): () => void {
  // A shell gives /dev/null to a background job, which is stopped if it reads from a terminal.
  if (fs.fstatSync(0).isCharacterDevice()) {
    if (!isatty(0)) io.err("standard input is not a pipe, so the cluster runs until it gets SIGINT or SIGTERM");
    return () => undefined;
  }
  for (const event of ["end", "error"]) process.stdin.on(event, onClose);
  process.stdin.resume();
  return () => void process.stdin.destroy();
}
