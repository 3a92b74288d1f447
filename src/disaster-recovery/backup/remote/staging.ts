import type { Host } from "../../../host/host.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import {
  MANIFEST,
  MANIFEST_COPY,
  readManifestFile,
  readVerifiedJson,
  DamagedFile,
  type Manifest,
} from "../format/manifest.ts";
import { readRecordsAt } from "../format/record-files.ts";
import { topFile, type StoredFile } from "./layout.ts";
import type { Remote, RemoteOptions } from "./remote.ts";

/** Files pass through a directory inside the backup, where they have their remote names. They are verified on the way. */

export const STAGING = "transfer.tmp";
/** A batch ends with the file that reaches either limit. */
const BATCH_BYTES = 512 * 1024 * 1024;
const BATCH_FILES = 1000;

/** Runs `work` with an empty directory. The caller holds the backup's lock. */
export async function withStaging<T>(host: Host, root: string, work: (staging: string) => Promise<T>): Promise<T> {
  const parent = `${root}/${STAGING}`;
  // The rclone of a killed run may still be using that run's directory.
  const staging = `${parent}/${host.random.bytes(4).toString("hex")}`;
  await host.disk.removeDirectory(parent);
  await host.disk.makeDirectory(staging);
  try {
    return await work(staging);
  } finally {
    await host.disk.removeDirectory(parent);
  }
}

/** Stages a few files at a time, which bounds the space that a transfer needs. */
export async function inBatches(
  host: Host,
  { directory, onBytes }: RemoteOptions,
  files: readonly StoredFile[],
  move: (batch: readonly StoredFile[], staging: string) => Promise<void>,
): Promise<void> {
  const total = recordBytesOf(files);
  let done = 0;
  for (const batch of batchesOf(files)) {
    await withStaging(host, directory, (staging) => move(batch, staging));
    done += recordBytesOf(batch);
    onBytes?.(done, total);
  }
}

function* batchesOf(files: readonly StoredFile[]): Generator<StoredFile[]> {
  let batch: StoredFile[] = [];
  let bytes = 0;
  for (const file of files) {
    batch.push(file);
    bytes += file.entry?.bytes ?? 0;
    if (bytes < BATCH_BYTES && batch.length < BATCH_FILES) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}

export function recordBytesOf(files: readonly StoredFile[]): number {
  return files.reduce((sum, { entry }) => sum + (entry?.bytes ?? 0), 0);
}

/** Yields the bytes that count. Throws a DamagedFile, at the latest after the last chunk. */
export async function* verifiedChunks(host: Host, { path, entry }: StoredFile): AsyncGenerator<Buffer> {
  if (entry === undefined) yield await readVerifiedJson(host.disk, path);
  else yield* readRecordsAt(host, path, entry);
}

/** The copy has mode 600. Throws a DamagedFile. */
export async function copyVerified(host: Host, source: StoredFile, to: string): Promise<void> {
  const file = await host.disk.open(to, "private");
  try {
    let position = 0;
    for await (const chunk of verifiedChunks(host, source)) {
      await file.write([chunk], position);
      position += chunk.length;
    }
  } finally {
    await file.close();
  }
}

/** Reads the manifest of an upload, or else its second copy. */
export async function fetchManifest(host: Host, root: string, folder: Remote, upload: string): Promise<Manifest> {
  const fetchCopy = (name: string): Promise<Manifest> =>
    withStaging(host, root, async (staging) => {
      const { remoteName } = topFile(root, upload, name);
      await folder.get([remoteName], staging);
      return readManifestFile(host.disk, `${staging}/${remoteName}`).catch((error: unknown) => {
        throw error instanceof DamagedFile ? new DamagedFile(`${folder.path}/${remoteName}`, error.problem) : error;
      });
    });
  return (await fetchCopy(MANIFEST).catch(ignoreOperational)) ?? fetchCopy(MANIFEST_COPY);
}
