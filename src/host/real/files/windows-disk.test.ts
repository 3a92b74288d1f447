// @isolated
import fs from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { realDisk } from "../disk.ts";
import { windowsDisk } from "./windows-disk.ts";

function scratch() {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  return directory.path;
}

test("a file can be closed as soon as its calls have been made", async () => {
  const path = `${scratch()}/x`;
  const file = windowsDisk(realDisk).openSync(path, "write");
  const read = Buffer.alloc(3);
  const calls = [file.write([Buffer.from("onetwo")], 0), file.truncate(3), file.sync(), file.read(read, 0)];
  file.closeSync();
  await Promise.all(calls);
  expect([String(read), fs.readFileSync(path, "utf8")]).toEqual(["one", "one"]);
});

test("a rename is retried while another program has the file open, and not after other errors", () => {
  const codes = ["EPERM", "EBUSY", "ENOSPC", "EPERM"];
  const renameSync = () => {
    throw Object.assign(new Error("failed"), { code: codes.shift() });
  };
  const disk = windowsDisk({ ...realDisk, renameSync });
  expect(() => disk.renameSync("/a", "/b")).toThrow(expect.objectContaining({ code: "ENOSPC" }));
});
