import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Project } from "../install/project.ts";
import { run } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { SYSTEMS } from "./systems.ts";
import { shortOrFull } from "../support/harness/iterations.ts";

const SMOKE_MS_MAX = 1_200_000;

for (const { name, needs, canRun } of SYSTEMS) if (!canRun) reportSkipped(`${name}: it needs x64, ${needs}`);

// Emulation is slow, and test/install/tarball.test.ts also runs a member and a broker on arm64.
const NATIVE_SYSTEMS = SYSTEMS.filter(({ platform }) => platform !== "linux-arm64");
const systems = shortOrFull(NATIVE_SYSTEMS, SYSTEMS);

test.for(systems)("the package that was packed here passes smoke.mjs on $name", async (system, { skip }) => {
  skip(!system.canRun);
  const project = new Project();
  onTestFinished(() => project.remove());
  await project.install((await project.pack()).tarball, ...system.npmFlags);
  copyFileSync(join(import.meta.dirname, "smoke.mjs"), join(project.path, "smoke.mjs"));
  const args = ["-c", system.prepare(project.path), "sh", "smoke.mjs", "node_modules/odradek"];
  const { code, stdout, stderr } = await run("sh", args, { cwd: project.path, timeoutMs: SMOKE_MS_MAX });
  console.log(stdout + stderr);
  expect({ code, stdout }).toEqual({ code: 0, stdout: expect.stringContaining(`passed on ${system.platform}`) });
});
