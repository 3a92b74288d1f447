import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { Disk } from "../../../host/disk.ts";
import { makeDirectoryDurably } from "../../../host/durable-directory.ts";
import { syncFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import { isOperational, OperationalError, toError } from "../../../lib/error.ts";
import { isComplete, summaryOf, type BackupSummary } from "../check.ts";
import {
  DamagedFile,
  encodeJson,
  ignoreDamage,
  MANIFEST,
  MANIFEST_COPY,
  readManifest,
  writeJson,
  type Manifest,
} from "../format/manifest.ts";
import { LOCK, lockBackup } from "../save/store.ts";
import { deleteUnlistedFiles } from "../prune/prune.ts";
import { describeBackups, findBackups, type Choice, type RemoteBackup } from "./find-backups.ts";
import { filesOf, newestUpload, type StoredFile } from "./layout.ts";
import type { Remote, RemoteOptions } from "./remote.ts";
import { copyVerified, fetchManifest, inBatches, recordBytesOf, STAGING, verifiedChunks } from "./staging.ts";

interface Downloaded {
  /** The backup's folder in the remote, and the bytes of the record files that this run fetched. */
  readonly downloaded: { readonly path: string; readonly bytes: number };
  readonly backup: BackupSummary;
  /** Whether the backup's last run was complete. */
  readonly complete: boolean;
  /** The files that did not arrive intact. */
  readonly problems: readonly string[];
}

const IN_EMPTY_DIRECTORY = new Set(["lost+found", LOCK, STAGING]);
const DOWNLOAD_FLAG = /^download-\w+(-\d+)?\.tmp$/;

/** Fetches the remote's only backup, or describes its several. The manifest comes last, so a part is never taken for a backup. */
export async function downloadBackup(host: Host, options: RemoteOptions): Promise<Downloaded | { choices: Choice[] }> {
  const { directory: root, remote } = options;
  const backups = await findBackups(remote);
  const [first] = backups;
  if (first === undefined)
    throw new OperationalError(
      "ERR_BACKUP_REMOTE",
      `${remote.path} holds no backup. Check the path, and the passwords if the remote is encrypted`,
    );
  await makeDirectoryDurably(host.disk, root);
  const lock = await lockBackup(host.disk, root);
  try {
    if (backups.length > 1) return { choices: await describeBackups(host, root, backups) };
    return await downloadLocked(host, options, first);
  } finally {
    await lock.release();
  }
}

async function downloadLocked(
  host: Host,
  options: RemoteOptions,
  { folder, upload }: RemoteBackup,
): Promise<Downloaded> {
  const { disk } = host;
  const { directory: root } = options;
  const manifest = await fetchManifest(host, root, folder, upload);
  await claimDirectory(disk, root, manifest);
  const files = filesOf(root, upload, manifest);
  const directories = new Set(files.map(({ path }) => posix.dirname(path)));
  for (const directory of directories) await makeDirectoryDurably(disk, directory);

  const missing: StoredFile[] = [];
  for (const file of files) if (!(await isFetched(host, file))) missing.push(file);
  const problems: string[] = [];
  await inBatches(host, options, missing, async (batch, staging) => {
    const failures = await fetchFiles(host, folder, batch, staging);
    // This also throws if the remote has become unreachable, which is no damage either.
    if (failures.length > 0 && newestUpload(await folder.list()) !== upload)
      throw new OperationalError(
        "ERR_BACKUP_REMOTE",
        `${folder.path} got a newer upload meanwhile. Run the download again`,
      );
    for (const failure of failures) problems.push(failure);
  });

  for (const directory of directories) await disk.syncDirectory(directory);
  const unfinished = problems.length > 0 ? unfinishedFlag(manifest) : undefined;
  if (unfinished !== undefined) await createFlag(disk, root, unfinished);
  // Also if some files are damaged, so that the other topics can be restored.
  const encoded = encodeJson(manifest);
  for (const name of [MANIFEST, MANIFEST_COPY]) await writeJson(disk, root, name, encoded);
  if (problems.length === 0) await deleteUnlistedFiles(disk, { root, manifest });
  for (const { name } of await disk.readDirectory(root))
    if (DOWNLOAD_FLAG.test(name) && name !== unfinished) await disk.remove(`${root}/${name}`);
  const downloaded = { path: folder.path, bytes: recordBytesOf(missing) };
  return { downloaded, backup: summaryOf(manifest), complete: isComplete(manifest), problems };
}

/** Creates the file by which a repeated download recognizes its own directory. */
async function claimDirectory(disk: Disk, root: string, manifest: Manifest): Promise<void> {
  const refusal = (what: string): Error =>
    new OperationalError("ERR_BACKUP", `${root} already holds ${what}. Download into a new or empty directory`);
  const claim = `download-${manifest.id}.tmp`;
  const present = await readManifest(disk, root);
  const names = (await disk.readDirectory(root)).map(({ name }) => name);
  if (present === undefined) {
    const other = names.find((name) => !IN_EMPTY_DIRECTORY.has(name));
    if (other !== undefined && !names.includes(claim)) throw refusal(other);
  } else {
    if (present.id !== manifest.id) throw refusal("another backup");
    const continuesDownload = names.includes(unfinishedFlag(present)) && present.startedMs <= manifest.startedMs;
    if (!continuesDownload && !isDeepStrictEqual(present, manifest)) throw refusal("another run of this backup");
  }
  await createFlag(disk, root, claim);
}

/** Stays beside the manifest of a download that lacks files. It names the run, so a backup into the directory voids it. */
function unfinishedFlag({ id, startedMs }: Manifest): string {
  return `download-${id}-${startedMs}.tmp`;
}

async function createFlag(disk: Disk, root: string, name: string): Promise<void> {
  await syncFile(disk, `${root}/${name}`);
  await disk.syncDirectory(root);
}

/** A JSON file is always fetched again: its checksum does not say which upload it is from. */
async function isFetched(host: Host, file: StoredFile): Promise<boolean> {
  if (file.entry === undefined) return false;
  let bytes = 0;
  try {
    for await (const chunk of verifiedChunks(host, file)) bytes += chunk.length;
  } catch (error) {
    ignoreDamage(error);
    return false;
  }
  return bytes === file.entry.bytes;
}

/** Moves each intact file to its place, and returns a line for each of the others. */
async function fetchFiles(
  host: Host,
  folder: Remote,
  files: readonly StoredFile[],
  staging: string,
): Promise<string[]> {
  const problems: string[] = [];
  try {
    await folder.get(
      files.map(({ remoteName }) => remoteName),
      staging,
    );
  } catch (error) {
    // rclone fails if it cannot decrypt one file, but still fetches the others.
    if (!isOperational(error)) throw error;
    problems.push(toError(error).message);
  }
  const verified = `${staging}/verified`;
  for (const file of files) {
    try {
      await copyVerified(host, { ...file, path: `${staging}/${file.remoteName}` }, verified);
      await syncFile(host.disk, verified);
      await host.disk.rename(verified, file.path);
    } catch (error) {
      if (!(error instanceof DamagedFile)) throw error;
      problems.push(`${file.path} was not fetched from ${folder.path}/${file.remoteName}: ${error.problem}.`);
    }
  }
  return problems;
}
