import { sizeText } from "../lib/wording.ts";
import { AvroSchema } from "./avro/schema.ts";
import { JsonSchema } from "./json/schema.ts";
import { ProtobufSchema } from "./protobuf/schema.ts";
import {
  invalidSchema,
  SCHEMA_LIMITS,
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

export function parseSchema(source: SchemaSource, strictness: Strictness = "strict"): ParsedSchema {
  const bytes = Buffer.byteLength(source.text);
  if (bytes > SCHEMA_LIMITS.bytes)
    throw invalidSchema("", `the schema has ${bytes} bytes, and the limit is ${sizeText(SCHEMA_LIMITS.bytes)}`);
  const text = source.text.replace(/^\ufeff/, "");
  if (text.trim() === "") throw invalidSchema("", "the schema is empty");
  return new FORMATS[source.type]({ ...source, text }, strictness);
}
