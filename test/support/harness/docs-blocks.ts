import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../../src/lib/assert.ts";
import { packageRoot } from "./package-root.ts";

export interface CodeBlock {
  readonly language: string;
  readonly text: string;
  readonly line: number;
  /** The HTML comment on the line above, which readers do not see. */
  readonly note: string | undefined;
}

export function readPage(page: string): string {
  return readFileSync(join(packageRoot, page), "utf8");
}

/** All fenced blocks, including those that are indented in a list. */
export function codeBlocks(markdown: string): CodeBlock[] {
  return Array.from(markdown.matchAll(/^( *)(`{3,}|~{3,})([^\n]*)\n(.*?)^ *\2$/gms), (match) => {
    const [, indent = "", , language = "", text = ""] = match;
    const linesBefore = markdown.slice(0, match.index).split("\n");
    return {
      language,
      text: text.replaceAll(new RegExp(`^${indent}`, "gm"), ""),
      line: linesBefore.length,
      note: /^ *<!-- (.*) -->$/.exec(linesBefore.at(-2) ?? "")?.[1],
    };
  });
}

/** A page's first code block in this language that contains `word`, so that tests run what a reader copies. */
export function docsBlock(page: string, language: string, word = ""): string {
  const found = codeBlocks(readPage(page)).find((block) => block.language === language && block.text.includes(word));
  return must(found?.text, `a ${language} block with "${word}" in ${page}`);
}

/** Replaces the docs' broker addresses, localhost:9092 to 9094, with those of a test's cluster. */
export function forBrokers(text: string, kafka: readonly string[]): string {
  return text.replaceAll(/localhost:909([234])/g, (_found, digit: string) => must(kafka[Number(digit) - 2], "broker"));
}
