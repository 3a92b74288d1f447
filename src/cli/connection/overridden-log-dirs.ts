import { readlink, realpath } from "node:fs/promises";
import { basename, resolve } from "node:path";
import { ignoreOperational } from "../../lib/error.ts";
import { ignoreHidden, processEntries, procText } from "../../run/local-cluster/processes.ts";

/** The directories of the running brokers that were started with this file and `--override log.dirs=…`. */
export async function overriddenLogDirs(serverFile: string): Promise<string[]> {
  const wanted = await realpath(serverFile).catch(ignoreOperational);
  const found: string[] = [];
  if (wanted === undefined) return found;
  for (const entry of await processEntries()) {
    const words = await argumentsOf(entry);
    const listed = words.flatMap((word) => /^(?:--override=)?log\.dirs?=(.+)/.exec(word)?.[1]?.split(",") ?? []);
    const file = words.find((word) => basename(word) === basename(serverFile));
    if (listed.length === 0 || file === undefined) continue;
    const cwd = (await readlink(`/proc/${entry}/cwd`).catch(ignoreHidden)) ?? "/";
    if ((await realpath(resolve(cwd, file)).catch(ignoreOperational)) !== wanted) continue;
    for (const directory of listed) found.push(resolve(cwd, directory.trim()));
  }
  return found;
}

/** A broker that hides a secret among its arguments shows them as one. */
async function argumentsOf(entry: string): Promise<string[]> {
  const words = (await procText(`${entry}/cmdline`)).split("\0").filter((word) => word !== "");
  return words.length === 1 ? words.flatMap((title) => title.split(" ")) : words;
}
