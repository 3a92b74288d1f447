import { binaryNumberIn } from "../../admin/dead-letters/frameworks.ts";
import {
  documentIn,
  envelopePayload,
  fieldAt,
  mayBeEnvelope,
  parseTarget,
  pathsIn,
  stepText,
  type Fail,
  type Path,
  type Target,
} from "../../admin/field-paths.ts";
import type { ConsumedRecord } from "../../kafka/client/fetch/fetched-batches.ts";
import { UsageError } from "../../lib/error.ts";
import { isObject, printJson, type Json } from "../../schemas/exact-json.ts";
import { PARTS, type Part } from "../../schemas/format-names.ts";
import { chosenText, type Decoder } from "../../schemas/record-decoder.ts";
import { decodedSlices } from "../../schemas/slices.ts";
import { withDates } from "../../schemas/times.ts";
import type { DecodeNotes } from "../../schemas/types.ts";
import {
  payloadOf,
  PREVIEW,
  recordView,
  textPayload,
  type Payload,
  type RecordView,
  type ViewLimits,
} from "./record-formats.ts";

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

/** Without `columns`, the rows are plain previews. Once `shouldStop` is true, the remaining records get no rows. */
export async function recordRows(
  records: readonly ConsumedRecord[],
  columns: readonly Target[] | undefined,
  decoder: Decoder | undefined,
  shouldStop?: () => boolean,
): Promise<RecordRows> {
  const rows: RecordRow[] = [];
  const fields = new Set<string>();
  for await (const slice of decodedSlices(decoder, records, shouldStop))
    for (const record of slice) {
      const sampled = rows.length < SAMPLED_RECORDS ? fields : undefined;
      rows.push(
        columns === undefined
          ? recordView(record, PREVIEW, decoder)
          : recordRow(record, { columns, limits: PREVIEW, decoder, fields: sampled }),
      );
    }
  return { records: rows, ...(columns && { fields: [...fields] }) };
}

interface RowOptions {
  readonly columns: readonly Target[];
  readonly limits: ViewLimits;
  /** The record must be in its current slice. */
  readonly decoder: Decoder | undefined;
  /** Gets the record's fields. */
  readonly fields?: Set<string> | undefined;
}

export function recordRow(record: ConsumedRecord, { columns, limits, decoder, fields }: RowOptions): RecordRow {
  const view = recordView(record, limits, decoder);
  const parts = { key: new JsonPart(record.key, decoder), value: new JsonPart(record.value, decoder) };
  if (fields !== undefined) addFields(fields, record, parts);
  const connect = {
    key: previewOf(parts.key.connectPayload, limits),
    value: previewOf(parts.value.connectPayload, limits),
  };
  const cells = columns.map((column) => {
    if (column.part === "header") return headerCell(record, column.name, limits);
    const { part, path } = column;
    if (path.length === 0) return connect[part] ?? view[part];
    return previewOf(parts[part].field(path) ?? undefined, limits) ?? null;
  });
  return { ...view, connect, cells };
}

/** A key or value as the console shows it, parsed only if that is needed. */
class JsonPart {
  readonly #notes: DecodeNotes = {};
  readonly isLarge: boolean;
  readonly #text: string;
  #document: Json | undefined;

  constructor(bytes: Buffer | null, decoder: Decoder | undefined) {
    const decoded = decoder?.get(bytes);
    const utf8 = bytes === null ? undefined : chosenText(bytes, decoded);
    if (utf8 === undefined && decoded !== undefined && "json" in decoded) {
      this.#text = withDates(decoded) ?? decoded.json;
      this.#notes = decoded;
    } else this.#text = (utf8 ?? bytes)?.toString() ?? "";
    this.isLarge = Math.max(bytes?.length ?? 0, this.#text.length) > INSPECTED_BYTES_MAX;
  }

  /** Null unless it is a JSON object or array. */
  get document(): Json {
    if (this.#document === undefined) this.#document = documentIn(this.#text);
    return this.#document;
  }

  get connectPayload(): Json | undefined {
    return this.isLarge || !mayBeEnvelope(this.#text) ? undefined : envelopePayload(this.document);
  }

  /** Null if it is missing. The values of an Avro container give an array. */
  field(path: Path): Json {
    const { document } = this;
    const found = pathsIn(document, path, this.#notes).map((steps) => fieldAt(document, steps));
    return Array.isArray(document) && found.length > 1 ? found : (found.find((value) => value !== null) ?? null);
  }
}

function previewOf(value: Json | undefined, { payloadBytesMax }: ViewLimits): Payload | undefined {
  if (value === undefined) return undefined;
  try {
    return textPayload(Buffer.from(typeof value === "string" ? value : printJson(value)), payloadBytesMax);
  } catch (error) {
    // JSON that could be parsed may still be nested too deeply to be printed.
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Of a repeated header, the last value. */
function headerCell({ headers }: ConsumedRecord, name: string, limits: ViewLimits): Payload | null {
  const header = headers.findLast(({ key }) => key === name);
  if (header === undefined) return null;
  return previewOf(binaryNumberIn(header), limits) ?? payloadOf(header.value, limits.payloadBytesMax);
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
