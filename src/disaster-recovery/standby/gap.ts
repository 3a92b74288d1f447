import type { Disk } from "../../host/disk.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import { ignoreCodes, ignoreOperational } from "../../lib/error.ts";

const OFFSET_GAP = "standby-offset-gap.txt";

/** For a rescue, which does not reach the standby. A full or read-only disk must not prevent the take-over. */
export async function saveOffsetGap(disk: Disk, root: string, offsetGap: number): Promise<void> {
  await replaceTextFile(disk, root, OFFSET_GAP, `${offsetGap}\n`, "private").catch(ignoreOperational);
}

/** Undefined if the take-over has not stored it. */
export async function readOffsetGap(disk: Disk, root: string): Promise<number | undefined> {
  const bytes = await disk.readFile(`${root}/${OFFSET_GAP}`).catch(ignoreCodes("ENOENT"));
  const text = bytes?.toString().trim() ?? "";
  return /^\d+$/.test(text) ? Number(text) : undefined;
}
