import { maxOf } from "../../lib/collections/lists.ts";
import { joined, printable, type Printable } from "../../lib/text/printable.ts";
import type { Paint, Tone } from "./color.ts";

/** A column's minimum width, and whether longer values widen it. The last column is not padded by default. */
export interface Column {
  readonly title: string;
  readonly width: number;
  readonly grows?: boolean;
}

export const MISSING = "-";

export type Layout = (columns: readonly Column[], rows: readonly (readonly string[])[]) => string[];

/** The header and rows, with one space between columns. Widths count UTF-16 units, as Java's format does. */
export function tableLines(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  { padLast = false }: { readonly padLast?: boolean } = {},
): string[] {
  return paddedCells(columns, rows, padLast).map((cells) => cells.join(" "));
}

/** The header comes first. */
function paddedCells(columns: readonly Column[], rows: readonly (readonly string[])[], padLast: boolean): string[][] {
  // Escaped first, so that the widths are those of the printed text.
  const shown = rows.map((row) => row.map(printable));
  const widths = columns.map(({ width, grows = false }, index) =>
    grows
      ? maxOf(
          shown.map((row) => row[index]?.length ?? 0),
          width,
        )
      : width,
  );
  return [columns.map(({ title }) => title), ...shown].map((cells) =>
    cells.map((cell, index) => (index < columns.length - 1 || padLast ? cell.padEnd(widths[index] ?? 0) : cell)),
  );
}

export type Cell = string | number | bigint | null;

/** A table whose columns are as wide as their contents. */
export function fittedTable(titles: readonly string[], rows: readonly (readonly Cell[])[]): string[] {
  return tableLines(
    titles.map(fittedColumn),
    rows.map((row) => row.map((cell) => String(cell ?? MISSING))),
  );
}

export interface TonedCell {
  readonly text: string;
  readonly tone: Tone;
}

/** Like `fittedTable`, with color. */
export function paintedTable(
  titles: readonly string[],
  rows: readonly (readonly (string | TonedCell)[])[],
  paint: Paint,
): Printable[] {
  const texts = rows.map((row) => row.map((cell) => (typeof cell === "string" ? cell : cell.text)));
  return paddedCells(titles.map(fittedColumn), texts, false).map((cells, line) => {
    const painted = cells.map((text, index) => {
      const cell = rows[line - 1]?.[index];
      return typeof cell === "object" ? paint(cell.tone, text) : text;
    });
    return joined(painted, " ");
  });
}

function fittedColumn(title: string): Column {
  return { title, width: title.length, grows: true };
}
