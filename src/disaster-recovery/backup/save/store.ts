import { posix } from "node:path";
import type { Disk, File, FileLock } from "../../../host/disk.ts";
import { makeDirectoryDurably } from "../../../host/durable-directory.ts";
import { syncFile } from "../../../host/durable-file.ts";
import type { Host } from "../../../host/host.ts";
import { extendCrc32c } from "../../../kafka/records/crc.ts";
import { ignoreOperational, OperationalError } from "../../../lib/error.ts";
import { forEach } from "../../../lib/async/for-each.ts";
import {
  encodeJson,
  MANIFEST,
  MANIFEST_COPY,
  readManifest,
  recordFilePath,
  USERS,
  writeJson,
  type Manifest,
  type PartitionCopy,
  type RecordFile,
} from "../format/manifest.ts";
import { mayGrow } from "../format/snapshots.ts";
import type { Remote } from "../remote/remote.ts";
import type { BatchesToStore } from "./committed-batches.ts";
import { saveIdleRun } from "./idle-run.ts";

export const LOCK = "backup.lock";
/** What a directory without a manifest may hold: a file system's own entry, and what a first run writes before it. */
const BEFORE_MANIFEST = new Set(["lost+found", LOCK, `${MANIFEST}.tmp`, USERS, `${USERS}.tmp`]);
export const FILE_BYTES = 128 * 1024 * 1024;
/** A file that has grown is uploaded again, so this bounds what a run sends twice for each partition. */
const REUPLOADED_BYTES_MAX = 1024 * 1024;
const CHECKPOINT_INTERVAL_MS = 5000;
/** A large manifest is stored less often, so that copying gets this many times as long as encoding it. */
const COPYING_PER_ENCODING = 10;
const SYNCS_AT_ONCE = 8;

/** What happens to the files later, which decides when a partition begins a new one. */
export interface Upkeep {
  /** Snapshots can take hours, so this may upload the run's records first. The backup is locked, and all of it is saved. */
  readonly beforeSnapshots?: (() => Promise<void>) | undefined;
  /** For how long records stay after the source has deleted them. Default: for ever. */
  readonly keepMs?: number | undefined;
  /** The numbers of the copies that a standby has applied. Only these are pruned, but also by an incomplete run. */
  readonly appliedCopies?: ReadonlySet<number>;
  /** Whether `keepMs` also applies to the earlier versions of the metadata. */
  readonly prunesVersions?: boolean;
  /** Asked for each partition that needs a snapshot, with the bytes to read. One that it refuses waits for a later run. */
  readonly admitSnapshot?: (directory: string, bytes: number) => boolean;
  /** Whether a run that finds nothing new may store only its time. An upload would not include that. */
  readonly savesIdleRuns?: boolean;
  /** Where the backup is uploaded after the run. */
  readonly remote?: Remote | undefined;
}

/** Throws ERR_BACKUP if the directory is in use. */
export async function lockBackup(disk: Disk, root: string): Promise<FileLock> {
  const lock = await disk.lock(`${root}/${LOCK}`);
  if (lock === undefined) throw refusal(`another backup is writing to ${root}. Wait for it to finish`);
  return lock;
}

/**
 * A backup directory that is locked for writing. `manifest` counts only bytes that have been written, and a checkpoint
 * stores it only after they are on the disk. So the stored manifest is true whenever the process or machine stops.
 */
export class Store {
  readonly root: string;
  readonly manifest: Manifest;
  readonly #host: Host;
  readonly #lock: FileLock;
  readonly #upkeep: Upkeep;
  #unsyncedFiles = new Set<string>();
  #unsyncedDirectories = new Set<string>();
  /** Stays rejected after a failure, because a second fsync could hide the loss of the first. */
  #checkpoints: Promise<void> = Promise.resolve();
  #failure: { readonly error: unknown } | undefined;
  #dueMs = Infinity;

