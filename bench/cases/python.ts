import { cpSync } from "node:fs";
import { join } from "node:path";
import process from "node:process";
import { must } from "../../src/lib/assert.ts";
import { buildWheel, VirtualEnvironment } from "../../test/support/deploy/wheel.ts";
import { packageRoot } from "../../test/support/harness/package-root.ts";
import { temporaryDirectory } from "../../test/support/harness/processes.ts";
import { milliseconds, type Case, type Measured } from "../case.ts";

const UP = { key: "upMs", title: "odradek up --ephemeral" };
let environment: VirtualEnvironment | undefined;

export const pythonCase: Case = {
  id: "kit-python",
  title: "The pytest fixture",
  topology: "none",
  peers: [],
  rounds: 9,
  warmups: 1,
  figures: [
    { ...milliseconds("startMs", "start"), goal: 1.2, against: UP },
    { ...milliseconds("firstResetMs", "reset() as the first call"), goal: 1, against: UP },
    { ...milliseconds("resetMs", "reset() of a topic with 3 partitions"), goal: 1, against: UP },
    {
      ...milliseconds("withMs", "a run that does not use it"),
      goal: 1.05,
      against: { key: "withoutMs", title: "without the plug-in" },
    },
  ],
  prepare: async () => {
    const directory = temporaryDirectory();
    process.once("exit", () => directory.remove());
    environment = await VirtualEnvironment.create(join(directory.path, "venv"));
    await environment.run("pip", "install", await buildWheel(directory.path), "pytest");
    cpSync(join(packageRoot, "bench/drivers/fixture.py"), join(environment.path, "fixture.py"));
  },
  run: async () => {
    const output = await must(environment, "an environment").run("pytest", "-qs", "fixture.py");
    return JSON.parse(must(/\{.*\}/.exec(output)?.[0], "the figures")) as Measured;
  },
};
