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

  test("is linked from README.zh.md", () => {
    expect(links("README.zh.md")).toContain(chinese);
  });
});

describe("README.zh.md", () => {
  const chinese = readPage("README.zh.md");
  const readme = readPage("README.md");

  test("has the code blocks of README.md and of the eight steps in docs/operate/servers.md", () => {
    const steps = readPage("docs/operate/servers.md")
      .split(/^(?=## )/m)
      .filter((section) => /^## \d+\. /.test(section));
    expect(steps).toHaveLength(8);
    expect(steps.map(commands)).not.toContainEqual([]);
    expect(commands(chinese)).toEqual([readme, ...steps].flatMap(commands));
  });

  test("has the figures of README.md", () => {
    expect(figures(readme)).not.toEqual([]);
    expect(figures(chinese)).toEqual(figures(readme));
  });
});
