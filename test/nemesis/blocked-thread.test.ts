import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "../support/harness/processes.ts";
import { FaultyDisk } from "../support/outages/faulty-disk.ts";
import { canMountLoopDisk } from "../twins/loop-disk.ts";
import { SAMPLE_MS, withLongestBlock } from "../../bench/blocked.ts";

const WAIT_MS = 1000;

async function blockedMsOf(program: string) {
  const child = spawn("sh", ["-c", `echo; ${program}`]);
  const exited = once(child, "exit");
  await once(child.stdout, "data");
  const { blockedMs } = await withLongestBlock([child.pid], () => sleep(WAIT_MS, {}));
  child.kill("SIGKILL");
  return { blockedMs, exited };
}

test.each(["read line", "while :; do :; done"])("a thread in `%s` is not blocked", async (program) => {
  expect((await blockedMsOf(program)).blockedMs).toBe(SAMPLE_MS);
});

test.runIf(canMountLoopDisk())("a write to a frozen file system is", async () => {
  const directory = temporaryDirectory();
  const disk = new FaultyDisk(join(directory.path, "disk"));
  onTestFinished(async () => {
    await disk.heal();
    await disk.remove();
    directory.remove();
  });
  await disk.create();
  await disk.freeze();
  const { blockedMs, exited } = await blockedMsOf(`echo > ${disk.path}/file`);
  await disk.heal();
  await exited;
  expect(blockedMs).toBeGreaterThan(WAIT_MS / 4);
});
