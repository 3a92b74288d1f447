import { OperationalError } from "../lib/error.ts";
import type { Long } from "../lib/long.ts";
import { parseLong } from "../lib/long-text.ts";
import { printable } from "../lib/printable.ts";

/** One line of a reset plan. `group` is set if the file has a group column. */
export interface PlannedOffset {
  readonly group?: string;
  readonly topic: string;
  readonly partition: number;
  readonly offset: Long;
}

/** Longer strings are always quoted. Source: jackson-dataformat-csv, CsvEncoder, as Kafka 2.7.1 configures it. */
const PLAIN_UNITS_MAX = 24;

/** Ends each row with "\n". Like Apache's tool, quotes long strings, and those with a backslash or a character below "-". */
export function formatCsv(rows: readonly (readonly (string | Long)[])[]): string {
  return rows
    .map((row) => `${row.map((cell) => (typeof cell === "string" ? quoted(cell) : String(cell))).join(",")}\n`)
    .join("");
}

function quoted(text: string): string {
  return text.length > PLAIN_UNITS_MAX || /[^--\uffff]|\\/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/**
 * Formats a plan for --from-file; with `single`, without the group column. Ids are kept exact, because both tools must
 * import them, so `warnings` names those that other readers will get wrong.
 */
export function formatResetPlan(
  plan: readonly Required<PlannedOffset>[],
  { single }: { readonly single: boolean },
): { readonly text: string; readonly warnings: readonly string[] } {
  const text = formatCsv(
    plan.map(({ group, topic, partition, offset }) => [
      ...(single ? [] : [needsEncoding(group) ? JSON.stringify(group) : group]),
      topic,
      partition,
      offset,
    ]),
  );
  const groups = single ? [] : [...new Set(plan.map(({ group }) => group))];
  return { text, warnings: groups.flatMap((group) => groupWarning(group) ?? []) };
}

function groupWarning(group: string): string | undefined {
  const name = `group id ${JSON.stringify(group)}`;
  if (needsEncoding(group))
    return `${name} is exported as a JSON string, which Apache's tool does not decode: for that tool, export it alone with --group`;
  if (printable(group) !== group) return `${name} contains control characters: view the file with cat -v`;
  if (/^\s*[=+\-@]/.test(group)) return `${name} looks like a formula: in a spreadsheet, import the column as text`;
  return undefined;
}

/**
 * Apache's tool splits a file into lines before it parses quotes, so one line feed in an id would make it reject the
 * whole file. Such an id is written as a JSON string, and so is an id that would be mistaken for one of these.
 */
function needsEncoding(group: string): boolean {
  return group.includes("\n") || decodeGroup(group) !== group;
}

function decodeGroup(cell: string): string {
  if (!cell.startsWith('"')) return cell;
  try {
    const group = JSON.parse(cell) as string;
    return needsEncoding(group) ? group : cell;
  } catch {
    return cell;
  }
}

/**
 * Parses lines of `group,topic,partition,offset`. If `single` is set and the first line has three columns, all lines
 * are `topic,partition,offset`. Throws ERR_CSV with the origin and line number.
 */
export function parseResetPlan(
  text: string,
  { origin, single }: { readonly origin: string; readonly single: boolean },
): PlannedOffset[] {
  const lines = text.split("\n").map((line, index) => ({
    at: `${origin}:${index + 1}`,
    cells: cellsOf(line.replace(/\r$/, ""), `${origin}:${index + 1}`),
  }));
  const rows = lines.filter(({ cells }) => cells.length > 1 || cells[0] !== "");
  const threeColumns = single && rows[0]?.cells.length === 3;
  return rows.map(({ at, cells }) => {
    const columns = threeColumns ? 3 : 4;
    if (cells.length !== columns)
      throw new OperationalError(
        "ERR_CSV",
        `${at}: expected ${columns} columns (${threeColumns ? "" : "group,"}topic,partition,offset), got ${cells.length}`,
      );
    const [offset, partition, topic = "", group] = cells.toReversed();
    return {
      ...(group !== undefined && { group: decodeGroup(group) }),
      topic,
      partition: Number(wholeNumber(partition, "partition", at)),
      offset: wholeNumber(offset, "offset", at),
    };
  });
}

function wholeNumber(cell: string | undefined, what: "partition" | "offset", at: string): Long {
  const value = parseLong(cell?.trim() ?? "");
  if (value === undefined || (what === "partition" && typeof value === "bigint"))
    throw new OperationalError("ERR_CSV", `${at}: "${cell ?? ""}" is not a valid ${what}`);
  return value;
}

function cellsOf(line: string, at: string): string[] {
  const cells: string[] = [];
  for (let rest: string | undefined = line; rest !== undefined;) {
    const match: RegExpExecArray | null =
      /^"((?:[^"]|"")*)"(?:,(.*))?$/s.exec(rest) ?? /^([^",]*)(?:,(.*))?$/s.exec(rest);
    if (match === null)
      throw new OperationalError("ERR_CSV", `${at}: unclosed quote, or a quote inside an unquoted field`);
    cells.push((match[1] ?? "").replaceAll('""', '"'));
    rest = match[2];
  }
  return cells;
}
