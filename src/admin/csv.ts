import { USER_FILE_BYTES_MAX } from "../host/disk.ts";
import { OperationalError } from "../lib/error.ts";
import type { Long } from "../lib/bytes/long.ts";
import { printable } from "../lib/text/printable.ts";
import { parseCsv, parseCsvInteger, type CsvRow } from "./csv-rows.ts";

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

const FORMULA = /^\s*[=+\-@]/;

/** Puts an apostrophe before text that a spreadsheet would run as a formula. */
export function spreadsheetText(text: string): string {
  return FORMULA.test(text) && !/^-\d+(?:\.\d+)?$/.test(text) ? `'${text}` : text;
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
  const warnings = groups.flatMap((group) => groupWarning(group) ?? []);
  if (Buffer.byteLength(text) >= USER_FILE_BYTES_MAX)
    warnings.push(`--from-file reads at most ${USER_FILE_BYTES_MAX} bytes: split this export by lines to import it`);
  return { text, warnings };
}

function groupWarning(group: string): string | undefined {
  const name = `group id ${JSON.stringify(group)}`;
  if (needsEncoding(group))
    return `${name} is exported as a JSON string, which Apache's tool does not decode: for that tool, export it alone with --group`;
  if (printable(group) !== group) return `${name} contains control characters: view the file with cat -v`;
  if (FORMULA.test(group)) return `${name} looks like a formula: in a spreadsheet, import the column as text`;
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

const COLUMNS = ["group", "topic", "partition", "offset"] as const;
type Column = (typeof COLUMNS)[number];

/**
 * Parses rows of `group,topic,partition,offset`. If `single` is set and the first row has three columns, all rows are
 * `topic,partition,offset`. A header row may name the columns instead, in any order and among others; title rows above
 * it are skipped. Throws ERR_CSV with the origin and line number.
 */
export function parseResetPlan(
  text: string,
  { origin, single }: { readonly origin: string; readonly single: boolean },
): PlannedOffset[] {
  const all = parseCsv(text, origin, (cells) => isHeader(cells) || isData(cells));
  const first = all.find(({ cells }) => isHeader(cells) || isData(cells));
  const header = first !== undefined && isHeader(first.cells) ? first : undefined;
  const rows = header === undefined ? all : all.slice(all.indexOf(header) + 1);
  const columns = header?.cells.map(columnNamed) ?? COLUMNS.slice(single && rows[0]?.cells.length === 3 ? 1 : 0);
  if (header !== undefined) checkHeader(header, columns, single);
  const needed = columns.findLastIndex((column) => column !== undefined) + 1;
  return rows.map(({ place, cells }) => {
    if (cells.length < needed || cells.length > columns.length)
      throw new OperationalError(
        "ERR_CSV",
        `${place}: expected ${columns.length} columns (${(header?.cells ?? columns).join(",")}), got ${cells.length}`,
      );
    const [group, topic = "", partition = "", offset = ""] = COLUMNS.map((column) => cells[columns.indexOf(column)]);
    if (topic.trim() === "") throw new OperationalError("ERR_CSV", `${place}: the topic is empty`);
    return {
      ...(group !== undefined && { group: decodeGroup(group) }),
      topic: topic.trim(),
      partition: Number(wholeNumber(partition, "partition", place)),
      offset: wholeNumber(offset, "offset", place),
    };
  });
}

/** Also knows the headings of the tools' own tables, such as NEW-OFFSET. */
function columnNamed(heading: string): Column | undefined {
  const name = heading.toLowerCase().replace(/[^a-z]/g, "");
  const plain = name.replace(/^(?:new|current|consumer)|(?:id|name)$/g, "");
  return COLUMNS.find((column) => column === plain);
}

function isHeader(cells: readonly string[]): boolean {
  const columns = cells.map(columnNamed);
  return columns.includes("topic") && columns.includes("partition");
}

function isData(cells: readonly string[]): boolean {
  return cells.length >= 3 && cells.slice(-2).every((cell) => /^[\p{Zs}'+-]*\d[\d\p{Zs}.,'’E+]*$/u.test(cell));
}

function checkHeader({ place }: CsvRow, columns: readonly (Column | undefined)[], single: boolean): void {
  for (const name of COLUMNS) {
    const count = columns.filter((column) => column === name).length;
    if (count > 1 || (count === 0 && !(single && name === "group")))
      throw new OperationalError("ERR_CSV", `${place}: expected one ${name} column in the header, found ${count}`);
  }
}

function wholeNumber(cell: string, what: "partition" | "offset", place: string): Long {
  const value = parseCsvInteger(cell);
  if (value === undefined || (what === "partition" && typeof value === "bigint"))
    throw new OperationalError(
      "ERR_CSV",
      `${place}: "${cell}" is not a valid ${what}: expected a whole number with all its digits and no separators`,
    );
  return value;
}
