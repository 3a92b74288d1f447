import { writeFileSync } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import { OperationalError } from "../../../lib/error.ts";
import { MANIFEST, MANIFEST_COPY, requireManifest, type Manifest } from "../format/manifest.ts";
import { lockBackup } from "../save/store.ts";
import { filesOf, isOwnFile, doneFlagName, newestUpload, nextUpload, topFile, type StoredFile } from "./layout.ts";
import { findLacking } from "./lineage.ts";
import type { Listing, Remote, RemoteOptions } from "./remote.ts";
import { copyVerified, fetchManifest, inBatches, recordBytesOf, withStaging } from "./staging.ts";

export interface Uploaded {
  /** The backup's folder in the remote. */
  readonly path: string;
  /** Of the record files that this run sent. */
  readonly bytes: number;
  /** When the last complete run that the remote copy now includes began. */
  readonly completeMs: number | undefined;
}

/** Brings the remote copy up to date. Wherever this stops, the remote has the earlier upload or this one in full. */
export async function uploadBackup(host: Host, options: RemoteOptions): Promise<Uploaded> {
  const lock = await lockBackup(host.disk, options.directory);
  try {
    return await uploadLocked(host, options);
  } finally {
    await lock.release();
  }
}

/** For a caller that holds the backup's lock. */
export async function uploadLocked(host: Host, options: RemoteOptions): Promise<Uploaded> {
  const { directory: root } = options;
  const manifest = await requireManifest(host.disk, root);
  const folder = options.remote.subfolder(manifest.id);
  const before = await folder.list();
  const previous = newestUpload(before);
  if (previous !== undefined) await requireSuccessor(host, root, manifest, folder, previous);

  const upload = nextUpload(previous, host.random.bytes(4));
  const manifests = [MANIFEST, MANIFEST_COPY].map((name) => topFile(root, upload, name));
  const files = [...filesOf(root, upload, manifest), ...manifests];
  const missing = await missingFrom(host, before, files);
  await inBatches(host, options, missing, async (batch, staging) => {
    for (const file of batch) await copyVerified(host, file, `${staging}/${file.remoteName}`);
    await folder.put(staging);
  });

  await requireArrival(host, folder, files, previous);
  await withStaging(host, root, (staging) => {
    writeFileSync(host.disk, `${staging}/${doneFlagName(upload)}`, Buffer.from("done\n"));
    return folder.put(staging);
  });

  // Nothing is deleted until the remote itself shows that this upload is the one that counts.
  await requireArrival(host, folder, files, upload);
  const needed = new Set(files.map(({ remoteName }) => remoteName));
  await folder.remove([...before.keys()].filter((name) => isOwnFile(name) && !needed.has(name)));
  return { path: folder.path, bytes: recordBytesOf(missing), completeMs: manifest.completeMs };
}

async function requireSuccessor(
  host: Host,
  root: string,
  local: Manifest,
  folder: Remote,
  upload: string,
): Promise<void> {
  const lacking = await findLacking(host, root, local, await fetchManifest(host, root, folder, upload));
  if (lacking === undefined) return;
  throw new OperationalError(
    "ERR_BACKUP_REMOTE",
    `${folder.path} has ${lacking} that ${root} lacks, so it is left as it is. The directory may be an old copy. ` +
      "Move it away, and either fetch the remote copy with --download or let the next run start a new backup",
  );
}

async function requireArrival(
  host: Host,
  folder: Remote,
  files: readonly StoredFile[],
  newest: string | undefined,
): Promise<void> {
  const listing = await folder.list();
  const missing = await missingFrom(host, listing, files);
  if (missing.length === 0 && newestUpload(listing) === newest) return;
  throw new OperationalError(
    "ERR_BACKUP_REMOTE",
    `${folder.path} does not list the files as they were uploaded. Make sure that nothing else writes to it`,
  );
}

/** A file of another size is left from an interrupted upload. */
async function missingFrom({ disk }: Host, listing: Listing, files: readonly StoredFile[]): Promise<StoredFile[]> {
  // A snapshot's file may equal one of the partition's own files, and then has the same name.
  const missing = new Map<string, StoredFile>();
  for (const file of files) {
    const bytes = file.entry?.bytes ?? (await disk.stat(file.path))?.size;
    if (bytes === undefined || listing.get(file.remoteName) !== bytes) missing.set(file.remoteName, file);
  }
  return [...missing.values()];
}
