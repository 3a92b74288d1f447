import { isUtf8 } from "node:buffer";
import { frameworkOriginOf } from "../../admin/dead-letters/frameworks.ts";
import { originOf } from "../../admin/dead-letters/origin.ts";
import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";
import { unescapedJson } from "../../lib/text/json-escapes.ts";
import { printable } from "../../lib/text/printable.ts";
import { PARTS, type Part } from "../../schemas/format-names.ts";
import { chosenText, isPlainText, type Decoder } from "../../schemas/record-decoder.ts";
import { withDates } from "../../schemas/times.ts";
import { DEFAULT_FORMAT, formatRecord, type RecordFormat, type RecordFormatter } from "../print/records.ts";
import { jsonLine, jsonPart } from "./record-json.ts";
import { parseTemplate } from "./template.ts";

export const FIELDS = ["timestamp", "partition", "offset", "delivery", "headers", "key", "value", "origin"] as const;
export type Field = (typeof FIELDS)[number];

/** The options of `consume` that say how a record is printed. */
export interface OutputOptions {
  readonly print: readonly Field[];
  readonly separator: string;
  readonly json?: boolean;
  readonly readable?: boolean;
  readonly unescape?: boolean;
  readonly template?: string;
}

type Results = Pick<Decoder, "get">;

export function printedParts({ print, json = false, template }: OutputOptions): readonly Part[] {
  return template === undefined ? PARTS.filter((part) => json || print.includes(part)) : parseTemplate(template).parts;
}

/** Whether the output depends on headers other than those that name a schema. */
export function printsHeaders({ print, json = false, template }: OutputOptions): boolean {
  if (template !== undefined) return parseTemplate(template).hasHeaders;
  return json || print.includes("headers") || print.includes("origin");
}

export function formatter(options: OutputOptions, results: Results | undefined): RecordFormatter {
  const { json = false, readable = false, unescape = false } = options;
  const decoder = readable ? results && readableResults(results) : results;
  if (json) return (record) => [(unescape ? unescapedJsonLine : jsonLine)(record, decoder)];
  if (!unescape) return withMarks(textFormatter(options, (bytes) => decodedText(bytes, decoder)));
  const format = textFormatter(options, (bytes) => unescaped(decodedText(bytes, decoder)));
  return withMarks((record) => format(withUnescapedHeaders(record)));
}

function withMarks(format: RecordFormatter): RecordFormatter {
  return (record) =>
    record.transaction === undefined ? format(record) : [Buffer.from(`[${record.transaction}] `), ...format(record)];
}

function decodedText(bytes: Buffer, decoder: Results | undefined): Buffer {
  const decoded = decoder?.get(bytes);
  if (decoded === undefined) return bytes;
  const text = chosenText(bytes, decoded);
  if (text !== undefined) return text;
  return Buffer.from("json" in decoded ? printable(decoded.text ?? decoded.json) : jsonPart(bytes, decoder));
}

function textFormatter(
  { print, separator, template }: OutputOptions,
  show: (bytes: Buffer) => Buffer,
): RecordFormatter {
  if (template !== undefined) {
    const parsed = parseTemplate(template);
    return (record) => parsed.format(record, show);
  }
  const format: RecordFormat = {
    ...DEFAULT_FORMAT,
    ...Object.fromEntries(FIELDS.map((field) => [field, print.includes(field)])),
    keySeparator: Buffer.from(separator),
    showKey: show,
    showValue: show,
    showOrigin: print.includes("origin") ? originText : undefined,
  };
  return (record) => formatRecord(record, format);
}

function originText(record: ConsumedRecord): string {
  const origin = originOf(record) ?? frameworkOriginOf(record);
  return origin === undefined ? "NOT_PRESENT" : `${origin.topic}-${origin.partition}@${origin.offset}`;
}

function readableResults(results: Results): Results {
  return {
    get(bytes) {
      const decoded = results.get(bytes);
      return decoded && "json" in decoded ? { ...decoded, json: withDates(decoded) ?? decoded.json } : decoded;
    },
  };
}

function unescaped(bytes: Buffer): Buffer {
  return bytes.includes("\\") && isUtf8(bytes) ? Buffer.from(unescapedJson(bytes.toString())) : bytes;
}

function withUnescapedHeaders(record: ConsumedRecord): ConsumedRecord {
  return { ...record, headers: record.headers.map(({ key, value }) => ({ key, value: value && unescaped(value) })) };
}

/** Plain data becomes a string in the line, so it is unescaped first. Decoded data is a part of the line's own JSON. */
function unescapedJsonLine(record: ConsumedRecord, decoder: Results | undefined): Buffer {
  const prepared = (bytes: Buffer | null): Buffer | null => {
    const decoded = decoder?.get(bytes);
    const isPlain = decoded === undefined || isPlainText(decoded);
    return bytes !== null && isPlain ? unescaped(bytes) : bytes;
  };
  const parts = { key: prepared(record.key), value: prepared(record.value) };
  return unescaped(jsonLine({ ...withUnescapedHeaders(record), ...parts }, decoder));
}
