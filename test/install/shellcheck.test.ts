// @tier release
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { renderedScripts } from "../support/deploy/rendered-scripts.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";

const hasShellcheck = spawnSync("shellcheck", ["--version"]).status === 0;
if (!hasShellcheck) reportSkipped("linting the scripts of deploy: it needs shellcheck");

const ACCEPTED = {
  SC2016: "scripts pass other scripts to sh -c in single quotes",
  SC2034: "each step begins with the same variables, and uses only some",
  SC2043: "a list from the cluster file may have one word",
};

describe.runIf(hasShellcheck)("the scripts that deploy renders", () => {
  test("pass shellcheck", async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => directory.remove());
    const names = (await renderedScripts()).map((script, index) => {
      writeFileSync(join(directory.path, `${index}.sh`), `set -eo pipefail\n${script}\n`);
      return `${index}.sh`;
    });
    const options = ["--shell=bash", `--exclude=${Object.keys(ACCEPTED).join()}`];
    const { stdout, stderr, code } = await run("shellcheck", [...options, ...names], {
      cwd: directory.path,
      timeoutMs: 240_000,
    });
    expect(stdout + stderr).toBe("");
    expect(code).toBe(0);
  });

  test("include every template of the source", async () => {
    const all = (await renderedScripts()).join("\n");
    const source = join(packageRoot, "src/run/deploy");
    const missed = readdirSync(source, { recursive: true, encoding: "utf8" })
      // The commands for obstacles are printed for the operator.
      .filter((name) => /(?<!\.test)\.ts$/.test(name) && !name.startsWith("adopt/obstacles/"))
      .flatMap((name) =>
        Array.from(readFileSync(join(source, name), "utf8").matchAll(/(?<!`)bash`\s*((?:(?!\$\{)[^`\\\n])*)/g))
          .filter(([, beginning]) => !all.includes(beginning!))
          .map(([, beginning]) => `${name}: ${beginning}`),
      );
    expect(missed).toEqual([]);
  });
});
