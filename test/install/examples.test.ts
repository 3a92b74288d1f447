import { cpSync, readdirSync } from "node:fs";
import { basename, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { packageRoot } from "../support/package-root.ts";
import { Project } from "./project.ts";

/** Each project in examples/, copied and run against the packed package. */

const EXAMPLES = join(packageRoot, "examples");
const PASSED: Readonly<Record<string, RegExp>> = {
  "exactly-once": /pass 1\n/,
  "jest-kafkajs": /3 passed, 3 total/,
  "vitest-failover": /Tests +1 passed/,
};

const packed = new Project();
let tarball: string;
beforeAll(async () => {
  ({ tarball } = await packed.pack());
});
afterAll(() => packed.remove());

test.each(readdirSync(EXAMPLES).filter((name) => name !== "README.md"))("examples/%s passes", async (name) => {
  const project = new Project();
  onTestFinished(() => project.remove());
  cpSync(join(EXAMPLES, name), project.path, { recursive: true, filter: (path) => basename(path) !== "node_modules" });
  await project.install("--save-dev", tarball);
  const { code, stdout, stderr } = await project.run("npm", ["test"], { NO_COLOR: "1" });
  expect({ code, output: stdout + stderr }).toEqual({ code: 0, output: expect.stringMatching(PASSED[name] ?? name) });
});
