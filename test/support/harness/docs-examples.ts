import { codeBlocks, readPage, type CodeBlock } from "./docs-blocks.ts";
import { linksOf } from "./links.ts";

/* Which blocks of the manual a test runs, and what they must print. See docs/internals/testing.md#the-manuals-examples. */

export interface Example extends CodeBlock {
  readonly runsUntilInterrupted: boolean;
  readonly downloads: boolean;
  readonly shownOutput: string;
}

const LANGUAGES = new Set(["sh", "js", "python"]);

/** The README, and then the pages of start/ and develop/ as the index lists them. */
export function pagesInReadingOrder(read = readPage): string[] {
  const listed = linksOf("docs/README.md", read("docs/README.md"));
  return ["README.md", ...new Set(listed.filter((page) => /^docs\/(start|develop)\/.*\.md$/.test(page)))];
}

/** Throws for a block that cannot be run and does not say why. */
export function examplesOf(markdown: string): Example[] {
  const examples: Example[] = [];
  const blocks = codeBlocks(markdown).filter(({ language }) => language !== "mermaid");
  for (let block = blocks.shift(); block !== undefined; block = blocks.shift()) {
    const output = isOutput(blocks[0]) ? blocks.shift() : undefined;
    if (isExcused(block)) continue;
    if (!LANGUAGES.has(block.language))
      throw new Error(`The block in line ${block.line} cannot be run: put <!-- not run: REASON --> above it`);
    const runsUntilInterrupted = block.note === "runs until Ctrl-C";
    if (runsUntilInterrupted && output === undefined)
      throw new Error(`The block in line ${block.line} does not exit: show the output that says that it works`);
    const downloads = block.note === "downloads packages";
    examples.push({ ...block, runsUntilInterrupted, downloads, shownOutput: output?.text ?? "" });
  }
  return examples;
}

function isExcused({ note = "" }: CodeBlock): boolean {
  return /^not run: \S/.test(note);
}

function isOutput(block: CodeBlock | undefined): boolean {
  return block?.language === "text" && !isExcused(block);
}

/** The first shown line that was not printed, in its order. `…` matches any text, and the width of columns is ignored. */
export function missingLine(shown: string, printed: string): string | undefined {
  let rest = linesOf(printed);
  for (const line of linesOf(shown)) {
    const escaped = line.replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&");
    const pattern = new RegExp(`^${escaped.replaceAll("…", ".*")}$`);
    const at = rest.findIndex((candidate) => pattern.test(candidate));
    if (at === -1) return line;
    rest = rest.slice(at + 1);
  }
  return undefined;
}

function linesOf(text: string): string[] {
  const lines = text.split("\n").map((line) => line.trim().replaceAll(/\s+/g, " "));
  return lines.filter((line) => line !== "");
}
