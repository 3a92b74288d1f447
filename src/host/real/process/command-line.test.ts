// @isolated
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { commandLineOf } from "./command-line.ts";

function hideProc() {
  vi.spyOn(fs, "existsSync").mockReturnValue(false);
  onTestFinished(() => void (vi.restoreAllMocks(), vi.unstubAllEnvs()));
}

const hasPs = spawnSync("ps", ["-ww", "-p", String(process.pid)]).status === 0;

test.runIf(hasPs)("without /proc, ps shows a process's arguments until it ends", async () => {
  hideProc();
  const child = spawn(process.execPath, ["-e", "console.log(); process.stdin.resume()", "x".repeat(300), "last"]);
  await once(child.stdout, "data");
  expect(commandLineOf(child.pid)).toMatch(/x{300} last$/);
  child.stdin.end();
  await once(child, "exit");
  expect(commandLineOf(child.pid)).toBeUndefined();
});

test("without either, a live process is an error and not a guess", () => {
  hideProc();
  vi.stubEnv("PATH", "/nowhere");
  expect(() => commandLineOf(process.pid)).toThrow(
    `neither /proc nor ps shows which program process ${process.pid} is`,
  );
});
