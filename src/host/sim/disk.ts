import { assert } from "../../lib/assert.ts";
import { OperationalError, toError } from "../../lib/error.ts";
import type { Prng } from "../../lib/prng.ts";
import {
  SMALL_FILE_BYTES_MAX,
  withinLimit,
  type DirectoryEntry,
  type Disk,
  type DiskSpace,
  type File,
  type FileLock,
  type FileStat,
  type OpenMode,
} from "../disk.ts";
import { drawDelayUs } from "./fabric.ts";
import { diskError, FileSystem, type FileNode } from "./file-system.ts";
import { never, type Life } from "./life.ts";
import type { DiskOptions } from "./options.ts";
import { losePower } from "./power-loss.ts";
import { eventKinds, type Schedule } from "./schedule.ts";
import { WindowsRules } from "./windows-rules.ts";

const errorClasses = {
  open: "read",
  read: "read",
  list: "read",
  stat: "read",
  lock: "read",
  write: "write",
  truncate: "write",
  makeDirectory: "write",
  rename: "write",
  remove: "write",
  setModifiedTime: "write",
  sync: "sync",
  syncDirectory: "sync",
  writeback: "sync",
} as const;

/** An operation at the moment it takes effect. `index` numbers this disk's operations from 1. */
export interface DiskCall {
  readonly operation: keyof typeof errorClasses;
  readonly path: string;
  readonly index: number;
}

export type DiskOperationClass = (typeof errorClasses)[keyof typeof errorClasses];

export interface DiskHang {
  /** All of them by default. */
  readonly of?: readonly DiskOperationClass[];
  /** How long each operation takes; by default, until `thaw`. */
  readonly ms?: number;
  /** Only paths that start with this. */
  readonly under?: string;
  /** Whether a synchronous operation stops its process for as long, from the end of that turn. True by default. */
  readonly blocks?: boolean;
}

/** An asynchronous operation whose completion has not been reported yet. */
interface PendingOperation {
  readonly file: SimFile | undefined;
  done: boolean;
  run(): void;
  /** Applies part of the operation, for a process that dies during it. */
  runPart(prng: Prng): void;
}

/** A machine's disk, which survives restarts and power loss. Tests use the public members to inspect and corrupt it. */
export class SimDisk {
  readonly files: FileSystem;
  readonly options: DiskOptions;
  readonly schedule: Schedule;
  /** Fault hook that returns the error code for an operation: `(call) => (call.index === 7 ? "EIO" : undefined)`. */
  inject: ((call: DiskCall) => string | undefined) | undefined;
  /** Number of operations so far. */
  calls = 0;
  /** Number of operations that found no free thread. */
  readonly poolWaits: Record<DiskOperationClass, number> = { read: 0, write: 0, sync: 0 };
  /** Whether a power loss or a flipped bit may ever have changed what was written. */
  isHarmed = false;
  /** The capacities of directories that are mounted separately, by path. `options.capacityBytes` limits the rest. */
  readonly volumes = new Map<string, number>();
  readonly locks = new Map<string, Life>();
  readonly works = new Set<PendingOperation>();
  readonly latencies: Prng;
  readonly faults: Prng;
  readonly names: Prng;
  readonly #crashes: Prng;
  #readsEndUs = 0;
  #hang: DiskHang | undefined;
  #hung = new Set<() => void>();

  constructor(options: { schedule: Schedule; prng: Prng; disk: DiskOptions; wallMs: () => number }) {
    this.schedule = options.schedule;
    this.options = options.disk;
    this.latencies = options.prng.fork("latency");
    this.faults = options.prng.fork("faults");
    this.names = options.prng.fork("names");
    this.#crashes = options.prng.fork("crashes");
    this.files = new FileSystem({
      nowUs: () => options.schedule.nowUs,
      wallMs: options.wallMs,
      writebackUs: () => this.options.writebackMs * 1000,
    });
  }

  /** The file's content as a process would read it now, or undefined if there is no such file. */
  peek(path: string): Buffer | undefined {
    const node = this.files.find(path);
    return node?.kind === "file" ? contentOf(node) : undefined;
  }

