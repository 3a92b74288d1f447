import { spawnSync } from "node:child_process";
import { join } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";

const moduleUrl = (path) => JSON.stringify(pathToFileURL(join(packageRoot, "dist/src/host/real", path)).href);

/** Gives all its threads a filter that kills the process for sync_file_range, and starts a writeback. The numbers are x64's. */
const PROGRAM = `
  import { realDisk } from ${moduleUrl("disk.js")};
  import { libcFunction } from ${moduleUrl("system-calls.js")};
  const [PRCTL, SECCOMP, SYNC_FILE_RANGE, NO_NEW_PRIVS, SET_FILTER, ALL_THREADS] = [157, 317, 277, 38, 1, 1];
  const [LOAD, SKIP_UNLESS_EQUAL, RETURN, KILL, ALLOW] = [0x20, 0x01000015, 0x06, 0x80000000, 0x7fff0000];
  const filter = Uint32Array.of(LOAD, 0, SKIP_UNLESS_EQUAL, SYNC_FILE_RANGE, RETURN, KILL, RETURN, ALLOW);
  const address = libcFunction("uint64_t malloc(size_t bytes)")(filter.byteLength);
  libcFunction("void *memcpy(uint64_t to, void *from, size_t bytes)")(address, filter, filter.byteLength);
  const syscall = libcFunction("long syscall(long number, long a, long b, void *c, long d, long e)");
  syscall(PRCTL, NO_NEW_PRIVS, 1, null, 0, 0);
  if (syscall(SECCOMP, SET_FILTER, ALL_THREADS, BigUint64Array.of(4n, BigInt(address)), 0, 0) !== 0) process.exit(2);
  const file = realDisk.openSync("file", "write");
  file.writeSync([Buffer.alloc(4096)], 0);
  await file.startWriteback(0, 4096);`;

test.runIf(process.platform === "linux" && process.arch === "x64").each([
  [undefined, { status: 0, signal: null }],
  ["yes", { status: null, signal: "SIGSYS" }],
])("under a filter that kills, ODRADEK_ALLOW_SYNC_FILE_RANGE=%s ends with %o", (allow, outcome) => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const env = { ...process.env, ODRADEK_ALLOW_SYNC_FILE_RANGE: allow };
  const args = ["--input-type=module", "--eval", PROGRAM];
  expect(spawnSync(process.execPath, args, { cwd: directory.path, env, encoding: "utf8" })).toMatchObject(outcome);
});
