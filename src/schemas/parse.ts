import { sizeText } from "../lib/text/wording.ts";
import { declareSchema, readSchema } from "./avro/link.ts";
import type { NamedType } from "./avro/model.ts";
import { AvroSchema } from "./avro/schema.ts";
import { JsonSchema } from "./json/schema.ts";
import { BUILT_IN, WELL_KNOWN } from "./protobuf/built-in.ts";
import { readText } from "./protobuf/read-text.ts";
import { ProtobufSchema } from "./protobuf/schema.ts";
import {
  invalidSchema,
  SCHEMA_LIMITS,
  type AvroNames,
  type ParsedSchema,
  type SchemaSource,
  type SchemaType,
  type Strictness,
} from "./types.ts";

const FORMATS: Record<SchemaType, new (source: SchemaSource, strictness: Strictness) => ParsedSchema> = {
  AVRO: AvroSchema,
  PROTOBUF: ProtobufSchema,
  JSON: JsonSchema,
};

/** Without a byte order mark and DOS's end of file, and with line feeds: a `//` comment would run past a bare CR. */
function plainText(text: string): string {
  return (text.endsWith("\x1a") ? text.slice(0, -1) : text).replace(/^\ufeff+/, "").replace(/\r\n?/g, "\n");
}

function checkedText(given: string): string {
  const bytes = Buffer.byteLength(given);
  if (bytes > SCHEMA_LIMITS.bytes)
    throw invalidSchema("", `the schema has ${bytes} bytes, and the limit is ${sizeText(SCHEMA_LIMITS.bytes)}`);
  const text = plainText(given);
  if (text.trim() === "") throw invalidSchema("", "the schema is empty");
  return text;
}

export function parseSchema(source: SchemaSource, strictness: Strictness = "strict"): ParsedSchema {
  const text = checkedText(source.text);
  const dependencies = source.dependencies.map((one) => ({ ...one, text: plainText(one.text) }));
  return new FORMATS[source.type]({ ...source, text, dependencies }, strictness);
}

export function protoImports(text: string): string[] {
  return readText(plainText(text)).dependency.filter((path) => !WELL_KNOWN.has(path) && !BUILT_IN.has(path));
}

export function avroNames(text: string): AvroNames {
  const names = new Map<string, NamedType>();
  const { used } = declareSchema(readSchema(checkedText(text)), names);
  return { defined: [...names.keys()], missing: used.filter((meanings) => !meanings.some((name) => names.has(name))) };
}
