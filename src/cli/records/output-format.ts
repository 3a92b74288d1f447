import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";
import { printable } from "../../lib/text/printable.ts";
import { PARTS, type Part } from "../../schemas/format-names.ts";
import { isPlainText, type Decoder } from "../../schemas/record-decoder.ts";
import { DEFAULT_FORMAT, formatRecord, type RecordFormat } from "../print/records.ts";
import { jsonLine, jsonPart } from "./record-json.ts";
import { parseTemplate } from "./template.ts";

export const FIELDS = ["timestamp", "partition", "offset", "delivery", "headers", "key", "value"] as const;
export type Field = (typeof FIELDS)[number];

/** The options of `consume` that say how a record is printed. */
export interface OutputOptions {
  readonly print: readonly Field[];
  readonly separator: string;
  readonly json?: boolean;
  readonly template?: string;
}

export function printedParts({ print, json = false, template }: OutputOptions): readonly Part[] {
  return template === undefined ? PARTS.filter((part) => json || print.includes(part)) : parseTemplate(template).parts;
}

export function formatter(
  { print, separator, json = false, template }: OutputOptions,
  decoder: Decoder | undefined,
): (record: ConsumedRecord) => Buffer {
  if (json) return (record) => jsonLine(record, decoder);
  const show = (bytes: Buffer): Buffer => {
    const decoded = decoder?.get(bytes);
    if (decoded === undefined || isPlainText(decoded)) return bytes;
    return Buffer.from("json" in decoded ? printable(decoded.text ?? decoded.json) : jsonPart(bytes, decoder));
  };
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
  };
  return (record) => formatRecord(record, format);
}
