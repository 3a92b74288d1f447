import fs from "node:fs";
import { dirname } from "node:path";
import { decodeMountPath } from "../../lib/text/mount-path.ts";

const TABLE = "/proc/self/mountinfo";
/** The ends of the paths at which engines keep anonymous volumes, whose names are random, and Kubernetes an emptyDir. */
const TEMPORARY_SOURCE = /\/volumes\/([\da-f]{64}(\/_data)?$|kubernetes\.io~empty-dir\/)/;

export interface Mount {
  readonly point: string;
  readonly isReadOnly: boolean;
  /** Whether it goes with its container or pod: the root, a tmpfs, an anonymous volume or an emptyDir. */
  readonly isTemporary: boolean;
}

/** By mount point. */
export type Mounts = ReadonlyMap<string, Mount>;

export function parseMounts(table: string): Mounts {
  const mounts = new Map<string, Mount>();
  for (const line of table.split("\n")) {
    // A path may hold other white space, which the kernel does not escape.
    const [source, field, options] = line.split(" ").slice(3);
    if (source === undefined || field === undefined || options === undefined) continue;
    const point = decodeMountPath(field);
    const isTemporary = point === "/" || line.includes(" - tmpfs ") || TEMPORARY_SOURCE.test(source);
    mounts.set(point, { point, isReadOnly: options.startsWith("ro"), isTemporary });
  }
  return mounts;
}

export function readMounts(): Mounts {
  return parseMounts(fs.existsSync(TABLE) ? fs.readFileSync(TABLE, "utf8") : "");
}

/** The mount that holds a path, which must be absolute and free of links. */
export function mountOf(path: string, mounts: Mounts = readMounts()): Mount {
  let point = path;
  while (point !== dirname(point) && !mounts.has(point)) point = dirname(point);
  return mounts.get(point) ?? { point, isReadOnly: false, isTemporary: true };
}
