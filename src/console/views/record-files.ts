import { formatCsv, spreadsheetText } from "../../admin/csv.ts";
import type { Target } from "../../admin/field-paths.ts";
import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { UsageError } from "../../lib/error.ts";
import { unescapedJson } from "../../lib/text/json-escapes.ts";
import { multiline, printable, printableJson } from "../../lib/text/printable.ts";
import { zoneOffsetMs } from "../../lib/text/time.ts";
import type { Decoder } from "../../schemas/record-decoder.ts";
import { timestampText, type Zone } from "../zoned-time.ts";
import { exactLong, payloadOf, type Payload, type ViewLimits } from "./record-formats.ts";
import { parseColumns, recordRow, type RecordRow } from "./record-rows.ts";

/** Records as the files of a download. */

export interface RecordFile {
  readonly head: string;
  /** If it is set, `lines` needs records that are in its current slice. */
  readonly decoder?: Decoder | undefined;
  readonly lines: (records: readonly ConsumedRecord[]) => string;
}

interface CsvOptions {
  readonly decoder?: Decoder | undefined;
  readonly timeZone: string;
  /** Adds a column that marks aborted and undecided records. */
  readonly marksTransactions?: boolean;
}

/** Without it, Excel reads a file in the system's own encoding. */
const BYTE_ORDER_MARK = "\ufeff";
const WHOLE: ViewLimits = { payloadBytesMax: Infinity, headerBytesMax: Infinity, headersMax: Infinity };

export const JSON_LINES_FILE: RecordFile = { head: "", lines: jsonLines };

/** Text is a string, and other data is `{ "base64": … }`, so that every byte can be restored. */
function exactValue(bytes: Buffer | null): string | { readonly base64: string } | null {
  const payload = payloadOf(bytes);
  return payload === null ? null : payload.encoding === "utf8" ? payload.data : { base64: payload.data };
}

export function jsonLines(records: readonly ConsumedRecord[]): string {
  if (records.length === 0) return "";
  const array = printableJson(
    records.map((record) => ({
      topic: record.topic,
      partition: record.partition,
      offset: record.offset,
      transaction: record.transaction,
      timestamp: exactLong(record.timestamp),
      key: exactValue(record.key),
      value: exactValue(record.value),
      headers: record.headers.map(({ key, value }) => ({ name: key, value: exactValue(value) })),
    })),
  );
  // One call is cheaper than one for each record. No string can hold this text, because its quotes would be escaped.
  return `${array.slice(1, -1).replaceAll('},{"topic":', '}\n{"topic":')}\n`;
}

/** The data, and its encoding: `utf8`, `base64` or `null`. */
function dataCells(payload: Pick<Payload, "data" | "encoding"> | null): string[] {
  return payload === null ? ["", "null"] : [spreadsheetText(payload.data), payload.encoding];
}

/** Throws ERR_USAGE. */
function zoneNamed(timeZone: string): Zone {
  try {
    const format = new Intl.DateTimeFormat("en", { timeZone, timeZoneName: "longOffset" });
    return (ms) => zoneOffsetMs(format.format(ms)) / 60_000;
  } catch {
    throw new UsageError(`unknown time zone ${timeZone}: give a name such as Asia/Shanghai`);
  }
}

/** CSV with what the list shows, in full. The `fields` take the place of the value and the headers. Throws ERR_USAGE. */
export function csvFile(
  fields: readonly string[],
  { decoder, timeZone, marksTransactions = false }: CsvOptions,
): RecordFile {
  const columns = parseColumns(fields);
  const zone = zoneNamed(timeZone);
  const data = columns.length === 0 ? ["value", "value_encoding", "headers"] : fields.map((field) => field.trim());
  const names = ["partition", "offset", "timestamp", "key", "key_encoding", ...data];
  const marked = <Cell>(cells: Cell[], mark: Cell): Cell[] => (marksTransactions ? [...cells, mark] : cells);
  const rowOf = (record: ConsumedRecord): (string | Long)[] => {
    const row = recordRow(record, { columns, limits: WHOLE, decoder });
    const time = timestampText(row.timestamp, zone);
    const start = [row.partition, row.offset, time, ...dataCells(shown(row.connect?.key ?? row.key))];
    if (columns.length > 0) return [...start, ...columns.map((column, index) => fieldCell(row, column, index))];
    const headers = row.headers.map(({ name, number, value }) => {
      const text = shown(value);
      return { name, value: number ?? (text?.encoding === "base64" ? { base64: text.data } : (text?.data ?? null)) };
    });
    return [...start, ...dataCells(shown(row.connect?.value ?? row.value)), printableJson(headers)];
  };
  return {
    head: BYTE_ORDER_MARK + formatCsv([marked(names, "transaction")]),
    decoder,
    lines: (records) => formatCsv(records.map((record) => marked(rowOf(record), record.transaction ?? ""))),
  };
}

/** An empty cell means a missing field, so a record that cannot be decoded gives the reason. */
function fieldCell(row: RecordRow, column: Target, index: number): string {
  const cell = shown(row.cells?.[index] ?? null);
  if (cell !== null) return cell.encoding === "base64" ? `base64:${cell.data}` : spreadsheetText(cell.data);
  const whole = column.part === "header" ? null : row[column.part];
  const decoded = whole?.format ?? whole?.schema;
  return decoded !== undefined && "problem" in decoded ? `not decoded: ${printable(decoded.problem)}` : "";
}

/** Decoded if possible, and with JSON's escapes as their characters. */
function shown(payload: Payload | null): Pick<Payload, "data" | "encoding"> | null {
  if (payload === null) return null;
  const decoded = payload.format ?? payload.schema;
  if (decoded !== undefined && "json" in decoded) return shown(decoded.display ?? decoded.json);
  if (payload.encoding === "utf8") return { encoding: "utf8", data: unescapedJson(payload.data) };
  if (payload.isText !== true) return payload;
  return { encoding: "utf8", data: printable(multiline(Buffer.from(payload.data, "base64").toString())) };
}
