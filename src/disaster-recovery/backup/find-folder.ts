import type { Disk } from "../../host/disk.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import { joined } from "../../lib/text/printable.ts";
import { counted, timeText } from "../../lib/text/wording.ts";
import { contentsOf } from "./check.ts";
import { MANIFEST, MANIFEST_COPY, readManifest } from "./format/manifest.ts";

/**
 * A scheduled backup has a folder for each cluster. Returns the only such folder in `directory`, or else `directory` itself,
 * about which the caller's own errors say more. Throws ERR_BACKUP if there are several.
 */
export async function findBackupFolder(disk: Disk, directory: string): Promise<string> {
  if (await isBackup(disk, directory)) return directory;
  const entries = (await disk.readDirectory(directory).catch(ignoreOperational)) ?? [];
  const folders: string[] = [];
  for (const name of entries.map((entry) => entry.name).toSorted())
    if (await isBackup(disk, `${directory}/${name}`)) folders.push(`${directory}/${name}`);
  if (folders.length <= 1) return folders[0] ?? directory;
  // After a disaster, the running cluster's own backup is the empty one. So none is preferred.
  const choices = await Promise.all(folders.map((folder) => choiceText(disk, folder)));
  throw new OperationalError(
    "ERR_BACKUP",
    joined([`${directory} holds ${folders.length} backups. Name one of them:`, ...choices], "\n  "),
  );
}

async function isBackup(disk: Disk, directory: string): Promise<boolean> {
  const stats = [MANIFEST, MANIFEST_COPY].map((name) => disk.stat(`${directory}/${name}`).catch(ignoreOperational));
  return (await Promise.all(stats)).some((stat) => stat !== undefined);
}

async function choiceText(disk: Disk, folder: string): Promise<string> {
  const manifest = await readManifest(disk, folder).catch(ignoreOperational);
  if (manifest === undefined) return `${folder} (cannot be read)`;
  const { topics, records } = contentsOf(manifest);
  return `${folder} (${timeText(manifest.startedMs)}, ${counted(topics, "topic")}, ${counted(records, "record")})`;
}
