import { parseSchema } from "./parse.ts";
import type { ParsedSchema, SchemaType } from "./types.ts";

/** `schema` and the references are text, or JSON values. */
export function schemaOf(type: SchemaType, schema: unknown, references: Record<string, unknown> = {}): ParsedSchema {
  const textOf = (value: unknown): string => (typeof value === "string" ? value : JSON.stringify(value));
  const dependencies = Object.entries(references).map(([name, value]) => ({ name, text: textOf(value) }));
  return parseSchema({ type, text: textOf(schema), dependencies });
}

export function rulesOf(reader: ParsedSchema, writer: ParsedSchema): string {
  return [...new Set(reader.reasons(writer).map(({ rule }) => rule))].join(" ");
}
