import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { projectFiles } from "../support/harness/project-files.ts";

const COLUMNS_MAX = 140;
const SOURCE = /\.(tsx?|[cm]?js|css|[ch]|go|java|py|sh)$/;
const SCRIPT = /^(bin|container|\.ci)\/[\w-]+$/;

function longLinesIn(path: string): string[] {
  const lines = readFileSync(join(packageRoot, path), "utf8").split("\n");
  return lines.flatMap((line, index) => (line.length > COLUMNS_MAX ? [`${path}:${index + 1}`] : []));
}

test(`no line of code exceeds ${COLUMNS_MAX} columns`, () => {
  const code = projectFiles().filter((path) => SOURCE.test(path) || SCRIPT.test(path));
  expect(code).toContain("src/index.ts");
  expect(code.flatMap(longLinesIn), "split the string or comment: the formatter does not").toEqual([]);
});
