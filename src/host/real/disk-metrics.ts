import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { resolve } from "node:path";
import { family, labels, type Family } from "../../lib/metrics.ts";
import type { Timers } from "../clock.ts";
import { within } from "../wait.ts";

const WAIT_MS_MAX = 1000;

/** The space on each directory's file system. A directory that cannot be examined in time has no samples. */
export function diskFamilies(timers: Timers, directories: readonly string[]): Family[] {
  const paths = [...new Set(directories.map((directory) => resolve(directory)))];
  const found = new Map<string, StatsFs | undefined>();
  /** A hung disk must not take another thread of the pool with each scrape. */
  const pending = new Set<string>();
  const examine = async (path: string): Promise<void> => {
    if (pending.has(path)) return;
    pending.add(path);
    const stats = statfs(path)
      .catch(() => undefined)
      .finally(() => pending.delete(path));
    found.set(path, await within(timers, WAIT_MS_MAX, stats));
  };
  const gauge = (name: string, help: string, blocks: "blocks" | "bavail"): Family =>
    family("gauge", name, help, function* () {
      for (const [directory, stats] of found)
        if (stats !== undefined) yield [labels({ directory }), stats[blocks] * stats.bsize];
    });
  return [
    {
      ...gauge("odradek_disk_size_bytes", "Size of a data directory's file system", "blocks"),
      prepare: () => Promise.all(paths.map(examine)),
    },
    gauge("odradek_disk_available_bytes", "Space that is left for a data directory", "bavail"),
  ];
}
