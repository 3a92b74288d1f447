import { posix } from "node:path";
import { historyDirectory } from "../format/history.ts";
import {
  partitionDirectory,
  recordFilePath,
  USERS,
  versionFileName,
  VERSIONS,
  type Manifest,
  type RecordFile,
} from "../format/manifest.ts";
import { allFilesOf } from "../format/snapshots.ts";
import type { Listing } from "./remote.ts";

/**
 * The names of a backup's files in its remote folder. Other content gets another name, so an upload never overwrites
 * what an earlier one needs. Each upload has a name too, and counts once its flag file exists.
 */

export interface StoredFile {
  readonly remoteName: string;
  readonly path: string;
  /** Missing for a JSON file, which carries its own checksum. */
  readonly entry?: RecordFile;
}

const BACKUP_FOLDER = /^[\da-f]{32}\/$/;
const DONE_FLAG = /^upload-\d{10}-[\da-f]{8}\.done$/;
const OWN_FILE = /^(upload-\d{10}-.+|(records|history)-[\d-]+\.log.*|metadata-\d+\.json.*)$/;

export function backupIds(listing: Listing): string[] {
  return [...listing.keys()].filter((name) => BACKUP_FOLDER.test(name)).map((name) => name.slice(0, -1));
}

/** The name of the last upload that finished. */
export function newestUpload(listing: Listing): string | undefined {
  const flags = [...listing.keys()].filter((name) => DONE_FLAG.test(name));
  return flags
    .map((name) => posix.parse(name).name)
    .toSorted()
    .at(-1);
}

/** The four random bytes keep its files apart from those of an upload that was interrupted. */
export function nextUpload(previous: string | undefined, randomBytes: Buffer): string {
  const number = Number(previous?.split("-")[1] ?? 0) + 1;
  return `upload-${String(number).padStart(10, "0")}-${randomBytes.toString("hex")}`;
}

export function doneFlagName(upload: string): string {
  return `${upload}.done`;
}

/** Includes the temporary files that a killed rclone leaves. */
export function isOwnFile(remoteName: string): boolean {
  return OWN_FILE.test(remoteName);
}

/** One of the files at the top of a backup, which every run replaces. */
export function topFile(root: string, upload: string, name: string): StoredFile {
  return { remoteName: `${upload}.${name}`, path: `${root}/${name}` };
}

/** All files that the manifest refers to. */
export function filesOf(
  root: string,
  upload: string,
  { topics, history = [], versions, users }: Manifest,
): StoredFile[] {
  const files: StoredFile[] = [];
  for (const topic of topics)
    for (const [index, partition] of topic.partitions.entries())
      for (const entry of allFilesOf(partition)) {
        const remoteName = `records-${topic.number}-${index}-${entry.offset}-${entry.bytes}-${entry.crc32c}.log`;
        files.push({ remoteName, path: recordFilePath(partitionDirectory(root, topic, index), entry), entry });
      }
  for (const entry of history) {
    const remoteName = `history-${entry.offset}-${entry.bytes}-${entry.crc32c}.log`;
    files.push({ remoteName, path: recordFilePath(historyDirectory(root), entry), entry });
  }
  for (const name of versions.slice(0, -1).map(versionFileName))
    files.push({ remoteName: `metadata-${name}`, path: `${root}/${VERSIONS}/${name}` });
  if (users.some(({ copied }) => copied)) files.push(topFile(root, upload, USERS));
  return files;
}
