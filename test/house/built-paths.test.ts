import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { projectFiles } from "../support/harness/project-files.ts";

// dist keeps the output of a file that has moved, so only a fresh checkout would notice.
test("every compiled file that a script names has a source", () => {
  const files = projectFiles();
  const scripts = files.filter((path) => /\.[cm]?js$/.test(path));
  const text = scripts.map((path) => readFileSync(join(packageRoot, path), "utf8")).join("\n");
  const sources = Array.from(text.matchAll(/\bdist\/(src\/[\w/.-]+)\.js\b/g), ([, path]) => `${path}.ts`);
  expect(sources).not.toEqual([]);
  expect(sources.filter((path) => !files.includes(path))).toEqual([]);
});