  private constructor(host: Host, root: string, manifest: Manifest, lock: FileLock, upkeep: Upkeep) {
    this.#host = host;
    this.root = root;
    this.manifest = manifest;
    this.#lock = lock;
    this.#upkeep = upkeep;
  }

  /** Throws ERR_BACKUP if the directory is in use, or holds other files or another cluster's backup. */
  static async open(host: Host, root: string, clusterId: string | null, upkeep: Upkeep): Promise<Store> {
    const { disk } = host;
    await makeDirectoryDurably(disk, root);
    const names = (await disk.readDirectory(root)).map(({ name }) => name);
    const other = names.find((name) => !BEFORE_MANIFEST.has(name));
    if (other !== undefined && !names.includes(MANIFEST) && !names.includes(MANIFEST_COPY))
      throw refusal(`${root} holds ${other}, but no ${MANIFEST}. Choose a new or empty directory`);
    const lock = await lockBackup(disk, root);
    try {
      const manifest = (await readManifest(disk, root)) ?? emptyManifest(host, clusterId);
      if (manifest.clusterId !== clusterId)
        throw refusal(
          `${root} is a backup of cluster ${manifest.clusterId}, and this is cluster ${clusterId}. Choose another directory`,
        );
      return new Store(host, root, manifest, lock, upkeep);
    } catch (error) {
      await lock.release();
      throw error;
    }
  }

