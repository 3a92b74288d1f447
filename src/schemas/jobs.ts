import type { CompatibilityLevel, SchemaSource, Strictness, VersionedSource } from "./types.ts";

/** The outcome for one record, which does not affect the others of its job. */
export type Converted<T> = { readonly value: T } | { readonly problem: string };

/** What a `SchemaWorker` asks of its thread. */
export interface SchemaJobs {
  parse(input: { source: SchemaSource; strictness: Strictness }): { canonical: string; normalized: string };
  serialized(input: { source: SchemaSource }): string;
  check(input: { level: CompatibilityLevel; candidate: SchemaSource; earlier: readonly VersionedSource[] }): string[];
  decode(input: { source: SchemaSource; payloads: readonly Buffer[] }): Converted<string>[];
  encode(input: {
    source: SchemaSource;
    lines: readonly string[];
    message: string | undefined;
  }): Converted<Uint8Array>[];
}
