import { spawnSync } from "node:child_process";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

/** Answers INIT and STATFS as Docker Desktop's mounts do: 1,000 blocks of 4 KiB, best read in MiB. Source: fuse.h. */
const FILE_SYSTEM = `
const fs = require("node:fs");
const request = Buffer.alloc(2 ** 20);
for (;;) {
  fs.readSync(3, request);
  const opcode = request.readUInt32LE(4);
  const words = { 26: [7, 22, 0, 0, 0, 4096], 17: [1000, 0, 300, 0, 250, 0, 0, 0, 0, 0, 2 ** 20, 255, 4096, ...Array(7).fill(0)] }[opcode];
  const reply = Buffer.from(Int32Array.of(16 + 4 * (words?.length ?? 0), words ? 0 : -38, 0, 0, ...(words ?? [])).buffer);
  request.copy(reply, 8, 8, 16);
  fs.writeSync(3, reply);
}`;
const MOUNT = 'exec 3<>/dev/fuse && mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 mock "$0"';

const canMount = spawnSync("unshare", ["-rm", "sh", "-c", MOUNT, "/mnt"]).status === 0;
if (!canMount && process.platform === "linux") reportSkipped("free space on FUSE: it can't be mounted here");

test.runIf(canMount)("space is counted in fragments where a file system's blocks are larger", async () => {
  const place = temporaryDirectory();
  onTestFinished(() => place.remove());
  const ask = `import("${pathToFileURL(packageRoot).href}/dist/src/host/real/disk.js")
    .then(({ realDisk }) => realDisk.space(process.argv[1])).then((space) => console.log(JSON.stringify(space)))`;
  const script = `${MOUNT} || exit; "$1" -e "$2" & "$1" -e "$3" "$0"; kill $!`;
  const { stdout } = await run("unshare", ["-rm", "sh", "-c", script, place.path, process.execPath, FILE_SYSTEM, ask]);
  expect(JSON.parse(stdout)).toEqual({ totalBytes: 1000 * 4096, usableBytes: 250 * 4096 });
});
