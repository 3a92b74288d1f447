import { OperationalError } from "../../lib/error.ts";
import type { FieldFormatter } from "../print/records.ts";

/**
 * Returns a function that prints a field as Apache's console consumer does with the given deserializer from
 * org.apache.kafka.common.serialization: as the Java object's string form. Returns undefined for any other class. The
 * function throws ERR_FORMAT for invalid bytes. Byte arrays are printed raw, whereas Java prints the array's identity.
 */
export function deserializerNamed(className: string): FieldFormatter | undefined {
  return className.startsWith(PACKAGE) ? DESERIALIZERS.get(className.slice(PACKAGE.length)) : undefined;
}

const PACKAGE = "org.apache.kafka.common.serialization.";

const DESERIALIZERS: ReadonlyMap<string, FieldFormatter> = new Map<string, FieldFormatter>([
  ["StringDeserializer", (bytes) => Buffer.from(bytes.toString("utf8"))],
  ["ByteArrayDeserializer", (bytes) => bytes],
  ["BytesDeserializer", (bytes) => Buffer.from([...bytes].map(escaped).join(""))],
  ["ShortDeserializer", sized("short", 2, (bytes) => String(bytes.readInt16BE(0)))],
  ["IntegerDeserializer", sized("integer", 4, (bytes) => String(bytes.readInt32BE(0)))],
  ["LongDeserializer", sized("long", 8, (bytes) => String(bytes.readBigInt64BE(0)))],
  ["FloatDeserializer", sized("float", 4, (bytes) => javaNumber(bytes.readFloatBE(0), true))],
  ["DoubleDeserializer", sized("double", 8, (bytes) => javaNumber(bytes.readDoubleBE(0), false))],
  ["UUIDDeserializer", uuid],
]);

/** Escapes a byte as org.apache.kafka.common.utils.Bytes.toString does. */
function escaped(byte: number): string {
  const char = String.fromCharCode(byte);
  return char >= " " && char <= "~" && char !== "\\" ? char : `\\x${byte.toString(16).toUpperCase().padStart(2, "0")}`;
}

function sized(what: string, size: number, text: (bytes: Buffer) => string): FieldFormatter {
  return (bytes) => {
    if (bytes.length !== size)
      throw new OperationalError("ERR_FORMAT", `invalid ${what}: expected ${size} bytes, got ${bytes.length}`);
    return Buffer.from(text(bytes));
  };
}

function uuid(bytes: Buffer): Buffer {
  const text = bytes.toString("utf8");
  const parts = /^([0-9a-f]{1,8})-([0-9a-f]{1,4})-([0-9a-f]{1,4})-([0-9a-f]{1,4})-([0-9a-f]{1,12})$/i
    .exec(text)
    ?.slice(1);
  if (parts === undefined) throw new OperationalError("ERR_FORMAT", `"${text}" is not a UUID`);
  return Buffer.from(parts.map((part, index) => part.toLowerCase().padStart(UUID_WIDTHS[index] ?? 0, "0")).join("-"));
}

const UUID_WIDTHS = [8, 4, 4, 4, 12];
const FLOAT_DIGITS_MAX = 9;
/** Java uses decimal notation within this range and scientific notation outside it. */
const [PLAIN_MIN, PLAIN_MAX] = [1e-3, 1e7];

/** Double.toString and Float.toString, using the fewest digits that identify the number uniquely. */
function javaNumber(value: number, single: boolean): string {
  if (Number.isNaN(value)) return "NaN";
  const sign = value < 0 || Object.is(value, -0) ? "-" : "";
  const size = Math.abs(value);
  if (size === Infinity) return `${sign}Infinity`;
  if (size === 0) return `${sign}0.0`;
  const scientific = single ? shortestFloat(size) : size.toExponential();
  const [mantissa = "", exponent = ""] = scientific.split("e");
  if (size < PLAIN_MIN || size >= PLAIN_MAX)
    return `${sign}${mantissa.includes(".") ? mantissa : `${mantissa}.0`}E${Number(exponent)}`;
  const plain = String(Number(scientific));
  return `${sign}${plain.includes(".") ? plain : `${plain}.0`}`;
}

function shortestFloat(size: number): string {
  for (let digits = 0; digits < FLOAT_DIGITS_MAX; digits++) {
    const text = size.toExponential(digits);
    if (Math.fround(Number(text)) === size) return text;
  }
  return size.toExponential();
}
