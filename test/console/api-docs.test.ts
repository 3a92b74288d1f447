import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { routes } from "../../src/console/routes/index.ts";
import { fieldsOf } from "../../src/console/server/input.ts";
import { splitKey, type Route } from "../../src/console/server/route.ts";
import { packageRoot } from "../support/harness/package-root.ts";

const page = join(packageRoot, "docs/reference/console-api.md");
const HEADER = "| Route | Input | Kind | Description |\n|---|---|---|---|\n";

function row([key, { input, kind, changes, summary }]: [string, Route]): string {
  const { method, path } = splitKey(key);
  const fields = fieldsOf(input)
    .filter(({ name }) => !path.split("/").includes(`:${name}`))
    .map(({ name, required }) => `\`${name}${required ? "" : "?"}\``);
  const what = kind === "json" ? (changes ? "change" : "read") : kind;
  return `| \`${method} ${path}\` | ${fields.join(", ")} | ${what} | ${summary} |\n`;
}

test("docs/reference/console-api.md ends with the table of routes (npm run docs rewrites it)", () => {
  const expected = readFileSync(page, "utf8").split(HEADER)[0] + HEADER + Object.entries(routes).map(row).join("");
  if (process.env["UPDATE_DOCS"] === "1") writeFileSync(page, expected);
  expect(readFileSync(page, "utf8")).toBe(expected);
});
