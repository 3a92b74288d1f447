import type { Fields } from "../../codec/model.ts";
import { Reader } from "../../codec/reader.ts";
import type { Decoded, Input, Schema } from "../../codec/schema.ts";
import { Writer } from "../../codec/writer.ts";

/** Keys and values in the internal topics start with an int16 version, followed by that version's fields. */

/** The largest length that fits an int16 prefix. */
const STRING_BYTES_MAX = 0x7fff;

const NOTHING = Buffer.alloc(0);

export interface EncodedRecord {
  readonly key: Buffer;
  /** Null: a tombstone. */
  readonly value: Buffer | null;
}

export function fits(text: string | null): boolean {
  return text === null || 3 * text.length <= STRING_BYTES_MAX || Buffer.byteLength(text) <= STRING_BYTES_MAX;
}

export function encode<F extends Fields>(schema: Schema<F>, fields: Input<Schema<F>>, version: number): Buffer {
  const writer = new Writer();
  writer.int16(version);
  schema.write(writer, fields, version);
  return writer.finishBuffer();
}

/** Returns a description of the problem if the bytes cannot be decoded. `rest` follows the last field. */
export function decode<F extends Fields>(
  schema: Schema<F>,
  encoded: Buffer,
): { readonly version: number; readonly fields: Decoded<Schema<F>>; readonly rest: Buffer } | string {
  const reader = new Reader(encoded);
  const version = reader.int16();
  if (reader.bad) return "corrupt";
  if (version < schema.versions.first || version > schema.versions.last) return `of unknown version ${version}`;
  const fields = schema.read(reader, version);
  return reader.bad
    ? "corrupt"
    : { version, fields, rest: reader.remaining === 0 ? NOTHING : encoded.subarray(-reader.remaining) };
}
