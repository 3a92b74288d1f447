import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { OperationalError } from "../../lib/error.ts";
import { someOf } from "../../lib/text/wording.ts";
import { nearestFloat, parseDecimal, rescale, twosComplement, wholeNumber } from "../decimal.ts";
import { digitsOf, excerpt, isObject, own, type Json, type JsonObject } from "../exact-json.ts";
import { exampleTime, storedTime } from "../times.ts";
import { invalidData, SCHEMA_LIMITS } from "../types.ts";
import { uuidBytes } from "../uuid.ts";
import { defaultOf, defaultProblem } from "./defaults.ts";
import { typeName, type AvroOf, type AvroType } from "./model.ts";
import { decimalFlaw, decimalOf, fieldFlaw, isBinaryUuid, timeTypeOf } from "./values.ts";

interface Place {
  readonly path: string;
  readonly depth: number;
  /** The value is a default from the schema, where bytes and decimals are written one byte to a character. */
  readonly isDefault: boolean;
  /** The value may be meant for another branch of a union, so its first problem is enough. */
  readonly isTrial: boolean;
  /** The worst `ROUNDING` so far, shared by all places in a union's branch. */
  readonly loss: { worst: number };
}

/** No further field is checked once the message is this long. */
const PROBLEMS_LENGTH_MAX = 1000;
const MAP_KEY: AvroType = { kind: "string", json: {} };
/** A string becomes a time or a UUID only if no other branch of its union takes it. */
const ROUNDING = { double: 1, float: 2, time: 3, uuid: 3 } as const;

/** It is used again, because growing a new one costs more than writing a small record. */
let rootWriter = new BinaryWriter();
const KEPT_BYTES_MAX = 64 * 1024;

export function encodeAvro(root: AvroType, value: Json): Buffer {
  const top = { path: "", depth: 0, isDefault: false, isTrial: false, loss: { worst: 0 } };
  if (root.kind === "bytes" && decimalOf(root) === undefined) return bytesOf(root, value, top);
  try {
    const bytes = write(rootWriter, root, value, top).finish();
    if (bytes.length > KEPT_BYTES_MAX) rootWriter = new BinaryWriter();
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  } catch (error) {
    rootWriter = new BinaryWriter();
    throw error;
  }
}

function encode(type: AvroType, value: Json, at: Place): Uint8Array {
  const writer = new BinaryWriter();
  write(writer, type, value, at);
  return writer.finish();
}

function inside({ path, depth, isDefault, isTrial, loss }: Place, step: string | number): Place {
  if (depth >= SCHEMA_LIMITS.depth / 2)
    throw invalidData("", `the record is nested more than ${SCHEMA_LIMITS.depth / 2} levels deep`);
  return { path: `${path}/${step}`, depth: depth + 1, isDefault, isTrial, loss };
}

function mismatch(at: Place, expected: string, value: Json, reason?: string): Error {
  return invalidData(
    at.path,
    `expected ${expected}, not ${excerpt(value)}${reason === undefined ? "" : `: ${reason}`}`,
  );
}

/** Digits such as "1230" are valid Base64, but were meant as the decimal that the schema fails to declare. */
function refuseNumberAsBase64(flaw: string | undefined, value: Json, at: Place): void {
  if (flaw !== undefined && typeof value === "string" && /^-?[\d.]+$/.test(value))
    throw mismatch(at, "bytes in base64", value, flaw);
}

function writeBytes(writer: BinaryWriter, bytes: Buffer): BinaryWriter {
  return writer.sint32(bytes.length).raw(bytes);
}

