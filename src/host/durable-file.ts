import type { Disk } from "./disk.ts";

/**
 * Replaces a file atomically, so that a crash leaves the old content or the new: writes `.tmp`, fsyncs it, renames it
 * and fsyncs the directory.
 */
export async function replaceFile(
  disk: Disk,
  directory: string,
  name: string,
  chunks: readonly Buffer[],
  mode: "truncate" | "private" = "truncate",
): Promise<void> {
  const path = `${directory}/${name}`;
  const file = await disk.open(`${path}.tmp`, mode);
  try {
    await file.write(chunks, 0);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(`${path}.tmp`, path);
  await disk.syncDirectory(directory);
}

export function replaceTextFile(
  disk: Disk,
  directory: string,
  name: string,
  text: string,
  mode?: "private",
): Promise<void> {
  return replaceFile(disk, directory, name, [Buffer.from(text)], mode);
}

/** Makes a file's content durable, but not its directory entry. Creates an empty file if there is none. */
export async function syncFile(disk: Disk, path: string): Promise<void> {
  const file = await disk.open(path, "write");
  try {
    await file.sync();
  } finally {
    await file.close();
  }
}

/** For a small file that a crash may leave empty or stale: neither atomic nor durable. */
export function writeFileSync(disk: Disk, path: string, content: Buffer): void {
  const file = disk.openSync(path, "truncate");
  try {
    file.writeSync([content], 0);
  } finally {
    file.closeSync();
  }
}
