// @isolated
import { execFileSync } from "node:child_process";
import fs, { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterAll, expect, test } from "vitest";
import { createDisk } from "../disk.ts";
import { threadedWrites, type DataSync } from "./sync-thread.ts";

const directory = mkdtempSync(join(tmpdir(), "odradek-sync-"));
afterAll(() => rmSync(directory, { recursive: true }));

/** libuv's own maximum. */
const POOL_THREADS_MAX = 1024;
const poolThreads = Math.min(Number(process.env["UV_THREADPOOL_SIZE"] ?? 4), POOL_THREADS_MAX);

/** Blocks every thread of libuv's pool until released: opening a FIFO for reading waits for a writer. */
async function heldPool(): Promise<() => Promise<void>> {
  const pipes = Array.from({ length: poolThreads }, (_, at) => join(directory, `pipe-${at}`));
  execFileSync("mkfifo", pipes);
  const opened = pipes.map((path) => fs.promises.open(path, "r"));
  return async () => {
    const writers = pipes.map((path) => fs.openSync(path, "r+"));
    for (const file of await Promise.all(opened)) await file.close();
    for (const writer of writers) fs.closeSync(writer);
  };
}

/** Returns functions that have used the pool once and whose thread has started. */
function apart(fd: number): Promise<ReturnType<typeof threadedWrites>> {
  return new Promise((resolve) => {
    const calls = threadedWrites({ slowMs: 0, onServing: () => resolve(calls) });
    calls.dataSync(fd, () => undefined);
  });
}

function done(sync: DataSync, fd: number): Promise<void> {
  return new Promise((resolve, reject) => sync(fd, (error) => (error === null ? resolve() : reject(error))));
}

test.skipIf(process.platform === "win32")(
  "after a slow sync, syncs and writes no longer wait for the pool",
  async () => {
    const fd = fs.openSync(join(directory, "a"), "w");
    const { dataSync: sync, writev } = await apart(fd);
    const release = await heldPool();
    let throughPool = false;
    const pool = done(fs.fdatasync, fd).then(() => (throughPool = true));
    await done(sync, fd);
    await new Promise((resolve) => writev(fd, [Buffer.from("ab")], 0, resolve));
    expect(fs.readFileSync(join(directory, "a"), "utf8")).toBe("ab");
    expect(throughPool).toBe(false);
    await release();
    await pool;
    fs.closeSync(fd);
  },
);

test("reports a sync error to the caller, from the pool and from the thread, and the next sync works", async () => {
  const fd = fs.openSync(join(directory, "b"), "w");
  await expect(done(threadedWrites().dataSync, 999_999)).rejects.toMatchObject({ code: "EBADF" });
  const { dataSync: sync } = await apart(fd);
  await expect(done(sync, 999_999)).rejects.toMatchObject({ code: "EBADF" });
  await done(sync, fd);
  fs.closeSync(fd);
});

test("a file's writes, syncs and close stay in order with the sync thread", async () => {
  const other = fs.openSync(join(directory, "d"), "w");
  const disk = createDisk(await apart(other));
  const file = await disk.open(join(directory, "c"), "write");
  await Promise.all([
    file.write([Buffer.from("ab")], 0),
    file.dataSync(),
    file.write([Buffer.from("cd")], 2),
    file.dataSync(),
    file.close(),
  ]);
  expect((await disk.readFile(file.path)).toString()).toBe("abcd");
  fs.closeSync(other);
});