function write(writer: BinaryWriter, type: AvroType, value: Json, at: Place): BinaryWriter {
  switch (type.kind) {
    case "null":
      if (value !== null) throw mismatch(at, "null", value);
      return writer;
    case "boolean":
      if (typeof value !== "boolean") throw mismatch(at, "true or false", value);
      return writer.bool(value);
    case "int":
    case "long": {
      const bits = type.kind === "int" ? 32 : 64;
      const whole = integerOf(type, value, at);
      if (whole === undefined || BigInt.asIntN(bits, whole) !== whole)
        throw mismatch(at, `a whole number of ${bits} bits`, value);
      return writer.sint64(whole);
    }
    case "float":
    case "double": {
      const isSpecial = value === "NaN" || value === "Infinity" || value === "-Infinity";
      const number = isSpecial
        ? { value: Number(value), isExact: true }
        : nearestFloat(digitsOf(value) ?? "", type.kind);
      if (number === undefined) throw mismatch(at, `a number that a ${type.kind} can hold`, value);
      if (!number.isExact && !at.isDefault) at.loss.worst = Math.max(at.loss.worst, ROUNDING[type.kind]);
      return type.kind === "float" ? writer.float(number.value) : writer.double(number.value);
    }
    case "string":
      if (typeof value !== "string" || /\p{Surrogate}/u.test(value)) throw mismatch(at, "a string", value);
      return writeBytes(writer, Buffer.from(value));
    case "bytes":
      return writeBytes(writer, bytesOf(type, value, at));
    case "fixed": {
      const bytes = bytesOf(type, value, at);
      if (bytes.length !== type.size) throw mismatch(at, `a value of ${type.size} bytes`, value);
      return writer.raw(bytes);
    }
    case "enum":
      if (typeof value !== "string" || !type.symbols.includes(value))
        throw mismatch(at, `one of ${someOf(type.symbols)}`, value);
      return writer.sint32(type.symbols.indexOf(value));
    case "array":
      if (!Array.isArray(value)) throw mismatch(at, "an array", value);
      if (value.length > 0) writer.sint32(value.length);
      for (const [index, item] of value.entries()) write(writer, type.element, item, inside(at, index));
      return writer.sint32(0);
    case "map": {
      if (!isObject(value)) throw mismatch(at, "an object", value);
      const entries = Object.entries(value);
      if (entries.length > 0) writer.sint32(entries.length);
      for (const [key, item] of entries) write(write(writer, MAP_KEY, key, at), type.element, item, inside(at, key));
      return writer.sint32(0);
    }
    case "record":
      return writeRecord(writer, type, value, at);
    case "union":
      return writeUnion(writer, type, value, at);
  }
}

function integerOf(type: AvroType, value: Json, at: Place): bigint | undefined {
  const timeType = at.isDefault ? undefined : timeTypeOf(type);
  if (timeType === undefined || typeof value !== "string") return wholeNumber(digitsOf(value) ?? "");
  const stored = storedTime(timeType, value);
  if (stored === undefined)
    throw mismatch(at, `a whole number or a ${timeType} such as "${exampleTime(timeType)}"`, value);
  at.loss.worst = ROUNDING.time;
  return stored;
}

function writeRecord(writer: BinaryWriter, type: AvroOf<"record">, value: Json, at: Place): BinaryWriter {
  if (!isObject(value)) throw mismatch(at, `an object for ${type.name}`, value);
  const unknown = unknownKey(type, value);
  const problems: string[] = [];
  const note = (error: unknown): void => {
    const needsOnlyFirst = at.isTrial || at.isDefault;
    if (needsOnlyFirst || !(error instanceof OperationalError)) throw error;
    problems.push(error.message);
  };
  if (unknown !== undefined && !at.isDefault)
    note(invalidData(at.path, `${type.name} has no field ${excerpt(unknown)}`));
  for (const field of type.fields) {
    const place = inside(at, field.name);
    try {
      writeField(writer, field, own(value, field.name), place);
    } catch (error) {
      note(error);
      if (problems.join().length > PROBLEMS_LENGTH_MAX) break;
    }
  }
  if (problems.length > 0) throw invalidData("", problems.join("; "));
  return writer;
}

function unknownKey({ fields }: AvroOf<"record">, value: JsonObject): string | undefined {
  const keys = Object.keys(value);
  if (keys.every((key, index) => key === fields[index]?.name)) return undefined;
  const names = new Set(fields.map((field) => field.name));
  return keys.find((key) => !names.has(key));
}

