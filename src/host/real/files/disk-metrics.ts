import { family, labels, type Family } from "../../../lib/metrics.ts";
import type { DiskSpace } from "../../disk.ts";
import type { Host } from "../../host.ts";
import { SpaceProbe } from "../../space-probe.ts";
import { absolutePath } from "../system.ts";

/** The space on each directory's file system. A directory that cannot be examined in time has no samples. */
export function diskFamilies(
  { timers, disk }: Pick<Host, "timers" | "disk">,
  directories: readonly string[],
): Family[] {
  const paths = [...new Set(directories.map((directory) => absolutePath(directory)))];
  const probe = new SpaceProbe(timers, disk);
  const found = new Map<string, DiskSpace | undefined>();
  const gauge = (name: string, help: string, field: keyof DiskSpace): Family =>
    family("gauge", name, help, function* () {
      for (const [directory, space] of found) if (space !== undefined) yield [labels({ directory }), space[field]];
    });
  return [
    {
      ...gauge("odradek_disk_size_bytes", "Size of a data directory's file system", "totalBytes"),
      prepare: () => Promise.all(paths.map(async (path) => found.set(path, await probe.of(path)))),
    },
    gauge("odradek_disk_available_bytes", "Space that is left for a data directory", "usableBytes"),
  ];
}
