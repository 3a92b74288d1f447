import { existsSync } from "node:fs";
import { readlink } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import process from "node:process";
import { ignoreOperational } from "../../lib/error.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { LOCK_FILE, runningCluster } from "./cluster-lock.ts";
import { CLUSTER_FILE, DEFAULT_KAFKA_PORT } from "./layout.ts";
import { DEFAULT_DIRECTORY } from "./node-paths.ts";
import { hasListener } from "./ports.ts";
import { ignoreHidden, openFiles, processEntries } from "./processes.ts";

/** Finds the local clusters that a user may have meant. They are only named, and never used unasked. */

export interface RunningNearby {
  readonly directory: string;
  /** The processes of its nodes. */
  readonly pids: readonly number[];
}

const NAMED_MAX = 3;

/** The clusters whose supervisors /proc shows, and whose ports are those of this process's network. */
export async function runningNearby(): Promise<RunningNearby[]> {
  const networkOf = (entry: string): Promise<string | undefined> =>
    readlink(`/proc/${entry}/ns/net`).catch(ignoreHidden);
  const own = await networkOf("self");
  const directories = new Set<string>();
  for (const entry of await processEntries()) {
    if ((await networkOf(entry)) !== own) continue;
    for (const { target } of await openFiles(entry))
      if (basename(target) === LOCK_FILE) directories.add(dirname(target));
  }
  const found = await Promise.all(
    [...directories].toSorted().map(async (directory) => {
      const running = await runningCluster(directory).catch(ignoreOperational);
      return running === undefined ? [] : { directory, pids: Object.values(running.nodes) };
    }),
  );
  return found.flat();
}

/** The nearest cluster that `from` is inside of, or that `odradek up` has made in it or in one of its parents. */
function clusterAbove(from: string): string | undefined {
  const found = [from, join(from, DEFAULT_DIRECTORY)].find((directory) => existsSync(join(directory, CLUSTER_FILE)));
  return found ?? (dirname(from) === from ? undefined : clusterAbove(dirname(from)));
}

/** A line for each other cluster, with the option that selects it, for a command that has found none in its --dir. */
export async function otherClusterLines(from = process.cwd()): Promise<string[]> {
  const above = clusterAbove(from);
  const running = (await runningNearby()).map(({ directory }) => directory);
  const lines = [...new Set([...(above === undefined ? [] : [above]), ...running])]
    .slice(0, NAMED_MAX)
    .map((directory) => {
      const state = running.includes(directory) ? "a cluster is running" : "there is a cluster";
      return `${state} in ${directory}: to use it, add --dir ${shellWord(directory)}`;
    });
  if (!(await hasListener(DEFAULT_KAFKA_PORT))) return lines;
  if (running.length === 0)
    lines.push(
      `port ${DEFAULT_KAFKA_PORT} is in use: if that is your cluster, add --bootstrap localhost:${DEFAULT_KAFKA_PORT}`,
    );
  return [...lines, "a second cluster needs other ports: add --free-ports to odradek up"];
}
