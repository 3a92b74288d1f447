import { CsvError, parse } from "csv-parse/sync";
import { OperationalError } from "../lib/error.ts";
import { parseLong } from "../lib/text/long-text.ts";
import type { Long } from "../lib/bytes/long.ts";

/** Reads CSV as spreadsheets save it. */

export interface CsvRow {
  /** `file:line` */
  readonly place: string;
  /** Without the empty cells at the end of the row. */
  readonly cells: readonly string[];
}

const DELIMITERS = [",", ";", "\t", "|", "，"];

/**
 * The rows that are not empty. The delimiter is the one in Excel's `sep=` line, or else the first with which `expected`
 * accepts some row. Throws ERR_CSV with the origin and line number.
 */
export function parseCsv(text: string, origin: string, expected: (cells: readonly string[]) => boolean): CsvRow[] {
  const [declaration = "", declared] = /^"?sep=(.)"?(?=[\r\n])/i.exec(text) ?? [];
  const body = text.slice(declaration.length);
  let first: CsvRow[] | OperationalError | undefined;
  for (const delimiter of declared === undefined ? DELIMITERS : [declared]) {
    const exact = rowsOf(body, delimiter, false, origin);
    // Spaces belong to a cell, unless they stand outside quotes.
    const rows = Array.isArray(exact) ? exact : rowsOf(body, delimiter, true, origin);
    if (Array.isArray(rows) && rows.some(({ cells }) => expected(cells))) return rows;
    first ??= rows;
  }
  if (first instanceof OperationalError) throw first;
  return first ?? [];
}

function rowsOf(text: string, delimiter: string, trim: boolean, origin: string): CsvRow[] | OperationalError {
  const rows: CsvRow[] = [];
  let line = 1;
  try {
    parse(text, {
      delimiter,
      record_delimiter: ["\r\n", "\n", "\r"],
      relax_column_count: true,
      trim,
      on_record: (record: string[], { lines }) => {
        const cells = record.slice(0, record.findLastIndex((cell) => cell.trim() !== "") + 1);
        if (cells.length > 0) rows.push({ place: `${origin}:${line}`, cells });
        line = lines + 1;
        return null;
      },
    });
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    return new OperationalError("ERR_CSV", `${origin}:${line}: unclosed quote, or a quote inside an unquoted field`);
  }
  return rows;
}

/**
 * A 64-bit integer, also with thousands separators or with decimals that are zero. Undefined for 1.000 and 1,000, which
 * may mean 1, and for 1.23E+11, which has lost digits.
 */
export function parseCsvInteger(cell: string): Long | undefined {
  const text = cell.normalize("NFKC").trim().replace(/^'/, "");
  if (/^[+-]?\d{1,3}[.,]000$/.test(text)) return undefined;
  const grouped = /^([+-]?[1-9]\d{0,2}([ ,.'’])\d{3}(?:\2\d{3})*)(?:(?!\2)[.,]0+)?$/.exec(text)?.[1];
  return parseLong(grouped?.replace(/[^\d+-]/g, "") ?? text.replace(/[.,]0+$/, ""));
}
