import type {
  AvroNames,
  CompatibilityLevel,
  CompatibilityPolicy,
  DecodeNotes,
  SchemaFormat,
  SchemaSource,
  Strictness,
  VersionedSource,
} from "./types.ts";

export interface Forms {
  readonly canonical: string;
  readonly normalized: string;
}

/** Digests of `ParsedSchema.identity`. */
export interface Identity {
  readonly whole: string;
  readonly reduced: string;
}

/** The outcome for one record, which does not affect the others of its job. */
export type Converted<T> = { readonly value: T } | { readonly problem: string };

export type DecodeResult = Converted<string> & { readonly notes?: DecodeNotes };

/** The results of the first lines, in one buffer because each costs time between threads. */
export interface EncodedLines {
  readonly bytes: Uint8Array;
  readonly ends: readonly number[];
  /** Why the next line does not fit. */
  readonly problem: string | undefined;
}

/** What a `SchemaWorker` asks of its thread. */
export interface SchemaJobs {
  parse(input: { source: SchemaSource; strictness: Strictness }): Forms;
  identify(input: { source: SchemaSource; isNormalized: boolean }): Identity;
  formatted(input: { source: SchemaSource; format: SchemaFormat }): string;
  fieldNames(input: { source: SchemaSource }): string[];
  check(input: {
    level: CompatibilityLevel;
    candidate: SchemaSource;
    earlier: readonly VersionedSource[];
    policy: CompatibilityPolicy | undefined;
  }): string[];
  decode(input: {
    source: SchemaSource;
    payloads: readonly Buffer[];
    message: string | undefined;
    needsTypes: boolean;
    /** Of the caller's `SliceBudget`. The payloads after the one that spends it get no result. */
    lengthLeft: number;
  }): DecodeResult[];
  example(input: { source: SchemaSource; message: string | undefined }): string;
  imports(input: { text: string }): string[];
  avroNames(input: { text: string }): AvroNames;
  encode(input: { source: SchemaSource; lines: readonly string[]; message: string | undefined }): EncodedLines;
}
