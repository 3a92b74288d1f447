import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { projectFiles } from "../support/harness/project-files.ts";

/** We do not own our names on npm or PyPI, so whoever registers one would get their code run. */

const NAME = String.raw`(?:odradek|pytest[-_]odradek|(?:kafka|zookeeper)-[a-z-]+\.sh)(?![\w./-])`;
const FETCHERS = String.raw`npx|bunx|pnpx|uvx|(?:npm|pnpm|yarn|bun|pip3?|pipx|uv|poetry)(?: tool| pip)? (?:i|install|add|dlx|run)|npm exec`;
const COMMAND = new RegExp(String.raw`\b(?:${FETCHERS})(?: +-[\w=-]+)* +["']?${NAME}`);
const REQUIREMENT = new RegExp(`^${NAME}`, "m");
const DEPENDENCY_FIELDS = ["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"];

function fetchesOwnName(path, text) {
  if (path.endsWith("package.json")) {
    const manifest = JSON.parse(text);
    if (DEPENDENCY_FIELDS.some((field) => manifest[field]?.odradek !== undefined)) return true;
  }
  return COMMAND.test(text) || (/requirements.*\.txt$/.test(path) && REQUIREMENT.test(text));
}

test("no file or instruction fetches one of our names from a registry", () => {
  const files = projectFiles().filter((path) => path !== "test/house/own-name.test.ts");
  expect(files.filter((path) => fetchesOwnName(path, readFileSync(join(packageRoot, path), "latin1")))).toEqual([]);
});

test.each([
  ["a.md", "Run `npx odradek up`", true],
  ["a.md", "npx --yes kafka-topics.sh --list", true],
  ["a.md", "pnpm add --save-dev odradek@0.10.0", true],
  ["a.md", "pip install 'odradek>=0.10'", true],
  ["a/requirements.txt", "pytest\nodradek>=0.10", true],
  ["a/package.json", '{ "devDependencies": { "odradek": "*" } }', true],
  ["a.md", "npm install ./odradek-0.10.0.tgz", false],
  ["a.md", "pip install odradek-0.10.0-py3-none-any.whl", false],
])("%s with %j does so: %s", (path, text, fetches) => {
  expect(fetchesOwnName(path, text)).toBe(fetches);
});
