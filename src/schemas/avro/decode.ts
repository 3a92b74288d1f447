import { isUtf8 } from "node:buffer";
import { BinaryReader } from "@bufbuild/protobuf/wire";
import { counted } from "../../lib/text/wording.ts";
import { DECIMAL_DIGITS_MAX, decimalText, shortestFloat } from "../decimal.ts";
import { jsonNumber, type Json } from "../exact-json.ts";
import { invalidData, SCHEMA_LIMITS, type DecodeNotes } from "../types.ts";
import { typeName, type AvroType } from "./model.ts";
import { decimalOf, isTagged, timeTypeOf } from "./values.ts";

/** Avro's numbers are Protobuf's sint64, float and double, whose reader keeps all 64 bits. */
export function decodeAvro(root: AvroType, payload: Buffer, notes?: DecodeNotes): Json {
  // Confluent's serializers write a schema of plain bytes without the length.
  if (root.kind === "bytes" && decimalOf(root) === undefined) return payload.toString("base64");
  const reader = new BinaryReader(payload);
  const path: string[] = [];
  /** Unlike `path`, it has the names of union branches. */
  const jsonPath: string[] = [];
  let logicalTypes: Record<string, string> | undefined;
  let values = 0;
  const fail = (problem: string): Error => invalidData(path.map((step) => `/${step}`).join(""), problem);

  function long(): bigint {
    try {
      return BigInt(reader.sint64());
    } catch {
      throw fail("the record ends early, or has an invalid number");
    }
  }

  function take(length: number): Buffer {
    if (length < 0 || length > payload.length - reader.pos) throw fail("the record ends early");
    reader.pos += length;
    return payload.subarray(reader.pos - length, reader.pos);
  }

  function string(): string {
    const bytes = take(Number(long()));
    if (!isUtf8(bytes)) throw fail("the string is not UTF-8");
    return bytes.toString();
  }

  function choose<T>(choices: readonly T[], what: string): T {
    const index = long();
    const choice = choices[Number(index)];
    if (choice === undefined) throw fail(`there is no ${what} number ${index}`);
    return choice;
  }

  function blocks<T>(item: (index: number) => T): T[] {
    const items: T[] = [];
    for (let count = Number(long()); count !== 0; count = Number(long())) {
      // A negative count is followed by the block's size.
      if (count < 0) long();
      for (let left = Math.abs(count); left > 0; left--) items.push(item(items.length));
    }
    return items;
  }

  function child(step: string, type: AvroType): Json {
    if (path.length >= SCHEMA_LIMITS.depth / 2)
      throw invalidData("", `the record is nested more than ${SCHEMA_LIMITS.depth / 2} levels deep`);
    path.push(step);
    const value = readAt(step, type);
    path.pop();
    return value;
  }

  function readAt(step: string, type: AvroType): Json {
    jsonPath.push(step);
    const value = read(type);
    jsonPath.pop();
    return value;
  }

  function note(logicalType: string | undefined): void {
    if (notes !== undefined && logicalType !== undefined)
      (logicalTypes ??= {})[["", ...jsonPath].join("/")] = logicalType;
  }

  function read(type: AvroType): Json {
    if (++values > SCHEMA_LIMITS.values) throw fail(`the record has more than ${SCHEMA_LIMITS.values} values`);
    switch (type.kind) {
      case "null":
        return null;
      case "boolean":
        return take(1)[0] !== 0;
      case "int":
      case "long":
        note(timeTypeOf(type));
        return jsonNumber(long());
      case "float":
        return floating(shortestFloat(take(4).readFloatLE()));
      case "double":
        return floating(take(8).readDoubleLE());
      case "string":
        return string();
      case "bytes":
      case "fixed": {
        const bytes = take(type.kind === "fixed" ? type.size : Number(long()));
        const decimal = decimalOf(type);
        if (decimal === undefined) return bytes.toString("base64");
        if (bytes.length > DECIMAL_DIGITS_MAX) throw fail(`a decimal of ${bytes.length} bytes is too long`);
        note("decimal");
        return decimalText(bytes, decimal.scale);
      }
      case "enum":
        return choose(type.symbols, "symbol");
      case "array":
        return blocks((index) => child(String(index), type.element));
      case "map":
        return Object.fromEntries(
          blocks(() => {
            const key = string();
            return [key, child(key, type.element)];
          }),
        );
      case "record":
        return Object.fromEntries(type.fields.map((field) => [field.name, child(field.name, field.type)]));
      case "union": {
        const branch = choose(type.branches, "union branch");
        return branch.kind !== "null" && isTagged(type)
          ? { [typeName(branch)]: readAt(typeName(branch), branch) }
          : read(branch);
      }
    }
  }

  const value = read(root);
  if (reader.pos < payload.length)
    throw fail(`the value is followed by ${counted(payload.length - reader.pos, "byte")}`);
  if (notes !== undefined && logicalTypes !== undefined) notes.logicalTypes = logicalTypes;
  return value;
}

function floating(value: number): Json {
  return Number.isFinite(value) ? jsonNumber(value) : String(value);
}
