import { sizeText } from "../lib/wording.ts";
import { AvroSchema } from "./avro/schema.ts";
import { JsonSchema } from "./json/schema.ts";
import { ProtobufSchema } from "./protobuf/schema.ts";
import { invalidSchema, SCHEMA_LIMITS, type ParsedSchema, type SchemaSource, type SchemaType } from "./types.ts";

const FORMATS: Record<SchemaType, new (source: SchemaSource, isNew: boolean) => ParsedSchema> = {
  AVRO: AvroSchema,
  PROTOBUF: ProtobufSchema,
  JSON: JsonSchema,
};

/** A schema that is not new was accepted by some registry before, so it only has to be usable, not strictly valid. */
export function parseSchema(source: SchemaSource, isNew = true): ParsedSchema {
  const bytes = Buffer.byteLength(source.text);
  if (bytes > SCHEMA_LIMITS.bytes)
    throw invalidSchema("", `the schema has ${bytes} bytes, and the limit is ${sizeText(SCHEMA_LIMITS.bytes)}`);
  const text = source.text.replace(/^\ufeff/, "");
  if (text.trim() === "") throw invalidSchema("", "the schema is empty");
  return new FORMATS[source.type]({ ...source, text }, isNew);
}
