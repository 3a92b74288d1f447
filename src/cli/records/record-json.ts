import { isUtf8 } from "node:buffer";
import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";
import { toLong, type Long } from "../../lib/bytes/long.ts";
import { OperationalError } from "../../lib/error.ts";
import { printable } from "../../lib/text/printable.ts";
import { digitsOf, excerpt, isObject, parseJson, printJson, type Json } from "../../schemas/exact-json.ts";
import { isCharset, type Part, type PlainFormat } from "../../schemas/format-names.ts";
import { isPlainText, type Decoder } from "../../schemas/record-decoder.ts";
import type { LineRecord } from "./record-line.ts";

/** A record as one line of JSON, which `consume --json` prints and `produce --json` reads. */

/** Returns valid UTF-8 as a string, and other bytes as `{ base64 }`. */
function jsonBytes(bytes: Buffer | null): string | null | { readonly base64: string } {
  if (bytes === null) return null;
  const text = bytes.toString("utf8");
  return Buffer.from(text).equals(bytes) ? text : { base64: bytes.toString("base64") };
}

/** The JSON text of a key or value. Decoded JSON is put in as it is, so that its numbers keep their digits. */
export function jsonPart(bytes: Buffer | null, decoder: Pick<Decoder, "get"> | undefined): string {
  const decoded = decoder?.get(bytes);
  if (decoded === undefined || isPlainText(decoded)) return JSON.stringify(jsonBytes(bytes));
  const named =
    "format" in decoded
      ? { format: decoded.format }
      : { [typeof decoded.schemaId === "string" ? "schemaGuid" : "schemaId"]: decoded.schemaId };
  if ("json" in decoded) {
    const { unknownFields, nonUtf8Fields, framing, possibleFramings, json } = decoded;
    const described = JSON.stringify({ ...named, unknownFields, nonUtf8Fields, framing, possibleFramings });
    return printable(`${described.slice(0, -1)},"json":${json}}`);
  }
  return printable(JSON.stringify({ base64: bytes?.toString("base64"), ...named, error: decoded.problem }));
}

export function jsonLine(
  {
    topic,
    partition,
    offset,
    deliveryCount,
    transaction,
    timestamp,
    timestampType,
    key,
    value,
    headers,
  }: ConsumedRecord,
  decoder: Pick<Decoder, "get"> | undefined,
): Buffer {
  const place = JSON.stringify({ topic, partition, offset, deliveryCount, transaction });
  const content = [
    `"timestampType":${JSON.stringify(timestampType)}`,
    `"key":${jsonPart(key, decoder)}`,
    `"value":${jsonPart(value, decoder)}`,
    `"headers":${JSON.stringify(headers.map((header) => ({ key: header.key, value: jsonBytes(header.value) })))}`,
  ].join(",");
  // JSON.stringify cannot write a timestamp that is a bigint.
  return Buffer.from(`${place.slice(0, -1)},"timestamp":${timestamp < 0 ? null : timestamp},${content}}\n`);
}

const READ_FIELDS = ["key", "value", "headers", "timestamp", "partition"];
const KNOWN_FIELDS = new Set([...READ_FIELDS, "topic", "offset", "deliveryCount", "timestampType"]);
const NO_TIMESTAMP = -1;

/** Is told what the original of a decoded key or value had beyond its JSON, and which format would keep that. */
export type OnLoss = (part: Part, lost: string, keptBy?: PlainFormat) => void;

type Fail = (problem: string) => OperationalError;

