import { counted, sizeText } from "../../lib/text/wording.ts";
import { DECIMAL_DIGITS_MAX, decimalText, shortestFloat } from "../decimal.ts";
import { jsonNumber, type Json } from "../exact-json.ts";
import { invalidData, SCHEMA_LIMITS, type DecodeOptions } from "../types.ts";
import { typeName, type AvroField, type AvroType } from "./model.ts";
import { AvroReader } from "./reader.ts";
import { decimalFlaw, decimalOf, fieldFlaw, isBinaryUuid, isTagged, timeTypeOf } from "./values.ts";

interface Options extends DecodeOptions {
  /** The data comes from a single object or a container. */
  readonly isFramed?: boolean;
}

export function decodeAvro(root: AvroType, payload: Buffer, options: Options): Json {
  const { notes = {}, needsTypes = true, isFramed = false } = options;
  // Confluent's serializers write a schema of plain bytes without the length.
  const lacksLength = !isFramed && root.kind === "bytes" && decimalOf(root) === undefined;
  const path: string[] = [];
  /** Unlike `path`, it has the names of union branches. */
  const jsonPath: string[] = [];
  let logicalTypes: Record<string, string> | undefined;
  let schemaFlaw: string | undefined;
  let values = 0;
  let nameBytes = 0;
  const fail = (problem: string): Error => invalidData(path.map((step) => `/${step}`).join(""), problem);
  const reader = new AvroReader(payload, fail);

  function choose<T>(choices: readonly T[], what: string): T {
    const index = reader.long();
    const choice = choices[Number(index)];
    if (choice === undefined) throw fail(`there is no ${what} number ${index}`);
    return choice;
  }

  function countName(name: string): string {
    nameBytes += name.length;
    if (nameBytes <= SCHEMA_LIMITS.nameBytes) return name;
    throw invalidData(
      "",
      `the names in the record's JSON exceed ${sizeText(SCHEMA_LIMITS.nameBytes)}. Save its bytes, and read them with Avro's tools`,
    );
  }

  function child(step: string, type: AvroType): Json {
    if (path.length >= SCHEMA_LIMITS.depth / 2)
      throw invalidData("", `the record is nested more than ${SCHEMA_LIMITS.depth / 2} levels deep`);
    path.push(step);
    const value = readAt(step, type);
    path.pop();
    return value;
  }

  function readField(field: AvroField): Json {
    const flaw = fieldFlaw(field);
    if (flaw !== undefined) schemaFlaw ??= `/${[...path, field.name].join("/")}: ${flaw}`;
    return child(countName(field.name), field.type);
  }

  function readAt(step: string, type: AvroType): Json {
    jsonPath.push(step);
    const value = read(type);
    jsonPath.pop();
    return value;
  }

  function note(logicalType: string | undefined): void {
    if (needsTypes && logicalType !== undefined) (logicalTypes ??= {})[["", ...jsonPath].join("/")] = logicalType;
  }

  function binary(type: AvroType, bytes: Buffer): Json {
    if (isBinaryUuid(type)) note("uuid");
    const flaw = decimalFlaw(type);
    if (flaw !== undefined) schemaFlaw ??= `/${path.join("/")}: ${flaw}`;
    const decimal = decimalOf(type);
    if (decimal === undefined) return bytes.toString("base64");
    if (bytes.length > DECIMAL_DIGITS_MAX) throw fail(`a decimal of ${bytes.length} bytes is too long`);
    note("decimal");
    return decimalText(bytes, decimal.scale);
  }

  function read(type: AvroType): Json {
    if (++values > SCHEMA_LIMITS.values) throw fail(`the record has more than ${SCHEMA_LIMITS.values} values`);
    switch (type.kind) {
      case "null":
        return null;
      case "boolean":
        return reader.take(1)[0] !== 0;
      case "int":
      case "long":
        note(timeTypeOf(type));
        return jsonNumber(reader.long());
      case "float":
        return floating(shortestFloat(reader.take(4).readFloatLE()));
      case "double":
        return floating(reader.take(8).readDoubleLE());
      case "string":
        return reader.string();
      case "bytes":
        return binary(type, lacksLength ? reader.take(reader.left) : reader.bytes());
      case "fixed":
        return binary(type, reader.take(type.size));
      case "enum":
        return countName(choose(type.symbols, "symbol"));
      case "array":
        return reader.blocks((index) => child(String(index), type.element));
      case "map":
        return Object.fromEntries(
          reader.blocks(() => {
            const key = reader.string();
            return [key, child(key, type.element)];
          }),
        );
      case "record":
        return Object.fromEntries(type.fields.map((field) => [field.name, readField(field)]));
      case "union": {
        const branch = choose(type.branches, "union branch");
        return branch.kind !== "null" && isTagged(type)
          ? { [countName(typeName(branch))]: readAt(typeName(branch), branch) }
          : read(branch);
      }
    }
  }

  const value = read(root);
  if (reader.left > 0) throw fail(`the value is followed by ${counted(reader.left, "byte")}`);
  if (schemaFlaw !== undefined) notes.schemaFlaw = schemaFlaw;
  if (logicalTypes !== undefined) notes.logicalTypes = logicalTypes;
  return value;
}

function floating(value: number): Json {
  return Number.isFinite(value) ? jsonNumber(value) : String(value);
}
