import fs from "node:fs";
import { errorCode } from "../../../lib/error.ts";
import type { Disk, File } from "../../disk.ts";
import { blockFor } from "../process/block.ts";
import { needsSync } from "./disposable.ts";
import { must } from "../../../lib/assert.ts";

/** What Windows reports while another program, such as a virus scanner, has a file open. */
const IN_USE: ReadonlySet<string | undefined> = new Set(["EPERM", "EACCES", "EBUSY"]);
const RETRY_MS = [1, 5, 20, 50, 100, 200, 400, 800, 1600];

/**
 * A disk for Windows, which cannot rename a directory while a file below it is open. The file cache closes those files
 * first, and can do that only if no call is using them. So every call on an open file blocks, fsync included.
 */
export function windowsDisk(disk: Disk): Disk {
  const withFile = <T>(path: string, use: (file: File) => T): T => {
    const file = disk.openSync(path, "read");
    try {
      return use(file);
    } finally {
      file.closeSync();
    }
  };
  const openSync: Disk["openSync"] = (path, mode) => blockingFile(retried(() => disk.openSync(path, mode)));
  const renameSync: Disk["renameSync"] = (from, to) => retried(() => disk.renameSync(from, to));
  const removeSync: Disk["removeSync"] = (path) => retried(() => disk.removeSync(path));
  // Node.js cannot sync a directory here. NTFS journals names in order, so a power failure loses only the latest.
  const syncDirectorySync: Disk["syncDirectorySync"] = () => undefined;
  return {
    ...disk,
    open: (path, mode) => later(() => openSync(path, mode)),
    openSync,
    // A file with a limit is a user's, and may be a pipe.
    readFile: (path, bytesMax) =>
      bytesMax === undefined ? later(() => fs.readFileSync(path)) : disk.readFile(path, bytesMax),
    readUncached: (path, into, position) => later(() => withFile(path, (file) => file.readSync(into, position))),
    rename: (from, to) => later(() => renameSync(from, to)),
    renameSync,
    remove: (path) => later(() => removeSync(path)),
    removeSync,
    removeDirectory: (path) => fs.promises.rm(path, { force: true, recursive: true, maxRetries: 5 }),
    syncDirectory: (path) => later(() => syncDirectorySync(path)),
    syncDirectorySync,
  };
}

function blockingFile(file: File): File {
  const fd = must(file.fd, "the descriptor of a real file");
  const sync = (): Promise<void> => later(() => (needsSync(file.path) ? fs.fsyncSync(fd) : undefined));
  return {
    path: file.path,
    sizeSync: () => file.sizeSync(),
    read: (into, position) => later(() => file.readSync(into, position)),
    readSync: (into, position) => file.readSync(into, position),
    write: (chunks, position) => later(() => file.writeSync(chunks, position)),
    writeSync: (chunks, position) => file.writeSync(chunks, position),
    truncate: (size) => later(() => file.truncateSync(size)),
    truncateSync: (size) => file.truncateSync(size),
    sync,
    dataSync: sync,
    startWriteback: () => Promise.resolve(),
    close: () => later(() => file.closeSync()),
    closeSync: () => file.closeSync(),
  };
}

/** Makes the call at once, and settles in a later turn, so that a loop of calls does not starve the event loop. */
async function later<T>(call: () => T): Promise<T> {
  try {
    return call();
  } finally {
    await new Promise((resolve) => setImmediate(resolve));
  }
}

function retried<T>(call: () => T): T {
  for (const ms of RETRY_MS) {
    try {
      return call();
    } catch (error) {
      if (!IN_USE.has(errorCode(error))) throw error;
      blockFor(ms);
    }
  }
  return call();
}
