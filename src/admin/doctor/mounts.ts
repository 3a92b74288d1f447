import { posix } from "node:path";
import { decodeMountPath } from "../../lib/text/mount-path.ts";
import { shellWord } from "../../lib/text/shell-word.ts";
import { problem, type Finding } from "../finding.ts";
import type { DirectoryFacts } from "./facts.ts";

/** The drop-in of a service in which a deploy lists the mount points of its data. */
export const DISKS_DROP_IN = "odradek-disks.conf";

/** The texts of /etc/fstab, of the mount units and those drop-ins in /etc/systemd/system, and of /proc/self/mounts. */
export type MountTables = Readonly<Record<"fstab" | "units" | "mounted", string>>;

/** The mount point that is meant to hold `realPath`, if nothing is mounted there. */
export function missingMount(realPath: string, { fstab, units, mounted }: MountTables): string | undefined {
  const nearest = (points: readonly string[]): string | undefined =>
    points
      .map((point) => posix.join(point, "/"))
      .filter((point) => `${realPath}/`.startsWith(point))
      .toSorted((a, b) => b.length - a.length)[0];
  const ofUnits = Array.from(
    units.matchAll(/^\s*(?:Where|AssertPathIsMountPoint)\s*=\s*(\/.*?)\s*$/gm),
    ([, point = ""]) => point,
  );
  const [wanted, actual] = [nearest([...mountPoints(fstab), ...ofUnits]), nearest(mountPoints(mounted))];
  return wanted !== undefined && actual !== undefined && wanted.length > actual.length
    ? wanted.slice(0, -1)
    : undefined;
}

function mountPoints(table: string): string[] {
  return Array.from(table.matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm), ([, point = ""]) => decodeMountPath(point));
}

export function checkMounted({ path, missingMount: point }: Pick<DirectoryFacts, "path" | "missingMount">): Finding[] {
  if (point === undefined) return [];
  return [
    problem(
      "disk-not-mounted",
      `${path} belongs on the disk at ${point}, which is not mounted. A server there starts without its data, and fills another disk.`,
      "If that disk is gone for good, remove its line in /etc/fstab or its mount unit, " +
        `and /etc/systemd/system/*.service.d/${DISKS_DROP_IN}. ` +
        "Otherwise stop this node's services, mount it, and start them. If /etc/fstab has it:",
      `systemctl start ${shellWord(point)}`,
    ),
  ];
}
