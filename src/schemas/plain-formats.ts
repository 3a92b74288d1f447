import { uuidText } from "../lib/bytes/uuid.ts";
import { counted } from "../lib/text/wording.ts";
import { nearestFloat, wholeNumber } from "./decimal.ts";
import { excerpt, jsonNumber, type Json } from "./exact-json.ts";
import { isCharset, type PlainFormat } from "./format-names.ts";
import { decodeGbk, encodeGbk } from "./gbk.ts";
import type { Converted } from "./jobs.ts";
import { isUuid, UUID_BYTES, uuidBytes } from "./uuid.ts";

/** Both functions return undefined for input that does not fit. */
interface Codec {
  readonly expectedBytes: string;
  readonly expectedText: string;
  decode(bytes: Buffer): Json | undefined;
  encode(text: string): Buffer | undefined;
}

const BINARY_UUID: Codec = {
  expectedBytes: "16 bytes",
  expectedText: "a UUID such as 123e4567-e89b-12d3-a456-426614174000",
  decode: (bytes) => (bytes.length === UUID_BYTES ? uuidText(bytes) : undefined),
  encode: uuidBytes,
};

function integerCodec(size: number): Codec {
  const bits = 8 * size;
  return {
    expectedBytes: `${size} bytes`,
    expectedText: `a whole number of ${bits} bits`,
    decode: (bytes) =>
      bytes.length === size ? jsonNumber(BigInt.asIntN(bits, BigInt(`0x${bytes.toString("hex")}`))) : undefined,
    encode(text) {
      const whole = wholeNumber(text);
      if (whole === undefined || BigInt.asIntN(bits, whole) !== whole) return undefined;
      const bytes = Buffer.alloc(8);
      bytes.writeBigInt64BE(whole);
      return bytes.subarray(-size);
    },
  };
}

const CODECS: Record<PlainFormat, Codec> = {
  text: {
    expectedBytes: "bytes",
    expectedText: "text",
    decode: (bytes) => bytes.toString(),
    encode: (text) => Buffer.from(text),
  },
  gbk: {
    expectedBytes: "text in GBK",
    expectedText: "only characters that GBK has",
    decode: decodeGbk,
    encode: encodeGbk,
  },
  latin1: {
    expectedBytes: "bytes",
    expectedText: "only characters that Latin-1 has",
    decode: (bytes) => bytes.toString("latin1"),
    encode: (text) => (/[\u0100-\uffff]/.test(text) ? undefined : Buffer.from(text, "latin1")),
  },
  hex: {
    expectedBytes: "bytes",
    expectedText: "pairs of the digits 0-9 and a-f",
    decode: (bytes) => bytes.toString("hex"),
    encode(text) {
      const digits = text.replace(/\s/g, "");
      return digits.length % 2 === 0 && !/[^\da-f]/i.test(digits) ? Buffer.from(digits, "hex") : undefined;
    },
  },
  integer: integerCodec(4),
  long: integerCodec(8),
  double: {
    expectedBytes: "8 bytes",
    expectedText: "a number that a double can hold",
    decode(bytes) {
      if (bytes.length !== 8) return undefined;
      const value = bytes.readDoubleBE();
      return Number.isFinite(value) ? jsonNumber(value) : String(value);
    },
    encode(text) {
      const value = /^(?:NaN|-?Infinity)$/.test(text) ? Number(text) : nearestFloat(text, "double")?.value;
      if (value === undefined) return undefined;
      const bytes = Buffer.alloc(8);
      bytes.writeDoubleBE(value);
      return bytes;
    },
  },
  // Java's UUIDSerializer writes the text, not 16 bytes.
  uuid: {
    expectedBytes: "a UUID as 36 characters, or as 16 bytes that are not text",
    expectedText: BINARY_UUID.expectedText,
    decode(bytes) {
      const text = bytes.toString();
      if (isUuid(text)) return text.toLowerCase();
      const isOtherText = !/[\p{Cc}\ufffd]/u.test(text);
      return isOtherText ? undefined : BINARY_UUID.decode(bytes);
    },
    encode: (text) => (isUuid(text) ? Buffer.from(text.toLowerCase()) : undefined),
  },
  uuid16: BINARY_UUID,
};

/** The value is a number or a string. */
export function decodePlain(format: PlainFormat, bytes: Buffer): Converted<Json> {
  const codec = CODECS[format];
  const value = codec.decode(bytes);
  if (value !== undefined) return { value };
  return {
    problem: `the format ${format} needs ${codec.expectedBytes}; the data has ${counted(bytes.length, "byte")}`,
  };
}

/** Apart from text, a value may be in double quotes, as it is in JSON. */
export function encodePlain(format: PlainFormat, text: string): Converted<Buffer> {
  const codec = CODECS[format];
  const value = codec.encode(format === "text" || isCharset(format) ? text : text.trim().replace(/^"(.*)"$/, "$1"));
  return value === undefined ? { problem: `expected ${codec.expectedText}, not ${excerpt(text)}` } : { value };
}