  /** Makes `directory` a volume that has `bytes` left. */
  leaveFree(directory: string, bytes: number): void {
    this.volumes.set(directory, this.files.bytesUnder(directory) + bytes);
  }

  volumeOf(path: string): { readonly capacityBytes: number; readonly usedBytes: number } {
    let mountedBytes = 0;
    for (const [directory, capacityBytes] of this.volumes) {
      const usedBytes = this.files.bytesUnder(directory);
      if (`${path}/`.startsWith(`${directory}/`)) return { capacityBytes, usedBytes };
      mountedBytes += usedBytes;
    }
    return { capacityBytes: this.options.capacityBytes, usedBytes: this.files.usedBytes - mountedBytes };
  }

  /** Flips one bit at `position` (random by default) and returns the position. A sync does not repair it. */
  corrupt(path: string, position?: number): number {
    const file = this.files.file(path);
    assert(file.content.size > 0, `cannot corrupt empty file ${path}`);
    const at = position ?? this.faults.below(file.content.size);
    file.content.flipBit(at, this.faults.below(8));
    this.isHarmed = true;
    return at;
  }

  /** Operations that begin from now on hang, as on a frozen file system or a dying disk. */
  hang(hang: DiskHang = {}): void {
    this.#hang = hang;
  }

  thaw(): void {
    const hung = this.#hung;
    this.#hang = undefined;
    this.#hung = new Set();
    for (const resume of hung) resume();
  }

