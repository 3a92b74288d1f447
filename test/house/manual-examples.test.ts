import { expect, test } from "vitest";
import { readPage } from "../support/harness/docs-blocks.ts";
import { examplesOf, missingLine, pagesInReadingOrder } from "../support/harness/docs-examples.ts";

/** test/system/newcomer.test.ts runs the examples. These checks need no cluster. */

const block = (language: string, text: string): string => `\`\`\`${language}\n${text}\n\`\`\`\n`;

test.each(pagesInReadingOrder())("every block of %s can be run, or says why it is not", (page) => {
  expect(() => examplesOf(readPage(page))).not.toThrow();
});

test("a block is left out only with a reason", () => {
  expect(examplesOf(`<!-- not run: needs Docker -->\n${block("sh", "docker ps")}`)).toEqual([]);
  expect(examplesOf(`<!-- not run -->\n${block("sh", "docker ps")}`)).toHaveLength(1);
  for (const language of ["bash", "text", ""]) expect(() => examplesOf(block(language, "ls"))).toThrow("cannot be run");
});

test("an example in a list is found, with its output", () => {
  const indented = (block("sh", "echo a") + block("text", "a")).replaceAll(/^/gm, "   ");
  expect(examplesOf(`1. Run:\n${indented}`)).toMatchObject([{ line: 2, text: "echo a\n", shownOutput: "a\n" }]);
});

test("shown lines must be printed whole and in order", () => {
  const printed = "starting\nready in 1.9 s\n[1,  2]\n";
  expect(missingLine("ready in … s\n[1, 2]", printed)).toBeUndefined();
  expect(missingLine("ready", printed)).toBe("ready");
  expect(missingLine("[1, 2]\nstarting", printed)).toBe("starting");
});
