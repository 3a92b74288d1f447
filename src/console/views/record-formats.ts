import { isUtf8 } from "node:buffer";
import { binaryNumberIn, frameworkOriginOf, isStackTrace } from "../../admin/dead-letters/frameworks.ts";
import { originOf, type Origin } from "../../admin/dead-letters/origin.ts";
import type { RecordPlace } from "../../admin/records-at.ts";
import type { ConsumedRecord, TransactionMark } from "../../kafka/client/fetch/fetched-batches.ts";
import { must } from "../../lib/assert.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { printable } from "../../lib/text/printable.ts";
import { isPlainText, type Decoded, type Decoder } from "../../schemas/record-decoder.ts";
import { withDates } from "../../schemas/times.ts";
import type { Caveats, SchemaType } from "../../schemas/types.ts";

/** Records as JSON values. */

interface Content extends Readonly<Caveats> {
  readonly json: Payload;
  /** If it differs from `json`: with Avro's dates and timestamps in ISO form, or a plain format's string without quotes. */
  readonly display?: Payload;
  /** The Protobuf message, unless it is the schema's first. */
  readonly message?: string;
}

export interface Payload {
  /** The whole size, which `data` may fall short of. */
  readonly bytes: number;
  readonly encoding: "utf8" | "base64";
  readonly data: string;
  readonly truncated: boolean;
  /** Although it needs base64, it is to be shown as text. */
  readonly isText?: true;
  /** For data that names a schema: its JSON, or why there is none. */
  readonly schema?:
    | (Content & { readonly id: number; readonly type: SchemaType; readonly isGuess?: true })
    /** The id is a GUID if the registry does not know it. */
    | { readonly id: number | string; readonly problem: string };
  /** Instead of `schema`, if a format was chosen. */
  readonly format?: { readonly name: string } & (Content | { readonly problem: string });
}

export interface HeaderView {
  readonly name: string;
  readonly isNameCut?: true;
  readonly value: Payload | null;
  /** The digits of a value that is known to be a binary number. */
  readonly number?: string;
}

export interface RecordView {
  readonly partition: number;
  readonly offset: number;
  /** Unless the record is committed, or outside any transaction. */
  readonly transaction?: TransactionMark;
  readonly timestamp: number | string;
  readonly timestampType: string;
  readonly key: Payload | null;
  readonly value: Payload | null;
  readonly headers: HeaderView[];
  readonly headerCount: number;
  /** Only in the detail of a dead letter. */
  readonly origin?: Origin;
  /** The same for a dead letter of Spring or Kafka Connect. */
  readonly frameworkOrigin?: RecordPlace;
}

export interface ViewLimits {
  readonly payloadBytesMax: number;
  readonly headerBytesMax: number;
  readonly headersMax: number;
}

export const PREVIEW: ViewLimits = { payloadBytesMax: 512, headerBytesMax: 64, headersMax: 8 };
export const DETAIL: ViewLimits = { payloadBytesMax: 256 << 10, headerBytesMax: 4 << 10, headersMax: 200 };

/** A string if a JSON number would lose digits. */
export function exactLong(value: Long): number | string {
  return typeof value === "bigint" ? String(value) : value;
}

export function recordView(record: ConsumedRecord, limits: ViewLimits, decoder?: Decoder): RecordView {
  const { payloadBytesMax, headersMax } = limits;
  const decodedPayload = (bytes: Buffer | null): Payload | null => {
    const decoded = decoder?.get(bytes);
    if (bytes !== null && isPlainText(decoded)) return textPayload(bytes, payloadBytesMax);
    const payload = payloadOf(bytes, payloadBytesMax);
    if (payload === null || decoded === undefined) return payload;
    return { ...payload, ...decodedView(decoded, payloadBytesMax) };
  };
  const origin = limits === DETAIL ? originOf(record) : undefined;
  const frameworkOrigin = limits === DETAIL ? frameworkOriginOf(record) : undefined;
  return {
    partition: record.partition,
    offset: record.offset,
    ...(record.transaction && { transaction: record.transaction }),
    timestamp: exactLong(record.timestamp),
    timestampType: record.timestampType,
    key: decodedPayload(record.key),
    value: decodedPayload(record.value),
    headers: record.headers.slice(0, headersMax).map((header) => headerView(header, limits)),
    headerCount: record.headers.length,
    ...(origin && { origin }),
    ...(frameworkOrigin && { frameworkOrigin }),
  };
}

function headerView(header: ConsumedRecord["headers"][number], limits: ViewLimits): HeaderView {
  const { key, value } = header;
  const { headerBytesMax, payloadBytesMax } = limits;
  const number = binaryNumberIn(header);
  // A stack trace names the cause at its end.
  const showsTrace = limits === DETAIL && isStackTrace(header);
  return {
    name: key.length > headerBytesMax ? `${key.slice(0, headerBytesMax)}…` : key,
    ...(key.length > headerBytesMax && { isNameCut: true }),
    value: showsTrace && value !== null ? textPayload(value, payloadBytesMax) : payloadOf(value, headerBytesMax),
    ...(number !== undefined && { number }),
  };
}

export function textPayload(bytes: Buffer, bytesMax: number): Payload {
  const payload = must(payloadOf(bytes, bytesMax) ?? undefined, "payload");
  return payload.encoding === "utf8" ? payload : { ...payload, isText: true };
}

function decodedView(decoded: Decoded, bytesMax: number): Pick<Payload, "schema" | "format"> {
  if ("problem" in decoded) {
    const { problem } = decoded;
    return "format" in decoded
      ? { format: { name: decoded.format, problem } }
      : { schema: { id: decoded.schemaId, problem } };
  }
  const cut = (text: string): Payload => textPayload(Buffer.from(text), bytesMax);
  const readable = withDates(decoded);
  const display = decoded.text ?? (readable && printable(readable));
  const { unknownFields, nonUtf8Fields, framing, possibleFramings, schemaFlaw } = decoded;
  const content: Content = {
    json: cut(printable(decoded.json)),
    ...(display !== undefined && { display: cut(display) }),
    ...(decoded.message !== undefined && { message: decoded.message }),
    ...(unknownFields && { unknownFields }),
    ...(nonUtf8Fields && { nonUtf8Fields }),
    ...(framing && { framing }),
    ...(possibleFramings && { possibleFramings }),
    ...(schemaFlaw !== undefined && { schemaFlaw }),
  };
  if ("format" in decoded) return { format: { name: decoded.format, ...content } };
  const { schemaId: id, schemaType: type, isGuess } = decoded;
  return { schema: { id, type, ...content, ...(isGuess && { isGuess }) } };
}

/** Control characters other than tabs and line breaks mark data as binary, even if it is valid UTF-8. */
const CONTROL = /[^\P{Cc}\t\n\r]/u;

export function payloadOf(bytes: Buffer | null, bytesMax = Infinity): Payload | null {
  if (bytes === null) return null;
  const truncated = bytes.length > bytesMax;
  let end = Math.min(bytes.length, bytesMax);
  if (isUtf8(bytes)) {
    while (((bytes[end] ?? 0) & 0xc0) === 0x80) end--;
    const data = bytes.toString("utf8", 0, end);
    if (!CONTROL.test(data)) return { bytes: bytes.length, encoding: "utf8", data, truncated };
  }
  return { bytes: bytes.length, encoding: "base64", data: bytes.toString("base64", 0, end), truncated };
}
