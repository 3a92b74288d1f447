import { readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../../src/lib/assert.ts";
import { packageRoot } from "./package-root.ts";

/** A page's first code block in this language that contains `word`, so that tests run what a reader copies. */
export function docsBlock(page: string, language: string, word = ""): string {
  const blocks = readFileSync(join(packageRoot, page), "utf8").matchAll(/^```(\w+)\n(.*?)^```$/gms);
  const found = Array.from(blocks).find(([, of, text = ""]) => of === language && text.includes(word));
  return must(found?.[2], `a ${language} block with "${word}" in ${page}`);
}

/** Replaces the docs' broker addresses, localhost:9092 to 9094, with those of a test's cluster. */
export function forBrokers(text: string, kafka: readonly string[]): string {
  return text.replaceAll(/localhost:909([234])/g, (_found, digit: string) => must(kafka[Number(digit) - 2], "broker"));
}
