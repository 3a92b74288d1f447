import { binaryNumberIn } from "../../admin/dead-letters/frameworks.ts";
import {
  fieldAt,
  parseDocument,
  parseTarget,
  pathsIn,
  stepText,
  type Fail,
  type Target,
} from "../../admin/field-paths.ts";
import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import { UsageError } from "../../lib/error.ts";
import { isObject, own, printJson, type Json } from "../../schemas/exact-json.ts";
import { PARTS, type Part } from "../../schemas/format-names.ts";
import { chosenText, type Decoder } from "../../schemas/record-decoder.ts";
import { withDates } from "../../schemas/times.ts";
import type { DecodeNotes } from "../../schemas/types.ts";
import { payloadOf, PREVIEW, recordView, textPayload, type Payload, type RecordView } from "./record-formats.ts";

/** Records as the rows of a list. A preview is too short to be parsed, so the fields are taken out here. */

export interface RecordRow extends RecordView {
  /** The payload of a key or value that is in Kafka Connect's envelope. */
  readonly connect?: Partial<Record<Part, Payload | undefined>>;
  /** One for each column. Null if the field is null, missing or unreadable. */
  readonly cells?: readonly (Payload | null)[];
}

export interface RecordRows {
  readonly records: readonly RecordRow[];
  /** The fields of the first records, to choose columns from. */
  readonly fields?: readonly string[];
}

const COLUMNS_MAX = 20;
const COLUMN_LENGTH_MAX = 200;
const COLUMN_EXAMPLES = { field: "value.status", header: "header.source" };
const SAMPLED_RECORDS = 10;
/** Parsing is slow, so larger data is parsed only for a chosen column. */
const INSPECTED_BYTES_MAX = 256 << 10;
const FIELDS_MAX = 200;
const JSON_START = /^\s*[[{]/;
const ENVELOPE_START = /^\s*\{\s*"(?:schema|payload)"/;

/** Throws ERR_USAGE, with a message that names the column. */
export function parseColumns(texts: readonly string[]): Target[] {
  if (texts.length > COLUMNS_MAX) throw new UsageError(`too many columns: choose at most ${COLUMNS_MAX}`);
  return texts.map((text) => {
    if (text.length > COLUMN_LENGTH_MAX)
      throw new UsageError(`a column's field is too long: it may have at most ${COLUMN_LENGTH_MAX} characters`);
    const fail: Fail = (problem) => new UsageError(`invalid column '${text}': ${problem}`);
    const { target, rest } = parseTarget(text.trim(), fail, COLUMN_EXAMPLES);
    if (rest !== "") throw fail(`unexpected '${rest}'; name one field, and put an unusual name in double quotes`);
    return target;
  });
}

/** Without `columns`, the rows are plain previews. */
export async function recordRows(
  records: readonly ConsumedRecord[],
  columns: readonly Target[] | undefined,
  decoder: Decoder | undefined,
): Promise<RecordRows> {
  await decoder?.decode(records);
  if (columns === undefined) return { records: records.map((record) => recordView(record, PREVIEW, decoder)) };
  const fields = new Set<string>();
  const rows = records.map((record, index): RecordRow => {
    const view = recordView(record, PREVIEW, decoder);
    const parts = { key: new JsonPart(record.key, decoder), value: new JsonPart(record.value, decoder) };
    if (index < SAMPLED_RECORDS) addFields(fields, record, parts);
    const connect = { key: previewOf(parts.key.connectPayload), value: previewOf(parts.value.connectPayload) };
    const cells = columns.map((column) => {
      if (column.part === "header") return headerCell(record, column.name);
      const { part, path } = column;
      if (path.length === 0) return connect[part] ?? view[part];
      const { document, notes } = parts[part];
      const found = pathsIn(document, path, notes).map((steps) => fieldAt(document, steps));
      return previewOf(found.length > 1 ? found : (found[0] ?? undefined)) ?? null;
    });
    return { ...view, connect, cells };
  });
  return { records: rows, fields: [...fields] };
}

/** A key or value as the console shows it, parsed only if that is needed. */
class JsonPart {
  readonly notes: DecodeNotes = {};
  readonly isLarge: boolean;
  readonly #text: string;
  #document: Json | undefined;

  constructor(bytes: Buffer | null, decoder: Decoder | undefined) {
    this.isLarge = (bytes?.length ?? 0) > INSPECTED_BYTES_MAX;
    const decoded = decoder?.get(bytes);
    const utf8 = bytes === null ? undefined : chosenText(bytes, decoded);
    if (utf8 === undefined && decoded !== undefined && "json" in decoded) {
      this.#text = withDates(decoded) ?? decoded.json;
      this.notes = decoded;
    } else this.#text = (utf8 ?? bytes)?.toString() ?? "";
  }

  /** Null unless it is a JSON object or array. */
  get document(): Json {
    if (this.#document === undefined) this.#document = documentIn(this.#text);
    return this.#document;
  }

  /** Undefined unless it has exactly the two fields that Connect's JsonConverter writes with schemas.enable. */
  get connectPayload(): Json | undefined {
    if (this.isLarge || !ENVELOPE_START.test(this.#text)) return undefined;
    const { document } = this;
    if (!isObject(document) || Object.keys(document).length !== 2) return undefined;
    const schema = own(document, "schema");
    const isConnectSchema = schema === null || (isObject(schema) && typeof own(schema, "type") === "string");
    return isConnectSchema ? own(document, "payload") : undefined;
  }
}

function documentIn(text: string): Json {
  if (!JSON_START.test(text)) return null;
  try {
    return parseDocument(text.trimStart());
  } catch {
    return null;
  }
}

function previewOf(value: Json | undefined): Payload | undefined {
  if (value === undefined) return undefined;
  try {
    return textPayload(Buffer.from(typeof value === "string" ? value : printJson(value)), PREVIEW.payloadBytesMax);
  } catch (error) {
    // JSON that could be parsed may still be nested too deeply to be printed.
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Of a repeated header, the last value. */
function headerCell({ headers }: ConsumedRecord, name: string): Payload | null {
  const header = headers.findLast(({ key }) => key === name);
  if (header === undefined) return null;
  return previewOf(binaryNumberIn(header)) ?? payloadOf(header.value, PREVIEW.payloadBytesMax);
}

function addFields(fields: Set<string>, record: ConsumedRecord, parts: Record<Part, JsonPart>): void {
  const add = (path: string, value: Json): void => {
    if (fields.size >= FIELDS_MAX || path.length > COLUMN_LENGTH_MAX) return;
    if (isObject(value)) for (const [name, field] of Object.entries(value)) add(path + stepText(name), field);
    else fields.add(path);
  };
  for (const part of PARTS) {
    if (parts[part].isLarge) continue;
    const { connectPayload, document } = parts[part];
    if (connectPayload !== undefined) add(`${part}.payload`, connectPayload);
    else if (isObject(document)) add(part, document);
  }
  for (const { key } of record.headers) add(`header${stepText(key)}`, null);
}
