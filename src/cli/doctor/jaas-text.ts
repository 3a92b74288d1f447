import process from "node:process";
import { USER_FILE_BYTES_MAX, type Disk } from "../../host/disk.ts";
import { ignoreOperational } from "../../lib/error.ts";
import { invalidTextIn, jaasPathOf } from "../../lib/java/jaas-file.ts";
import { environmentOf, type Unit } from "./systemd.ts";

/** Warns if a server's JAAS file is not UTF-8. `configured` is the file's location, if the server's config names one. */
export async function jaasTextWarnings(
  disk: Pick<Disk, "readFile">,
  unit: Unit | undefined,
  configured: string | undefined,
  absolute: (path: string) => string,
): Promise<string[]> {
  const path = jaasPathOf(configured, { ...(unit && (await environmentOf(unit))), ...process.env });
  if (path === undefined) return [];
  const bytes = await disk.readFile(absolute(path), USER_FILE_BYTES_MAX).catch(ignoreOperational);
  const warning = bytes && invalidTextIn(bytes, path);
  return warning === undefined ? [] : [warning];
}
