import widthOf from "fast-string-width";
import { maxOf } from "../../lib/collections/lists.ts";
import { printable } from "../../lib/text/printable.ts";
import type { Column, Layout } from "./table.ts";

const GAP = "  ";
/** A shortened name must still be recognizable. Numbers are never this long. */
const SHORTENED_WIDTH_MIN = 20;

interface Cells {
  readonly title: string;
  /** With the title. */
  readonly texts: readonly string[];
  readonly width: number;
}

/**
 * Fits tables into a terminal's width. It hides the columns in `expendable` one by one, then shortens the longest names.
 * A last line says what is missing.
 */
export function narrowLayout(width: number, expendable: readonly string[]): Layout {
  return (columns, rows) => {
    let shown = columns.map((column, at) => cellsOf(column, at, rows)).filter((cells) => cells.width > 0);
    const hidden: string[] = [];
    for (const title of expendable) {
      if (totalWidth(shown) <= width || !shown.some((cells) => cells.title === title)) continue;
      shown = shown.filter((cells) => cells.title !== title);
      hidden.push(title);
    }
    const fitted = shortenedTo(width, shown);
    const lines = Array.from({ length: rows.length + 1 }, (_, at) => lineOf(fitted, at));
    if (hidden.length === 0 && totalWidth(fitted) === totalWidth(shown)) return lines;
    const names = `without ${hidden.join(", ")}`;
    const notes = [`(${names}; "| cat" shows all)`, '(shortened; "| cat" shows all)'].slice(hidden.length > 0 ? 0 : 1);
    return [...lines, ...notes.filter((note) => note.length <= width).slice(0, 1)];
  };
}

function cellsOf({ title }: Column, at: number, rows: readonly (readonly string[])[]): Cells {
  const texts = [title, ...rows.map((row) => printable(row[at] ?? ""))];
  const widths = texts.map((text) => widthOf(text));
  return { title, texts, width: maxOf(widths, 0) };
}

function totalWidth(columns: readonly Cells[]): number {
  return columns.reduce((sum, { width }) => sum + width + GAP.length, -GAP.length);
}

/** Gives all columns the greatest limit at which the table fits. */
function shortenedTo(width: number, columns: readonly Cells[]): Cells[] {
  const limitedTo = (limit: number): Cells[] => columns.map((one) => ({ ...one, width: Math.min(one.width, limit) }));
  let limit = Math.max(width, SHORTENED_WIDTH_MIN);
  while (limit > SHORTENED_WIDTH_MIN && totalWidth(limitedTo(limit)) > width) limit--;
  return limitedTo(limit);
}

function lineOf(columns: readonly Cells[], at: number): string {
  const cells = columns.map(({ texts, width }) => {
    const text = shortened(texts[at] ?? "", width);
    return text + " ".repeat(width - widthOf(text));
  });
  return cells.join(GAP).trimEnd();
}

/** Keeps both ends, because names tend to share their beginning. */
function shortened(text: string, width: number): string {
  if (widthOf(text) <= width) return text;
  const chars = Array.from(text);
  for (let kept = Math.min(width, chars.length) - 1; ; kept--) {
    const head = Math.ceil(kept / 2);
    const short = `${chars.slice(0, head).join("")}…${chars.slice(chars.length - kept + head).join("")}`;
    if (widthOf(short) <= width) return short;
  }
}
