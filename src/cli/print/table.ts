import { maxOf } from "../../lib/collections/lists.ts";
import { printable } from "../../lib/text/printable.ts";

/** A column's minimum width, and whether longer values widen it. The last column is not padded by default. */
export interface Column {
  readonly title: string;
  readonly width: number;
  readonly grows?: boolean;
}

export const MISSING = "-";

/** The header and rows, with one space between columns. Widths count UTF-16 units, as Java's format does. */
export function tableLines(
  columns: readonly Column[],
  rows: readonly (readonly string[])[],
  { padLast = false }: { readonly padLast?: boolean } = {},
): string[] {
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
  const toLine = (cells: readonly string[]): string =>
    cells
      .map((cell, index) => (index < columns.length - 1 || padLast ? cell.padEnd(widths[index] ?? 0) : cell))
      .join(" ");
  return [toLine(columns.map(({ title }) => title)), ...shown.map(toLine)];
}

export type Cell = string | number | bigint | null;

/** A table whose columns are as wide as their contents. */
export function fittedTable(titles: readonly string[], rows: readonly (readonly Cell[])[]): string[] {
  return tableLines(
    titles.map((title) => ({ title, width: title.length, grows: true })),
    rows.map((row) => row.map((cell) => String(cell ?? MISSING))),
  );
}
