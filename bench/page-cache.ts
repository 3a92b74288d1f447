import { readdirSync } from "node:fs";
import { join } from "node:path";
import { run } from "../test/support/harness/processes.ts";
import type { Contestant } from "./contestants/contestant.ts";

const DROP = 'for file; do dd if="$file" iflag=nocache count=0 status=none; done';

/** The kernel may evict pages that are idle for a minute (DAMON). */
export function readIntoCache(contestant: Contestant, topic: string): Promise<void> {
  return withSegments(contestant, topic, 'cat "$@" > /dev/null');
}

/** It drops only pages that have been synced, which the harness does before each round. */
export function dropFromCache(contestant: Contestant, topic: string): Promise<void> {
  return withSegments(contestant, topic, DROP);
}

/** Includes the indexes, but no file of a single page. */
export async function dropDirectoryFromCache(directory: string): Promise<void> {
  const script = 'sync -f "$0"; find "$0" -type f -size +4k -exec sh -ec "$1" sh {} +';
  const { code, stderr } = await run("sh", ["-ec", script, directory, DROP], { timeoutMs: 1_800_000 });
  if (code !== 0) throw new Error(`${directory} can't be dropped from the cache: ${stderr}`);
}

/** Runs a shell script with the topic's segments as its arguments. */
async function withSegments(contestant: Contestant, topic: string, script: string): Promise<void> {
  const segments = contestant.logDirs.flatMap((directory) =>
    readdirSync(directory)
      .filter((name) => name.startsWith(`${topic}-`))
      .flatMap((partition) => readdirSync(join(directory, partition)).map((name) => join(directory, partition, name))),
  );
  const args = ["-ec", script, "sh", ...segments.filter((path) => path.endsWith(".log"))];
  const { code, stderr } = await run("sh", args, { timeoutMs: 600_000 });
  if (code !== 0) throw new Error(`the segments of ${topic} can't be read: ${stderr}`);
}