function writeField(
  writer: BinaryWriter,
  field: AvroOf<"record">["fields"][number],
  given: Json | undefined,
  at: Place,
): BinaryWriter {
  if (given !== undefined) {
    refuseNumberAsBase64(fieldFlaw(field), given, at);
    return write(writer, field.type, given, at);
  }
  const problem = defaultProblem(field);
  if (problem !== undefined) throw invalidData(at.path, `the field is missing, and has ${problem}`);
  return write(writer, field.type, defaultOf(field) ?? null, { ...at, isDefault: true });
}

/** The value is `{"branch": value}`, or the plain value of the first branch that rounds it least. */
function writeUnion(writer: BinaryWriter, { branches }: AvroOf<"union">, value: Json, at: Place): BinaryWriter {
  const plain = branches
    .map((branch) => ({ branch, item: value }))
    .filter(({ branch }) => branch.kind !== "null" || value === null);
  const [entry, second] = isObject(value) && !at.isDefault ? Object.entries(value) : [];
  const tagged = branches
    .filter((branch) => second === undefined && typeName(branch) === entry?.[0])
    .map((branch) => ({ branch, item: entry?.[1] ?? null }));
  // The order follows what `decodeAvro` prints, in case a value fits both ways.
  const attempts = plain.length > 1 ? [...tagged, ...plain] : [...plain, ...tagged];
  const errors: OperationalError[] = [];
  let best: { branch: AvroType; bytes: Uint8Array; worst: number } | undefined;
  for (const attempt of attempts) {
    const { branch, item } = attempt;
    const loss = { worst: 0 };
    try {
      const bytes = encode(branch, item, { ...at, loss, isTrial: at.isTrial || attempts.length > 1 });
      if (loss.worst < (best?.worst ?? Infinity)) best = { branch, bytes, ...loss };
      if (loss.worst === 0 || at.isDefault || plain.length === 1 || tagged.includes(attempt)) break;
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      errors.push(error);
    }
  }
  if (best !== undefined) {
    at.loss.worst = Math.max(at.loss.worst, best.worst);
    return writer.sint32(branches.indexOf(best.branch)).raw(best.bytes);
  }
  if (errors[0] !== undefined && (plain.length === 1 || tagged.length === 1)) throw errors[0];
  throw mismatch(at, `one of ${someOf(branches.map(typeName))}`, value);
}

function bytesOf(type: AvroType, value: Json, at: Place): Buffer {
  if (at.isDefault && typeof value === "string") {
    const bytes = Buffer.from(value, "latin1");
    if (bytes.toString("latin1") !== value) throw mismatch(at, "a default of one character for each byte", value);
    return bytes;
  }
  const uuid = isBinaryUuid(type) && typeof value === "string" ? uuidBytes(value) : undefined;
  if (uuid !== undefined) {
    at.loss.worst = ROUNDING.uuid;
    return uuid;
  }
  const decimal = decimalOf(type);
  if (decimal === undefined) {
    refuseNumberAsBase64(decimalFlaw(type), value, at);
    const bytes = Buffer.from(typeof value === "string" ? value : "", "base64");
    if (bytes.toString("base64") !== value)
      throw mismatch(
        at,
        isBinaryUuid(type) ? "a UUID, or bytes in base64" : "bytes in base64",
        value,
        decimalFlaw(type),
      );
    return bytes;
  }
  const { precision, scale } = decimal;
  const parsed = parseDecimal(typeof value === "string" ? value : (digitsOf(value) ?? ""));
  const unscaled = parsed && rescale(parsed, scale);
  if (unscaled === undefined || String(unscaled).replace("-", "").length > precision)
    throw mismatch(
      at,
      `a decimal of at most ${precision - scale} digits before the point and ${scale} after it`,
      value,
      decimalFlaw(type),
    );
  return twosComplement(unscaled, type.kind === "fixed" ? Math.min(type.size, 1000) : 1);
}
