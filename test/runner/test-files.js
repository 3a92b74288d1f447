import { execFileSync } from "node:child_process";
import { join, relative } from "node:path";
import process from "node:process";
import { isWildcard, SUITES } from "../suites.js";

const root = join(import.meta.dirname, "../..");

/** Expands `a/{b,c}` as the shell does. */
function expand(pattern) {
  const [braces, names] = /\{([^{}]*)\}/.exec(pattern) ?? [];
  return braces === undefined ? [pattern] : names.split(",").flatMap((name) => expand(pattern.replace(braces, name)));
}

/** The paths that the patterns spell out. */
export function namedPaths(patterns) {
  return [...new Set(patterns.filter((pattern) => !isWildcard(pattern)).flatMap(expand))];
}

/** The tier that names this file of the suite, or else the tier of its folder. */
export function tierOf({ files }, path) {
  const tiers = Object.keys(files);
  const naming = tiers.find((tier) => namedPaths(files[tier]).includes(path));
  return naming ?? tiers.find((tier) => files[tier].some(isWildcard));
}

/** The files that vitest selects with these arguments, each with its suite and tier. */
export function testFiles(selection = []) {
  const args = ["node_modules/vitest/vitest.mjs", "list", ...selection, "--filesOnly", "--json"];
  const listed = JSON.parse(execFileSync(process.execPath, args, { cwd: root, encoding: "utf8" }));
  return listed.map(({ file, projectName }) => {
    const path = relative(root, file);
    const suite = SUITES.find(({ name }) => projectName.startsWith(name));
    return { path, suite, tier: tierOf(suite, path) };
  });
}