/** Parses line `number`, or throws ERR_LINE. A decoded key or value is accepted only if it will be `encoded` again. */
export function parseJsonLine(
  line: Buffer,
  number: number,
  encoded: { readonly key: boolean; readonly value: boolean },
  onLoss?: OnLoss,
): LineRecord {
  const fail: Fail = (problem) => new OperationalError("ERR_LINE", `line ${number}: ${problem}`);
  if (!isUtf8(line)) throw fail("the text is not UTF-8. Convert it with iconv -t UTF-8");
  const fields = parseJson(line.toString(), (place, problem) => fail(`${place}: ${problem}`));
  if (!isObject(fields) || !("value" in fields))
    throw fail('expected a record such as {"key":"k","value":"v"}. To send each line as a value, leave out --json');
  if ("transaction" in fields)
    throw fail(
      `the record's transaction is ${excerpt(fields["transaction"] ?? null)}, and sending it would make it real. ` +
        "Consume without --isolation read_uncommitted, or remove the field transaction",
    );
  const unknown = Object.keys(fields).find((name) => !KNOWN_FIELDS.has(name));
  if (unknown !== undefined) throw fail(`unknown field ${excerpt(unknown)}: expected ${READ_FIELDS.join(", ")}`);

  const partOf = (name: "key" | "value"): Buffer | null => {
    const part = fields[name] ?? null;
    const decoded = isObject(part) ? part["json"] : undefined;
    const hasFormat = isObject(part) && "format" in part;
    if (hasFormat && decoded === undefined && encoded[name])
      throw fail(`the ${name} did not fit its format. To copy its bytes, use consume --raw, and no format here`);
    if (decoded === undefined) return bytesOf(part, () => `the ${name}`, fail);
    if (encoded[name] && isObject(part)) {
      const { format, unknownFields, nonUtf8Fields, framing, possibleFramings } = part;
      if (possibleFramings !== undefined)
        onLoss?.(name, "certainty about its content, since it fitted several Avro framings");
      if (unknownFields !== undefined) onLoss?.(name, "the fields that its schema lacked");
      if (nonUtf8Fields !== undefined) onLoss?.(name, "the bytes of its strings that were not UTF-8");
      if (framing === "single-object" || framing === "container") onLoss?.(name, `its ${framing} framing`);
      if (framing === "uuid16") onLoss?.(name, "its form of 16 bytes, which the format uuid16 keeps", "uuid16");
      if (framing === "gb18030") onLoss?.(name, "its GB 18030 codes");
      return Buffer.from(isCharset(format) && typeof decoded === "string" ? decoded : printJson(decoded));
    }
    const subjectOption = name === "key" ? "--key-subject" : "--subject";
    const option = hasFormat ? `--${name}-format` : subjectOption;
    throw fail(`the ${name} was decoded. Add --raw to consume to copy its bytes, or ${option} here to encode it again`);
  };
  const { headers, timestamp, partition } = fields;
  return {
    key: partOf("key"),
    value: partOf("value"),
    headers: headersOf(headers ?? [], fail),
    partition: partition === undefined ? undefined : Number(longOf(partition, "the partition", fail)),
    timestamp: timestamp === undefined ? undefined : timestampOf(timestamp, fail),
  };
}

function bytesOf(part: Json, what: () => string, fail: Fail): Buffer | null {
  if (part === null) return null;
  if (typeof part === "string") return Buffer.from(part);
  const base64 = isObject(part) ? part["base64"] : undefined;
  if (typeof base64 !== "string")
    throw fail(`${what()} must be a string, null or {"base64":"..."}, not ${excerpt(part)}`);
  const bytes = Buffer.from(base64, "base64");
  // Node skips the characters that it does not understand.
  if (bytes.toString("base64") !== base64) throw fail(`${what()} has invalid base64: ${excerpt(base64)}`);
  return bytes;
}

function headersOf(headers: Json, fail: Fail): LineRecord["headers"] {
  const expected = 'the headers must be a list such as [{"key":"k","value":"v"}]';
  if (!Array.isArray(headers)) throw fail(expected);
  return headers.map((header) => {
    if (!isObject(header)) throw fail(expected);
    // The console's download says "name".
    const { name, key = name, value } = header;
    if (typeof key !== "string" || value === undefined) throw fail(expected);
    return { key, value: bytesOf(value, () => `the header ${excerpt(key)}`, fail) };
  });
}

function timestampOf(value: Json, fail: Fail): Long {
  const isAbsent = value === null || digitsOf(value) === String(NO_TIMESTAMP);
  return isAbsent ? NO_TIMESTAMP : longOf(value, "the timestamp", fail);
}

/** The console's download has a string for a number above 2^53. */
function longOf(value: Json, what: string, fail: Fail): Long {
  const digits = typeof value === "string" ? value : (digitsOf(value) ?? "");
  if (/^\d{1,15}$/.test(digits)) return Number(digits);
  const isLong = /^\d{1,19}$/.test(digits) && BigInt(digits) < 2n ** 63n;
  if (!isLong) throw fail(`${what} must be a non-negative 64-bit integer, not ${excerpt(value)}`);
  return toLong(BigInt(digits));
}
