import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { identifyBuild } from "../../scripts/identify-build.js";
import { validBuild } from "../../src/lib/build.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";

test("a build is named by its commit, and by its sources if they differ from it or there is none", () => {
  const directory = temporaryDirectory();
  const { path } = directory;
  onTestFinished(() => directory.remove());
  const settings = ["user.name=Test", "user.email=test@example.com", "commit.gpgsign=false"].flatMap((one) => [
    "-c",
    one,
  ]);
  const git = (...args: string[]) => execFileSync("git", [...settings, ...args], { cwd: path, stdio: "pipe" });
  mkdirSync(join(path, "src"));
  writeFileSync(join(path, "package.json"), '{ "version": "1.2.3" }');
  const buildWith = (code: string): string => {
    writeFileSync(join(path, "src/main.ts"), code);
    return identifyBuild(path).build;
  };

  const withoutGit = [buildWith("a"), buildWith("b"), buildWith("a")];
  expect(withoutGit[0]).toMatch(/^1\.2\.3-src\.[\da-f]{8}$/);
  expect(withoutGit.map((build) => build === withoutGit[0])).toEqual([true, false, true]);

  git("init");
  git("add", ".");
  git("commit", "-m", "First");
  const commit = git("rev-parse", "HEAD").toString().trim();
  expect(identifyBuild(path)).toMatchObject({ version: "1.2.3", commit, build: `1.2.3-${commit.slice(0, 7)}` });

  const changed = buildWith("b");
  expect(validBuild(changed)).toMatch(`1.2.3-${commit.slice(0, 7)}-dirty.`);
  expect(buildWith("c")).not.toBe(changed);

  cpSync(join(path, "package.json"), join(path, "vendored/package.json"));
  expect(identifyBuild(join(path, "vendored")).commit).toBeNull();
});
