// @isolated
import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { HAS_PROC } from "../../../../test/support/harness/process-table.ts";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { reportSkipped } from "../../../../test/support/harness/skipped.ts";
import { realDisk } from "../disk.ts";

const CONTENT = randomBytes(300_001);

function written(): string {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const path = join(directory.path, "file");
  writeFileSync(path, CONTENT);
  return path;
}

test("reads any range, also of bytes that are not on the disk yet", async () => {
  const path = written();
  const ranges = [
    [0, 4096],
    [5, 10],
    [4090, 100_000],
    [299_000, 8192],
    [300_001, 10],
    [400_000, 10],
  ];
  await Promise.all(
    ranges.map(async ([position, length]) => {
      const into = Buffer.alloc(length);
      const count = await realDisk.readUncached(path, into, position);
      expect(into.subarray(0, count).equals(CONTENT.subarray(position, position + length))).toBe(true);
    }),
  );
  await expect(realDisk.readUncached(`${path}.gone`, Buffer.alloc(1), 0)).rejects.toMatchObject({ code: "ENOENT" });
});

test.runIf(HAS_PROC)("falls back to an ordinary read where O_DIRECT is refused", async () => {
  const into = Buffer.alloc(5);
  await realDisk.readUncached("/proc/self/status", into, 0);
  expect(into.toString()).toBe("Name:");
});

test.runIf(process.platform === "linux")("leaves the page cache alone", async ({ skip }) => {
  const path = written();
  const cached = () => execFileSync("fincore", ["-nbo", "RES", path], { encoding: "utf8" }).trim();
  spawnSync("dd", [`of=${path}`, "oflag=nocache", "conv=notrunc,fdatasync", "count=0"]);
  if (spawnSync("fincore", [path]).status !== 0 || cached() !== "0") {
    reportSkipped("the uncached read: it needs fincore, and a file system whose cache can be emptied");
    skip();
  }
  expect(await realDisk.readUncached(path, Buffer.alloc(200_000), 77)).toBe(200_000);
  expect(cached()).toBe("0");
});