  /** `generation` is for the files of a snapshot. */
  writerFor(directory: string, copy: PartitionCopy, generation?: number): PartitionWriter {
    return this.writerAt({ directory, copy, current: fileToContinue(copy, this.#upkeep), generation });
  }

  writerAt(start: WriterStart): PartitionWriter {
    return new PartitionWriter(this.#host, start, (path, isNew) => this.#written(path, isNew));
  }

  checkpoint(): Promise<void> {
    this.#dueMs = Infinity;
    return (this.#checkpoints = this.#checkpoints.then(() => this.#save()));
  }

  /** Takes the place of a checkpoint if only time has passed since the last one. Otherwise returns false. */
  async saveIfIdle(): Promise<boolean> {
    const { disk } = this.#host;
    await this.#checkpoints;
    // An interrupted checkpoint may have left the copy behind.
    const [own, copy] = await Promise.all(
      [MANIFEST, MANIFEST_COPY].map((name) => disk.readFile(`${this.root}/${name}`).catch(ignoreOperational)),
    );
    return own !== undefined && copy?.equals(own) === true && saveIdleRun(disk, this.root, MANIFEST, this.manifest);
  }

  async close(): Promise<void> {
    await this.#checkpoints.catch(ignoreOperational);
    await this.#lock.release();
  }

  #written(path: string, isNew: boolean): void {
    if (this.#failure !== undefined) throw this.#failure.error;
    this.#unsyncedFiles.add(path);
    if (isNew)
      for (let at = path; at.length > this.root.length;) this.#unsyncedDirectories.add((at = posix.dirname(at)));
    if (this.#host.clock.monotonicMs() >= this.#dueMs)
      this.checkpoint().catch((error: unknown) => void (this.#failure = { error }));
  }

  async #save(): Promise<void> {
    const { disk, clock } = this.#host;
    const startMs = clock.monotonicMs();
    const encoded = encodeJson(this.manifest);
    const encodingMs = clock.monotonicMs() - startMs;
    const [files, directories] = [[...this.#unsyncedFiles], [...this.#unsyncedDirectories]];
    this.#unsyncedFiles = new Set();
    this.#unsyncedDirectories = new Set();
    await forEach(files, SYNCS_AT_ONCE, (path) => syncFile(disk, path));
    await forEach(directories, SYNCS_AT_ONCE, (path) => disk.syncDirectory(path));
    for (const name of [MANIFEST, MANIFEST_COPY]) await writeJson(disk, this.root, name, encoded);
    this.#dueMs = clock.monotonicMs() + Math.max(CHECKPOINT_INTERVAL_MS, COPYING_PER_ENCODING * encodingMs);
  }
}

/** The partition's last file, unless this run should begin a new one. */
function fileToContinue(copy: PartitionCopy, { keepMs, remote }: Upkeep): RecordFile | undefined {
  const { files, sourceStart = 0 } = copy;
  const last = files.at(-1);
  if (last === undefined || !mayGrow(copy, last)) return undefined;
  // Only whole files are pruned, so a slow topic's file must end once the source has begun to delete its records.
  const awaitsPruning = keepMs !== undefined && last.offset < sourceStart;
  const isCostlyToUpload = remote !== undefined && last.bytes >= REUPLOADED_BYTES_MAX;
  return awaitsPruning || isCostlyToUpload ? undefined : last;
}

interface WriterStart {
  readonly directory: string;
  readonly copy: PartitionCopy;
  readonly current: RecordFile | undefined;
  readonly generation: number | undefined;
}

/** Appends to one partition's files. One call at a time. */
export class PartitionWriter {
  readonly #host: Host;
  readonly #directory: string;
  readonly #copy: PartitionCopy;
  readonly #generation: number | undefined;
  readonly #onWritten: (path: string, isNew: boolean) => void;
  #current: RecordFile | undefined;
  #file: File | undefined;

  constructor(
    host: Host,
    { directory, copy, current, generation }: WriterStart,
    onWritten: (path: string, isNew: boolean) => void,
  ) {
    this.#host = host;
    this.#directory = directory;
    this.#copy = copy;
    this.#generation = generation;
    this.#current = current;
    this.#onWritten = onWritten;
  }

  async append({ chunks, bytes, records, last, next }: BatchesToStore): Promise<void> {
    const copy = this.#copy;
    if (last !== undefined) {
      const current = this.#current;
      const isNew = current === undefined || current.bytes >= FILE_BYTES;
      // The name depends only on the manifest, so a file that an interrupted run began is used again.
      const name = { offset: (copy.last?.offset ?? -1) + 1, generation: this.#generation };
      const entry: RecordFile = isNew ? { ...name, bytes: 0, records: 0, crc32c: 0 } : current;
      const path = recordFilePath(this.#directory, entry);
      const file = this.#file?.path === path ? this.#file : await this.#open(path, entry.bytes);
      const writing = file.write(chunks, entry.bytes);
      const crc = chunks.reduce((sum, chunk) => extendCrc32c(sum, chunk), entry.crc32c);
      await writing;
      this.#onWritten(path, isNew);
      entry.crc32c = crc;
      entry.bytes += bytes;
      entry.records += records;
      entry.goneForMs = undefined;
      if (isNew) copy.files.push(entry);
      this.#current = entry;
      copy.last = last;
    }
    copy.next = next;
  }

  /** Gives a full disk its space back. Only for files that no manifest names. They stay, because a checkpoint may be syncing them. */
  async discard(): Promise<void> {
    await this.#file?.truncate(0);
    for (const entry of this.#copy.files) await this.#open(recordFilePath(this.#directory, entry), 0);
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }

  async #open(path: string, bytes: number): Promise<File> {
    const { disk } = this.#host;
    await this.close();
    if (bytes === 0) await disk.makeDirectory(this.#directory);
    this.#file = await disk.open(path, bytes === 0 ? "private" : "update");
    if (this.#file.sizeSync() > bytes) await this.#file.truncate(bytes);
    return this.#file;
  }
}

function emptyManifest({ random }: Host, clusterId: string | null): Manifest {
  const id = random.bytes(16).toString("hex");
  return {
    id,
    clusterId,
    startedMs: 0,
    reports: [],
    versions: [],
    readMs: {},
    topics: [],
    users: [],
    acls: [],
    quotas: [],
    groupConfigs: [],
  };
}

function refusal(message: string): OperationalError {
  return new OperationalError("ERR_BACKUP", message);
}
