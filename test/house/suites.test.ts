import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import process from "node:process";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { isBlackBoxTest } from "../promise/selection.ts";
import { RELEASES } from "../releases.ts";
import { LONGEST_IN_RELEASE, ONLY_AS_RELEASED, SUITES } from "../suites.js";

/** Expands `a/{b,c}` as the shell does. */
function expand(pattern: string): string[] {
  const [braces, names] = /\{([^{}]*)\}/.exec(pattern) ?? [];
  return braces === undefined ? [pattern] : names.split(",").flatMap((name) => expand(pattern.replace(braces, name)));
}

function listFiles(...options: string[]): { path: string; project: string }[] {
  const args = ["node_modules/vitest/vitest.mjs", "list", "--filesOnly", ...options, "--json"];
  const files = JSON.parse(execFileSync(process.execPath, args, { cwd: packageRoot, encoding: "utf8" }));
  return files.map(({ file, projectName }) => ({ path: relative(packageRoot, file), project: projectName }));
}

const listed = listFiles();
const stages = SUITES.filter(({ minutes }) => minutes !== undefined);
const onlyInGate = listed.filter(({ project }) => !stages.some(({ name }) => project.startsWith(name)));

test("every test file is in exactly one suite", () => {
  const files = ["src", "sim", "bench", "test", "scripts"]
    .flatMap((folder) => readdirSync(join(packageRoot, folder), { recursive: true }).map((path) => join(folder, path)))
    .filter((path) => /\.test\.\w+$/.test(path));
  expect(listed.map(({ path }) => path).toSorted()).toEqual(files.toSorted());
});

test("a file with a full form is in a stage, where .ci/full runs that form", () => {
  const hasFullForm = ({ path }) => /harness\/iterations\.ts";$/m.test(readFileSync(join(packageRoot, path), "utf8"));
  expect(onlyInGate.filter(hasFullForm)).toEqual([]);
});

test("the release check has a part of every stage, and each stored format", () => {
  const without = stages.filter(({ release, releaseFiles }) => release === undefined && releaseFiles === undefined);
  expect(without.map(({ name }) => name)).toEqual(["run"]);
  const formats = RELEASES.flatMap(({ fixtures, upgrades }) => [...Object.values(fixtures), ...upgrades]);
  const required = [
    ...formats.map((path) => join("test", path)),
    ...LONGEST_IN_RELEASE,
    // A released test is left out if today's has the same code, so today's must run.
    ...listed.map(({ path }) => path).filter((path) => isBlackBoxTest(path) && !ONLY_AS_RELEASED.includes(path)),
  ];
  const run = new Set([...onlyInGate, ...listFiles("--mode", "release")].map(({ path }) => path));
  expect(required.filter((path) => !run.has(path))).toEqual([]);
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
