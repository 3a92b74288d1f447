import fs from "node:fs";
import { dirname } from "node:path";

const TABLE = "/proc/self/mountinfo";

/** The mount that holds a path, which must be absolute and free of links. */
export function mountOf(path: string): { point: string; isReadOnly: boolean } {
  const lines = fs.existsSync(TABLE) ? fs.readFileSync(TABLE, "utf8").trim().split("\n") : [];
  const mounts = new Map(lines.map((line) => line.split(" ")).map(([, , , , point, options]) => [point, options]));
  let point = path;
  while (point !== dirname(point) && !mounts.has(point)) point = dirname(point);
  return { point, isReadOnly: mounts.get(point)?.startsWith("ro") === true };
}
