import { appendFileSync, rmSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { writeNodeArchive } from "../../../../test/support/deploy/node-archives.ts";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { checkSameBinary, officialNode } from "./official-node.ts";

test("an archive is read only with its listed checksum", async () => {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  const read = () => officialNode(directory.path, "darwin-x64");
  await expect(read()).rejects.toThrow(/cannot read .*SHASUMS256.txt/);
  writeNodeArchive(directory.path, "darwin-arm64", "other");
  await expect(read()).rejects.toThrow("does not list");
  const archive = writeNodeArchive(directory.path, "darwin-x64", "binary");
  expect(String((await read()).binary)).toBe("binary");
  appendFileSync(archive, "\0");
  await expect(read()).rejects.toThrow("has the checksum");
  rmSync(archive);
  await expect(read()).rejects.toThrow(/download https:.*darwin-x64.tar.gz$/);
});

test("the pinned binary must equal the official one", () => {
  const node = (text: string) => ({ binary: Buffer.from(text), license: Buffer.of(), version: "1.0.0" });
  expect(() => checkSameBinary(node("a"), node("a"), "node")).not.toThrow();
  expect(() => checkSameBinary(node("a"), node("b"), "node")).toThrow(/node@1.0.0 .* differs/);
});
