// @isolated
import fs from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { makeDirectoryDurably } from "../../durable-directory.ts";
import { replaceTextFile } from "../../durable-file.ts";
import { realDisk } from "../disk.ts";
import { markDisposable } from "./disposable.ts";

test.skipIf(process.platform === "win32")(
  "only what is in a disposable directory goes without fsync, and only while it is marked",
  async () => {
    const place = temporaryDirectory();
    const fsync = vi.spyOn(fs, "fsync");
    onTestFinished(() => (fsync.mockRestore(), place.remove()));
    const syncsIn = async (name) => {
      fs.mkdirSync(`${place.path}/${name}`, { recursive: true });
      fsync.mockClear();
      await replaceTextFile(realDisk, `${place.path}/${name}`, "file", "text");
      expect(fs.readFileSync(`${place.path}/${name}/file`, "utf8")).toBe("text");
      return fsync.mock.calls.length;
    };
    const unmark = markDisposable(`${place.path}/a`);
    expect([await syncsIn("a"), await syncsIn("a/b"), await syncsIn("ab"), await syncsIn("a/../c")]).toEqual([
      0, 0, 2, 2,
    ]);
    fsync.mockClear();
    await makeDirectoryDurably(realDisk, `${place.path}/a/d`);
    expect(fsync).not.toHaveBeenCalled();
    unmark();
    expect(await syncsIn("a")).toBe(2);
  },
);
