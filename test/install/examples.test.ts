// @tier release
import { cpSync, readdirSync } from "node:fs";
import { basename, delimiter, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { Project } from "./project.ts";

/** Each project in examples/, copied and run against the packed package. */

const EXAMPLES = join(packageRoot, "examples");
const PASSED: Readonly<Record<string, RegExp>> = {
  "exactly-once": /pass 1\n/,
  "go-failover": /--- PASS: TestNoOrderIsLost/,
  "jest-kafkajs": /3 passed, 3 total/,
  "junit-failover": /Tests run: 1, Failures: 0, Errors: 0, Skipped: 0/,
  "vitest-failover": /Tests +1 passed/,
};
/** The commands in examples/README.md, where they are not `npm test`. */
const COMMANDS: Readonly<Record<string, string>> = {
  "go-failover": "go test -v -count=1",
  "junit-failover": "mvn --batch-mode test",
};
const BUILT = ["node_modules", "target"];
/** wheel.test.ts runs the example for Python. */
const LEFT_OUT = ["README.md", "pytest-failover"];

const packed = new Project();
let tarball: string;
beforeAll(async () => {
  ({ tarball } = await packed.pack());
});
afterAll(() => packed.remove());

test.each(readdirSync(EXAMPLES).filter((name) => !LEFT_OUT.includes(name)))("examples/%s passes", async (name) => {
  const project = new Project();
  onTestFinished(() => project.remove());
  cpSync(join(EXAMPLES, name), project.path, { recursive: true, filter: (path) => !BUILT.includes(basename(path)) });
  await project.install("--save-dev", tarball);
  const env = { NO_COLOR: "1", PATH: join(project.path, "node_modules/.bin") + delimiter + process.env["PATH"] };
  const { code, stdout, stderr } = await project.run("sh", ["-c", COMMANDS[name] ?? "npm test"], env);
  expect({ code, output: stdout + stderr }).toEqual({ code: 0, output: expect.stringMatching(PASSED[name] ?? name) });
});
