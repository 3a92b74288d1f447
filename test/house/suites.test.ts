import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import process from "node:process";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { SUITES } from "../suites.js";

/** Expands `a/{b,c}` as the shell does. */
function expand(pattern: string): string[] {
  const [braces, names] = /\{([^{}]*)\}/.exec(pattern) ?? [];
  return braces === undefined ? [pattern] : names.split(",").flatMap((name) => expand(pattern.replace(braces, name)));
}

test("every test file is in exactly one suite", () => {
  const args = ["node_modules/vitest/vitest.mjs", "list", "--filesOnly", "--json"];
  const listed = JSON.parse(execFileSync(process.execPath, args, { cwd: packageRoot, encoding: "utf8" }));
  const files = ["src", "sim", "bench", "test", "scripts"]
    .flatMap((folder) => readdirSync(join(packageRoot, folder), { recursive: true }).map((path) => join(folder, path)))
    .filter((path) => /\.test\.\w+$/.test(path));
  expect(listed.map(({ file }) => relative(packageRoot, file)).toSorted()).toEqual(files.toSorted());
});

// vitest ignores a path that matches nothing, so a renamed file would silently leave .ci/run.
test("every file that the list of suites names exists", () => {
  const paths = JSON.stringify(SUITES.map((suite) => ({ ...suite, about: "" })))
    .match(/(?<=["' ])(src|sim|test)\/[^"' ]+/g)
    .filter((pattern) => !pattern.includes("*"))
    .flatMap(expand);
  expect(paths).toContain("src/kafka/log/recovery/recovery.test.ts");
  expect(paths.filter((path) => !existsSync(join(packageRoot, path)))).toEqual([]);
});

test("docs/internals/testing.md has a row for each suite", () => {
  const page = readFileSync(join(packageRoot, "docs/internals/testing.md"), "utf8");
  const rows = page
    .split("## Suites")[1]
    .split("\n## ")[0]
    .match(/(?<=^\| `)\w+/gm);
  expect(rows).toEqual(SUITES.map(({ name }) => name));
});
