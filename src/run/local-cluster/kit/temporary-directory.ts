import fs from "node:fs";
import { readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { realTimers } from "../../../host/real/clock.ts";
import { markDisposable } from "../../../host/real/files/disposable.ts";
import { tryLock } from "../../../host/real/files/file-lock.ts";
import { sleep } from "../../../host/wait.ts";
import { ignoreCodes, ignoreOperational, isOperational } from "../../../lib/error.ts";

const PREFIX = "odradek-kit-";
/** Locked for as long as the owner lives. Unlike a process id, a lock means the same in every container. */
const OWNER_FILE = "odradek.owner";
/** The nodes of a process that has just died may still be writing. */
const REMOVAL_PAUSES_MS = [100, 200, 300];

/** A directory that its owner removes, or else the next `removeAbandonedDirectories` after the owner has died. */
export class TemporaryDirectory {
  readonly path = fs.mkdtempSync(join(tmpdir(), PREFIX));
  readonly #unmark = markDisposable(this.path);
  readonly #fd: number;

  constructor() {
    // The file gets its name only once it is locked, so that nobody takes the directory for abandoned.
    const unnamed = join(this.path, `${OWNER_FILE}.new`);
    this.#fd = fs.openSync(unnamed, "wx");
    tryLock(this.#fd);
    fs.renameSync(unnamed, join(this.path, OWNER_FILE));
  }

  remove(): Promise<void> {
    this.#unmark();
    return removeLocked(this.path, this.#fd);
  }
}

/** Removes this user's directories whose owner has died. One that cannot be removed must not fail a test. */
export async function removeAbandonedDirectories(): Promise<void> {
  const names = (await readdir(tmpdir()).catch(ignoreOperational)) ?? [];
  await Promise.all(
    names
      .filter((name) => name.startsWith(PREFIX))
      .map((name) => removeIfAbandoned(join(tmpdir(), name)).catch(ignoreOperational)),
  );
}

async function removeIfAbandoned(path: string): Promise<void> {
  const status = fs.lstatSync(path);
  // Windows has no user ids, and a temporary folder for each user.
  if (!status.isDirectory() || status.uid !== (process.getuid?.() ?? status.uid)) return;
  const fd = fs.openSync(join(path, OWNER_FILE), fs.constants.O_RDWR | fs.constants.O_NOFOLLOW);
  if (tryLock(fd)) await removeLocked(path, fd);
  else fs.closeSync(fd);
}

/** The owner file goes last, so that an interrupted removal is finished later. */
async function removeLocked(path: string, fd: number): Promise<void> {
  try {
    const names = ((await readdir(path).catch(ignoreCodes("ENOENT"))) ?? []).filter((name) => name !== OWNER_FILE);
    await Promise.all(names.map((name) => removeTree(join(path, name))));
  } finally {
    // Windows cannot remove the directory of an open file.
    fs.closeSync(fd);
  }
  await removeTree(path);
}

/** The option `maxRetries` would wait on timers that the user's test may have faked. */
async function removeTree(path: string): Promise<void> {
  const remove = (): Promise<void> => rm(path, { recursive: true, force: true });
  for (const pauseMs of REMOVAL_PAUSES_MS) {
    try {
      return await remove();
    } catch (error) {
      if (!isOperational(error)) throw error;
      await sleep(realTimers(), pauseMs);
    }
  }
  await remove();
}
