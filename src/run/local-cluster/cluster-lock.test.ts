// @isolated
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { afterEach, beforeEach, expect, test } from "vitest";
import { HAS_PROC } from "../../../test/support/harness/process-table.ts";
import { realDisk } from "../../host/real/disk.ts";
import { tryLock } from "../../host/real/files/file-lock.ts";
import { ClusterLock, runningCluster } from "./cluster-lock.ts";

let directory: string;
let path: string;
beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), "odradek-lock-"));
  path = join(directory, "odradek.lock");
});
afterEach(() => fs.rmSync(directory, { recursive: true }));

/** Left by a killed supervisor; another process may have its id by now. */
const canIdentify = HAS_PROC || process.platform !== "linux";
const STALE = '{"pid":1,"nodes":{"1":1},"system":"linux"}';

test("a missing or stale lock file means that no cluster runs", async () => {
  expect(await runningCluster(directory)).toBeUndefined();
  fs.writeFileSync(path, STALE);
  expect(await runningCluster(directory)).toBeUndefined();
});

test.runIf(canIdentify)("the lock file names its holder at once, and a second supervisor is refused", async () => {
  fs.writeFileSync(path, STALE);
  const lock = await ClusterLock.take(realDisk, directory);
  expect(await runningCluster(directory)).toEqual({ pid: process.pid, nodes: {} });
  await expect(ClusterLock.take(realDisk, directory)).rejects.toMatchObject({
    code: "ERR_CLUSTER_RUNNING",
    message: expect.stringContaining(`process ${process.pid}`) as string,
  });
  lock.publish(
    new Map([
      [1, 10_000],
      [2, 10_001],
    ]),
  );
  lock.publish(new Map([[2, 10_001]]));
  expect(await runningCluster(directory)).toEqual({ pid: process.pid, nodes: { 2: 10_001 } });
  await lock.release();
  expect(await runningCluster(directory)).toBeUndefined();
});

test.runIf(canIdentify)("a partly written lock file does not count as unlocked", async () => {
  const lock = await ClusterLock.take(realDisk, directory);
  for (const half of ["", '{"pid":12', '{"pid":12,"nodes":{}}}']) {
    fs.writeFileSync(path, half);
    const running = runningCluster(directory);
    setTimeout(() => lock.publish(new Map()), 20);
    expect(await running).toEqual({ pid: process.pid, nodes: {} });
  }
  await lock.release();
});

test("checking the lock does not prevent taking it", async () => {
  fs.writeFileSync(path, "");
  const looking = fs.openSync(path, "r");
  expect(tryLock(looking, { shared: true })).toBe(true);
  expect(await runningCluster(directory)).toBeUndefined();
  const taken = ClusterLock.take(realDisk, directory);
  setTimeout(() => fs.closeSync(looking), 20);
  await (await taken).release();
});

test.runIf(process.platform === "linux")("a process id that does not hold the lock is never reported", async () => {
  const lock = await ClusterLock.take(realDisk, directory);
  fs.writeFileSync(path, JSON.stringify({ pid: process.ppid, nodes: { 1: process.ppid }, system: "linux" }));
  expect(await runningCluster(directory)).toEqual({ pid: undefined, nodes: {} });
  await expect(ClusterLock.take(realDisk, directory)).rejects.toThrow("is already running, and its supervisor is not");
  await lock.release();
});

test("on macOS, the process ids that a container has recorded are not reported", async () => {
  const lock = await ClusterLock.take(realDisk, directory);
  const { platform } = process;
  Object.defineProperty(process, "platform", { value: "darwin" });
  try {
    lock.publish(new Map());
    expect(await runningCluster(directory)).toEqual({ pid: process.pid, nodes: {} });
    fs.writeFileSync(path, JSON.stringify({ pid: 7, nodes: { 1: 8 }, system: "linux" }));
    expect(await runningCluster(directory)).toEqual({ pid: undefined, nodes: {} });
  } finally {
    Object.defineProperty(process, "platform", { value: platform });
    await lock.release();
  }
});
