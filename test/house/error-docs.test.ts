import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { ERROR_CODES } from "../../src/lib/error-codes.ts";

const page = new URL("../../docs/reference/errors.md", import.meta.url);
const source = new URL("../../src/", import.meta.url);
const codes = Object.values(ERROR_CODES).flatMap((meanings) => Object.keys(meanings));

/** The tables are the end of the page. */
const MARKER = "<!-- Generated from src/lib/error-codes.ts by `npm run docs`; do not edit below. -->\n";

function render(): string {
  const tables = Object.entries(ERROR_CODES).map(([subject, meanings]) => {
    const rows = Object.entries(meanings).map(([code, meaning]) => `| \`${code}\` | ${meaning} |\n`);
    return `\n| ${subject} | Meaning and fix |\n|---|---|\n${rows.join("")}`;
  });
  const [written] = readFileSync(page, "utf8").split(MARKER);
  return `${written}${MARKER}${tables.join("")}`;
}

test("docs/reference/errors.md lists every error code (npm run docs rewrites it)", () => {
  if (process.env["UPDATE_DOCS"] === "1") writeFileSync(page, render());
  expect(readFileSync(page, "utf8")).toBe(render());
});

test("every code is listed once, and is used", () => {
  const text = readdirSync(source, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts") && !path.endsWith(".test.ts"))
    .map((path) => readFileSync(new URL(path, source), "utf8"))
    .join("\n");
  expect(codes.filter((code, index) => codes.indexOf(code) !== index)).toEqual([]);
  expect(codes.filter((code) => !text.includes(`"${code}"`))).toEqual([]);
});

test("no source treats an error as expected merely because it has a code", () => {
  const files = readdirSync(source, { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(".ts") && !path.endsWith(".test.ts"))
    .filter((path) => /errorCode\(\w+\) [!=]== undefined/.test(readFileSync(new URL(path, source), "utf8")));
  expect(files, "use isOperational").toEqual([]);
});