  /** If the operation hangs, returns true and calls `resume` when it ends. */
  holds(operation: DiskCall["operation"], path: string, isSynchronous: boolean, resume: () => void): boolean {
    if (this.#hang === undefined) return false;
    const { of, ms, under = "", blocks = true } = this.#hang;
    if (of?.includes(errorClasses[operation]) === false || !path.startsWith(under)) return false;
    if (isSynchronous && !blocks) return false;
    this.#hung.add(resume);
    if (ms !== undefined)
      this.schedule.at(this.schedule.nowUs + ms * 1000, eventKinds.world, 0, undefined, () => {
        if (this.#hung.delete(resume)) resume();
      });
    return true;
  }

  /** Returns when a read that begins now has its bytes. */
  transferEndUs(bytes: number): number {
    const durationUs = Math.ceil((1e6 * bytes) / this.options.readBytesPerSecond);
    return (this.#readsEndUs = Math.max(this.#readsEndUs, this.schedule.nowUs) + durationUs);
  }

  /** Returns the error to inject into this operation, if any. Draws one random number per call, whatever the rates. */
  check(operation: DiskCall["operation"], path: string): OperationalError | undefined {
    this.calls++;
    const rates = {
      read: this.options.readErrorsPerMillion,
      write: this.options.writeErrorsPerMillion,
      sync: this.options.syncErrorsPerMillion,
    };
    const drawn = this.faults.chance(rates[errorClasses[operation]], 1_000_000) ? "EIO" : undefined;
    const code = this.inject?.({ operation, path, index: this.calls }) ?? drawn;
    return code === undefined ? undefined : diskError(code, path);
  }

  /** Handles a process's death: each pending operation is applied fully, partly or not at all, in order per file. */
  endLife(life: Life): void {
    const stopped = new Set<SimFile>();
    for (const work of this.works) {
      if (work.done || (work.file !== undefined && stopped.has(work.file))) continue;
      const reached = this.faults.below(3);
      if (reached === 2) work.run();
      else {
        if (reached === 1) work.runPart(this.faults);
        if (work.file !== undefined) stopped.add(work.file);
      }
    }
    this.works.clear();
    for (const [path, holder] of this.locks) if (holder === life) this.locks.delete(path);
  }

  losePower(): void {
    this.isHarmed = true;
    losePower(this.files, this.#crashes, this.options);
  }
}

/** The disk as seen by one process. */
export class LifeDisk implements Disk {
  readonly #disk: SimDisk;
  readonly #life: Life;
  /** Exposed for leak checks. */
  readonly openFiles = new Set<File>();
  readonly windows: WindowsRules | undefined;
  #freeThreads: number;
  readonly #awaitingThread: (() => void)[] = [];

  constructor(options: { disk: SimDisk; life: Life }) {
    this.#disk = options.disk;
    this.#life = options.life;
    this.#freeThreads = options.disk.options.poolSize;
    this.windows = options.disk.options.windows ? new WindowsRules(options.disk.files) : undefined;
  }

  open(path: string, mode: OpenMode): Promise<File> {
    return this.later("open", path, () => this.#open(path, mode));
  }

  openSync(path: string, mode: OpenMode): File {
    return this.now("open", path, () => this.#open(path, mode));
  }

  readFile(path: string, bytesMax?: number): Promise<Buffer> {
    return this.later("read", path, () =>
      withinLimit(contentOf(this.#disk.files.file(this.#stored(path))), path, bytesMax),
    );
  }

  readSmallFileSync(path: string): Buffer | undefined {
    return this.now("read", path, () => {
      const file = this.#disk.files.file(this.#stored(path));
      return file.content.size > SMALL_FILE_BYTES_MAX ? undefined : contentOf(file);
    });
  }

  readUncached(path: string, into: Buffer, position: number): Promise<number> {
    return this.later("read", path, () => this.#disk.files.file(this.#stored(path)).content.read(into, position));
  }

  readDirectory(path: string): Promise<DirectoryEntry[]> {
    return this.later("list", path, () => this.#list(path));
  }

  readDirectorySync(path: string): DirectoryEntry[] {
    return this.now("list", path, () => this.#list(path));
  }

  stat(path: string): Promise<FileStat | undefined> {
    return this.later("stat", path, () => this.#stat(path));
  }

  space(path: string): Promise<DiskSpace> {
    return this.later("stat", path, () => {
      const { capacityBytes, usedBytes } = this.#disk.volumeOf(path);
      const totalBytes = Math.min(capacityBytes, 2 ** 40);
      return { totalBytes, usableBytes: Math.max(0, totalBytes - usedBytes) };
    });
  }

  statSync(path: string): FileStat | undefined {
    return this.now("stat", path, () => this.#stat(path));
  }

  makeDirectory(path: string): Promise<void> {
    return this.later("makeDirectory", path, () => this.#disk.files.makeDirectory(this.#stored(path)));
  }

  makeDirectorySync(path: string): void {
    this.now("makeDirectory", path, () => this.#disk.files.makeDirectory(this.#stored(path)));
  }

  rename(from: string, to: string): Promise<void> {
    return this.later("rename", from, () => this.#rename(from, to));
  }

  renameSync(from: string, to: string): void {
    this.now("rename", from, () => this.#rename(from, to));
  }

  remove(path: string): Promise<void> {
    return this.later("remove", path, () => this.#remove(path));
  }

  removeSync(path: string): void {
    this.now("remove", path, () => this.#remove(path));
  }

  removeDirectory(path: string): Promise<void> {
    const { files } = this.#disk;
    const remove = (part: (steps: number) => number): void => {
      const steps = files.removalSteps(this.#stored(path));
      for (const step of steps.slice(0, part(steps.length))) step();
    };
    const removeAll = (): void => {
      this.windows?.checkRemoveDirectory(this.#stored(path));
      remove((steps) => steps);
    };
    return this.later("remove", path, removeAll, { part: (prng) => remove((steps) => prng.below(steps + 1)) });
  }

  syncDirectory(path: string): Promise<void> {
    return this.later("syncDirectory", path, () => this.#disk.files.syncDirectory(this.#stored(path)));
  }

  syncDirectorySync(path: string): void {
    this.now("syncDirectory", path, () => this.#disk.files.syncDirectory(this.#stored(path)));
  }

  setModifiedTime(path: string, wallMs: number): Promise<void> {
    return this.later("setModifiedTime", path, () => {
      const node = this.#disk.files.find(this.#stored(path));
      if (node === undefined) throw diskError("ENOENT", path);
      node.modifiedMs = wallMs;
    });
  }

  lock(path: string): Promise<FileLock | undefined> {
    const { files, locks } = this.#disk;
    return this.later("lock", path, (): FileLock | undefined => {
      if (locks.has(path)) return undefined;
      this.#mustBeWritable(path);
      files.makeDirectory(path.slice(0, Math.max(0, path.lastIndexOf("/"))));
      files.create(path);
      const life = this.#life;
      locks.set(path, life);
      return {
        release: () => {
          if (locks.get(path) === life) locks.delete(path);
          return Promise.resolve();
        },
      };
    });
  }

  /** Runs an operation synchronously. */
  now<T>(operation: DiskCall["operation"], path: string, effect: () => T, options: EffectOptions = {}): T {
    if (!this.#life.alive)
      throw new OperationalError("ESHUTDOWN", `${path}: this process of ${this.#life.nodeName} has exited`);
    this.#disk.schedule.note(eventKinds.diskSync, this.#life.node, options.size ?? 0);
    options.file?.runQueued();
    if (this.#disk.holds(operation, path, true, () => this.#life.resume())) this.#life.held = true;
    return this.#checked(operation, path, effect, options.part);
  }

  /** Runs an operation after a random delay, and after all earlier operations on the same file. */
  later<T>(operation: DiskCall["operation"], path: string, effect: () => T, options: EffectOptions = {}): Promise<T> {
    const life = this.#life;
    if (!life.alive) return never();
    const { file, size, part } = options;
    const { works, options: rates, latencies, schedule } = this.#disk;
    return new Promise<T>((resolve, reject) => {
      let settle: () => void = () => undefined;
      const work: PendingOperation = {
        file,
        done: false,
        run: () => {
          work.done = true;
          try {
            const value = this.#checked(operation, path, effect, part);
            settle = () => resolve(value);
          } catch (thrown) {
            settle = () => reject(toError(thrown));
          }
        },
        runPart: (prng) => part?.(prng, "death"),
      };
      works.add(work);
      file?.queue.push(work);
      // On Windows the call blocks, and only its result comes later.
      if (this.windows !== undefined) {
        if (operation === "rename") work.run();
        file?.runQueued();
      }
      const arrive = (): void => {
        works.delete(work);
        if (file !== undefined) file.runQueued(work);
        else if (!work.done) work.run();
        settle();
        this.#freeThreads++;
        this.#awaitingThread.shift()?.();
      };
      const begin = (): void => {
        let atUs =
          schedule.nowUs +
          drawDelayUs(latencies, errorClasses[operation] === "sync" ? rates.syncMs : rates.latencyMs, rates);
        if (operation === "read" && size !== undefined) atUs = Math.max(atUs, this.#disk.transferEndUs(size));
        if (file !== undefined) atUs = file.nextUs = Math.max(file.nextUs, atUs);
        schedule.at(atUs, eventKinds.disk, life.node, life, arrive, size ?? 0);
      };
      const line = file?.held ?? [];
      const place = { begin, isHeld: true };
      const resume = (): void => {
        place.isHeld = false;
        while (line[0]?.isHeld === false) line.shift()?.begin();
      };
      line.push(place);
      const takeThread = (): void => {
        this.#freeThreads--;
        if (!this.#disk.holds(operation, path, false, resume)) resume();
      };
      if (this.#freeThreads > 0) return takeThread();
      this.#disk.poolWaits[errorClasses[operation]]++;
      this.#awaitingThread.push(takeThread);
    });
  }

  #list(path: string): DirectoryEntry[] {
    const { files, names } = this.#disk;
    const stored = this.#stored(path);
    const entries: DirectoryEntry[] = Array.from(files.directory(stored).entries, ([name, { kind }]) => ({
      name,
      kind,
    }));
    for (const name of this.windows?.deletePendingIn(stored) ?? []) entries.push({ name, kind: "file" });
    return names.shuffle(entries);
  }

  #stored(path: string): string {
    return this.windows?.resolve(path) ?? path;
  }

  #rename(from: string, to: string): void {
    const paths = [this.#stored(from), this.#stored(to)] as const;
    this.windows?.checkRename(...paths);
    this.#disk.files.rename(...paths);
  }

  #remove(path: string): void {
    const stored = this.#stored(path);
    this.windows?.removing(stored);
    this.#disk.files.remove(stored);
  }

  #stat(path: string): FileStat | undefined {
    const node = this.#disk.files.find(this.#stored(path));
    if (node === undefined) return undefined;
    return { kind: node.kind, size: node.kind === "file" ? node.content.size : 0, modifiedMs: node.modifiedMs };
  }

  #open(path: string, mode: OpenMode): File {
    const { files } = this.#disk;
    if (mode !== "read") this.#mustBeWritable(path);
    const stored = this.#stored(path);
    const node = mode === "read" || mode === "update" ? files.file(stored) : files.create(stored);
    this.windows?.opened(node);
    if (mode === "truncate" || mode === "private") files.truncate(node, 0);
    const file = new SimFile({ disk: this.#disk, owner: this, path, node, writable: mode !== "read" });
    this.openFiles.add(file);
    return file;
  }

  #checked<T>(operation: DiskCall["operation"], path: string, effect: () => T, part: EffectOptions["part"]): T {
    const isThere = operation === "makeDirectory" && this.#disk.files.find(path) !== undefined;
    if (errorClasses[operation] === "write" && !isThere) this.#mustBeWritable(path);
    const failure = this.#disk.check(operation, path);
    if (failure === undefined) return effect();
    part?.(this.#disk.faults, "failure");
    throw failure;
  }

  #mustBeWritable(path: string): void {
    if (this.#disk.options.readOnly) throw diskError("EROFS", path);
  }
}

interface EffectOptions {
  readonly file?: SimFile;
  /** Bytes, for the rolling hash. */
  readonly size?: number;
  /** The partial effect if the operation fails or the process dies during it. */
  readonly part?: (prng: Prng, why: "failure" | "death") => void;
}

class SimFile implements File {
  readonly path: string;
  /** Pending operations, oldest first. */
  queue: PendingOperation[] = [];
  /** World time at which the last queued operation takes effect. */
  nextUs = 0;
  /** A hung operation and those behind it. */
  readonly held: { readonly isHeld: boolean; begin(): void }[] = [];
  readonly #disk: SimDisk;
  readonly #owner: LifeDisk;
  readonly #node: FileNode;
  readonly #writable: boolean;
  #closed = false;
  /** Writes and truncations that are under way. */
  #changes = 0;

  constructor(options: { disk: SimDisk; owner: LifeDisk; path: string; node: FileNode; writable: boolean }) {
    this.#disk = options.disk;
    this.#owner = options.owner;
    this.path = options.path;
    this.#node = options.node;
    this.#writable = options.writable;
  }

  /** Runs queued operations up to and including `last`, or all of them. */
  runQueued(last?: PendingOperation): void {
    if (last?.done === true) return;
    for (let work = this.queue.shift(); work !== undefined; work = this.queue.shift()) {
      work.run();
      if (work === last) break;
    }
  }

  sizeSync(): number {
    this.#mustBeOpen(false);
    this.runQueued();
    return this.#node.content.size;
  }

  async read(into: Buffer, position: number): Promise<number> {
    this.#mustBeOpen(false);
    return this.#owner.later("read", this.path, ...this.#reading(into, position));
  }

  lend(): File {
    this.#mustBeOpen(false);
    return this;
  }

  readSync(into: Buffer, position: number): number {
    this.#mustBeOpen(false);
    return this.#owner.now("read", this.path, ...this.#reading(into, position));
  }

  async write(chunks: readonly Buffer[], position: number): Promise<void> {
    this.#mustBeOpen(true);
    return this.#changing(this.#owner.later("write", this.path, ...this.#writing(chunks, position)));
  }

  writeSync(chunks: readonly Buffer[], position: number): void {
    this.#mustBeOpen(true);
    this.#mustNotOvertake();
    this.#owner.now("write", this.path, ...this.#writing(chunks, position));
  }

  async truncate(size: number): Promise<void> {
    this.#mustBeOpen(true);
    return this.#changing(
      this.#owner.later("truncate", this.path, () => this.#disk.files.truncate(this.#node, size), { file: this }),
    );
  }

  truncateSync(size: number): void {
    this.#mustBeOpen(true);
    this.#mustNotOvertake();
    this.#owner.now("truncate", this.path, () => this.#disk.files.truncate(this.#node, size), { file: this });
  }

  async sync(): Promise<void> {
    this.#mustBeOpen(false);
    if (this.#owner.windows !== undefined && !this.#writable) throw diskError("EPERM", this.path);
    const lose = (prng: Prng, why: "failure" | "death"): void => {
      if (why === "failure")
        for (const change of this.#node.changes)
          if (change.state === "pending" && prng.chance(1, 2)) change.state = "lost";
    };
    return this.#owner.later("sync", this.path, () => this.#disk.files.sync(this.#node), { file: this, part: lose });
  }

  dataSync(): Promise<void> {
    return this.sync();
  }

  /** It only takes a thread, since a power loss may keep any of the unsynced writes anyway. */
  async startWriteback(_position: number, length: number): Promise<void> {
    this.#mustBeOpen(false);
    return this.#owner.later("writeback", this.path, () => undefined, { size: length });
  }

  async close(): Promise<void> {
    this.#close();
    // Pending operations on the file complete first.
    return this.#owner.later("stat", this.path, () => undefined, { file: this });
  }

  closeSync(): void {
    this.#mustNotOvertake();
    this.#close();
    this.runQueued();
  }

  async #changing(change: Promise<void>): Promise<void> {
    this.#changes++;
    try {
      await change;
    } finally {
      this.#changes--;
    }
  }

  /** Same assertion as on the real host, where the kernel would not order the operations. */
  #mustNotOvertake(): void {
    if (this.#changes > 0 && this.#owner.windows === undefined)
      assert(false, `a synchronous operation on ${this.path} would overtake ${this.#changes} asynchronous ones`);
  }

  #close(): void {
    this.#mustBeOpen(false);
    this.#closed = true;
    this.#owner.openFiles.delete(this);
    this.#owner.windows?.closed(this.#node);
  }

  #mustBeOpen(toWrite: boolean): void {
    if (this.#closed || (toWrite && !this.#writable)) throw diskError("EBADF", this.path);
  }

  #reading(into: Buffer, position: number): [() => number, EffectOptions] {
    const { content } = this.#node;
    const part = (prng: Prng): void => void content.read(into.subarray(0, prng.below(into.length + 1)), position);
    return [() => content.read(into, position), { file: this, size: into.length, part }];
  }

  #writing(chunks: readonly Buffer[], position: number): [() => void, EffectOptions] {
    const { files, options } = this.#disk;
    const size = chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    const part = (prng: Prng): void => {
      const length = prng.below(size + 1);
      if (!options.readOnly) files.write(this.#node, [Buffer.concat(chunks).subarray(0, length)], position);
    };
    const effect = (): void => {
      const { capacityBytes, usedBytes } = this.#disk.volumeOf(this.path);
      if (capacityBytes < Infinity && usedBytes + this.#node.content.growth(position, size) > capacityBytes) {
        const room = Math.max(0, capacityBytes - usedBytes);
        files.write(this.#node, [Buffer.concat(chunks).subarray(0, room)], position);
        throw diskError("ENOSPC", this.path);
      }
      files.write(this.#node, chunks, position);
    };
    return [effect, { file: this, size, part }];
  }
}

function contentOf({ content }: FileNode): Buffer {
  const bytes = Buffer.allocUnsafe(content.size);
  content.read(bytes, 0);
  return bytes;
}
