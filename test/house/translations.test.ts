import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { expect, test } from "vitest";

const page = (path: string): string => readFileSync(resolve(import.meta.dirname, "../..", path), "utf8");
const chinese = page("README.zh.md");
const readme = page("README.md");
const steps = page("docs/operate/servers.md")
  .split(/^(?=## )/m)
  .filter((section) => /^## \d+\. /.test(section));

/** Omits the comments after commands, which are translated. */
function codeBlocks(text: string): string[] {
  return (text.match(/^```\w*\n.*?^```$/gms) ?? []).map((block) => block.replaceAll(/ +# .*/g, ""));
}

/** The table cells that hold a number with a unit. */
function figures(text: string): string[] {
  return text.match(/(?<=\| )\d[\d.,]* [\w/]+(?= \|)/g) ?? [];
}

test("README.zh.md has the code blocks of README.md and of the eight steps in docs/operate/servers.md", () => {
  expect(steps).toHaveLength(8);
  expect(steps.map(codeBlocks)).not.toContainEqual([]);
  expect(codeBlocks(chinese)).toEqual([readme, ...steps].flatMap(codeBlocks));
});

test("README.zh.md has the figures of README.md", () => {
  expect(figures(readme)).not.toEqual([]);
  expect(figures(chinese)).toEqual(figures(readme));
});
