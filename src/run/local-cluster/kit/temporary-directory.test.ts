// @isolated
import fs from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { expect, onTestFinished, test, vi } from "vitest";
import { temporaryDirectory } from "../../../../test/support/harness/processes.ts";
import { removeAbandonedDirectories, TemporaryDirectory } from "./temporary-directory.ts";

test("removes only what this user's dead clusters have left", async () => {
  const root = temporaryDirectory();
  vi.stubEnv("TMPDIR", root.path);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    root.remove();
  });
  const make = (name: string, file: string) => {
    fs.mkdirSync(join(root.path, name));
    fs.writeFileSync(join(root.path, name, file), "");
  };
  const live = new TemporaryDirectory();
  make("odradek-kit-named-by-a-user", "odradek.json");
  make("elsewhere", "odradek.owner");
  fs.symlinkSync(join(root.path, "elsewhere"), join(root.path, "odradek-kit-link"));
  const kept = fs.readdirSync(root.path);
  make("odradek-kit-dead", "odradek.owner");

  const asAnotherUser = vi.spyOn(process, "getuid").mockReturnValue(fs.statSync(root.path).uid + 1);
  await removeAbandonedDirectories();
  asAnotherUser.mockRestore();
  expect(fs.readdirSync(root.path)).toContain("odradek-kit-dead");

  await removeAbandonedDirectories();
  expect(fs.readdirSync(root.path)).toEqual(kept);
  expect(fs.readdirSync(join(root.path, "elsewhere"))).toEqual(["odradek.owner"]);
  await live.remove();
});
