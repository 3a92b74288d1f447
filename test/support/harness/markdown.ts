export interface Section {
  readonly heading: string;
  readonly text: string;
}

/** The sections whose heading has one of these levels. Each lasts until the next such heading. */
export function sectionsOf(markdown: string, ...levels: readonly number[]): Section[] {
  const marks = levels.map((level) => "#".repeat(level)).join("|");
  return markdown
    .split(new RegExp(`^(?:${marks}) `, "m"))
    .slice(1)
    .map((section) => {
      const [heading = "", ...lines] = section.split("\n");
      return { heading, text: lines.join("\n") };
    });
}

/** The cells of each row, in the tables whose first column has a matching title. */
export function rowsOf(markdown: string, title: RegExp): string[][] {
  return (markdown.match(/(?:^\|.*\n?)+/gm) ?? []).flatMap((table) => {
    const [titles = [], , ...rows] = table.trim().split("\n").map(cellsOf);
    return title.test(titles[0] ?? "") ? rows : [];
  });
}

function cellsOf(line: string): string[] {
  const cells = line.split(/(?<!\\)\|/).slice(1, -1);
  return cells.map((cell) => cell.trim());
}

/** The texts in backticks. */
export function codeSpansOf(markdown = ""): string[] {
  return Array.from(markdown.matchAll(/`([^`]+)`/g), ([, code = ""]) => code.replaceAll(/\s+/g, " "));
}
