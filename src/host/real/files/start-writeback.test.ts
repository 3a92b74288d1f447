// @isolated
import { closeSync, openSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { reportSkipped } from "../../../../test/support/harness/skipped.ts";
import { realDisk } from "../disk.ts";
import { realHost } from "../host.ts";
import { hasSystemCalls, libcFunction } from "../system-calls.ts";

const MIB = 1024 * 1024;
const SYS_CACHESTAT = 451;
const EXT4_AND_XFS = [0xef53, 0x5846_5342];

function written(disk = realDisk) {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const file = disk.openSync(join(directory.path, "file"), "write");
  // Beyond 4 GiB, so that a position of 32 bits would miss.
  const position = 2 ** 32 + MIB;
  file.writeSync([Buffer.alloc(MIB + 100, 1)], position);
  return { file, position };
}

/** Undefined before Linux 6.5. */
function pagesOf(fd, position, length) {
  const syscall = libcFunction("long syscall(long number, long fd, void *range, void *result, long flags)");
  const result = new BigUint64Array(5);
  if (syscall(SYS_CACHESTAT, fd, BigUint64Array.from([position, length], BigInt), result, 0) !== 0) return undefined;
  return { cached: Number(result[0]), dirty: Number(result[1]) };
}

test.runIf(hasSystemCalls)("the range's pages stay in the cache, and are no longer dirty", async ({ skip }) => {
  vi.stubEnv("ODRADEK_ALLOW_SYNC_FILE_RANGE", "yes");
  const { file, position } = written(realHost({ logLevel: "silent" }).disk);
  const fd = openSync(file.path, "r");
  onTestFinished(() => file.close().then(() => closeSync(fd)));
  const pages = () => pagesOf(fd, position, MIB);
  const before = pages();
  if (before === undefined || !EXT4_AND_XFS.includes(statfsSync(file.path).type)) {
    reportSkipped("the test of writeback: it needs cachestat, and a temporary directory on ext4 or XFS");
    skip();
  }
  await file.startWriteback(position, MIB);
  expect(pages()).toEqual({ cached: before.cached, dirty: 0 });
});

test("the file may be written and closed meanwhile, and a call that fails is ignored", async () => {
  const { file, position } = written();
  const started = file.startWriteback(position, MIB);
  file.writeSync([Buffer.alloc(100)], position + MIB + 100);
  await expect(file.startWriteback(-1, MIB)).resolves.toBeUndefined();
  file.closeSync();
  await expect(started).resolves.toBeUndefined();
});
