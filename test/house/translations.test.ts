import { createHash } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { codeBlocks, readPage } from "../support/harness/docs-blocks.ts";
import { linksOf } from "../support/harness/links.ts";
import { packageRoot } from "../support/harness/package-root.ts";

/** A translation has its original's path, below docs/zh. */
const manual = readdirSync(join(packageRoot, "docs/zh"), { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith(".md"))
  .map((path) => ({ english: `docs/${path}`, chinese: `docs/zh/${path}` }));

/** Omits what is translated: comments, and the text of diagrams. */
function commands(markdown: string): string[] {
  return codeBlocks(markdown).map(({ language, text }) =>
    language === "mermaid" ? language : `${language}\n${text.replaceAll(/(^| +)# .*/gm, "")}`,
  );
}

/** The table cells that hold a number with a unit. */
function figures(markdown: string): string[] {
  return markdown.match(/(?<=\| )\d[\d.,]* [\w/]+(?= \|)/g) ?? [];
}

/** Ignores line breaks, and the table that the benchmarks write into both READMEs. */
function fingerprint(markdown: string): string {
  const words = markdown.replace(/<!-- results:begin -->.*<!-- results:end -->/s, "").match(/\S+/g) ?? [];
  return createHash("sha256").update(words.join(" ")).digest("hex").slice(0, 12);
}

/** A translation ends with the fingerprint of the English text that it was last compared with. */
function neededUpdate(chinese: string, english: string): string | undefined {
  const line = `<!-- translates ${english} ${fingerprint(readPage(english))} -->`;
  if (readPage(chinese).includes(line)) return undefined;
  return `${english} has changed. Make the same change in ${chinese}, and update the comment at its end to ${line}`;
}

const links = (page: string): string[] => linksOf(page, readPage(page));

test.each([{ english: "README.md", chinese: "README.zh.md" }, ...manual])(
  "$english and $chinese link to each other",
  ({ english, chinese }) => {
    expect(links(english)).toContain(chinese);
    expect(links(chinese)).toContain(english);
  },
);

describe.each(manual)("$chinese", ({ english, chinese }) => {
  test("has the commands and the output of its original", () => {
    expect(commands(readPage(chinese))).toEqual(commands(readPage(english)));
  });

  test("is up to date", () => {
    expect(neededUpdate(chinese, english)).toBeUndefined();
  });

  test("is linked from README.zh.md", () => {
    expect(links("README.zh.md")).toContain(chinese);
  });
});

describe("README.zh.md", () => {
  const chinese = readPage("README.zh.md");
  const readme = readPage("README.md");

  test("has the code blocks of README.md", () => {
    expect(commands(chinese)).toEqual(commands(readme));
  });

  test("is up to date with README.md", () => {
    expect(neededUpdate("README.zh.md", "README.md")).toBeUndefined();
  });

  test("has the figures of README.md", () => {
    expect(figures(readme)).not.toEqual([]);
    expect(figures(chinese)).toEqual(figures(readme));
  });
});

test("a fingerprint changes with a word, but not with line breaks or generated results", () => {
  const page = (verb: string, space: string, rate: number) =>
    `It ${verb}${space}records.\n<!-- results:begin -->\n${rate} MB/s\n<!-- results:end -->\n`;
  expect(fingerprint(page("keeps", "\n", 2))).toBe(fingerprint(page("keeps", " ", 1)));
  expect(fingerprint(page("loses", " ", 1))).not.toBe(fingerprint(page("keeps", " ", 1)));
});
