import { OperationalError } from "../lib/error.ts";
import type { AvroFraming } from "./format-names.ts";

export const SCHEMA_TYPES = ["AVRO", "PROTOBUF", "JSON"] as const;
export type SchemaType = (typeof SCHEMA_TYPES)[number];

export const COMPATIBILITY_LEVELS = [
  "NONE",
  "BACKWARD",
  "BACKWARD_TRANSITIVE",
  "FORWARD",
  "FORWARD_TRANSITIVE",
  "FULL",
  "FULL_TRANSITIVE",
] as const;
export type CompatibilityLevel = (typeof COMPATIBILITY_LEVELS)[number];

/** LENIENT lets a JSON schema add and remove properties, whatever its `additionalProperties`. */
export const COMPATIBILITY_POLICIES = ["STRICT", "LENIENT"] as const;
export type CompatibilityPolicy = (typeof COMPATIBILITY_POLICIES)[number];

export const SCHEMA_LIMITS = {
  /** Of one schema's text. */
  bytes: 1024 ** 2,
  /** Levels of brackets in a schema, and of values in a record. */
  depth: 200,
  /** The schemas that one refers to, directly or not. */
  dependencies: 200,
  dependencyBytes: 8 * 1024 ** 2,
  /** Values in one record. Some take no bytes, so the record's size does not bound them. */
  values: 1_000_000,
  /** Of the data in one Avro container, after decompression. */
  containerBytes: 4 * 1024 ** 2,
  /** Of the names in one Avro record's JSON. The data does not hold them, so its size does not bound them. */
  nameBytes: 64 * 1024 ** 2,
  /** In one message. */
  protobufFields: 3000,
  reasons: 50,
  /** After this many values, an example leaves nested ones out. */
  exampleValues: 1000,
} as const;

export interface SchemaReference {
  /** What the schema calls it: an Avro type's full name, a Protobuf import, or a JSON Schema `$ref`. */
  readonly name: string;
  readonly subject: string;
  readonly version: number;
}

export interface SchemaDependency {
  readonly name: string;
  readonly text: string;
  /** The schemas that list this one as a reference, by their index among the dependencies. -1 is the schema itself. */
  readonly listedBy?: readonly number[];
  /** Its name is also reached in another version, and clients differ in which one they take. */
  readonly isAmbiguous?: boolean;
}

/** Everything that is needed to parse a schema. */
export interface SchemaSource {
  readonly type: SchemaType;
  readonly text: string;
  /** Direct and indirect references. Each comes after those that it needs. */
  readonly dependencies: readonly SchemaDependency[];
  /** The writer's message indexes do not count map entries, as with Java's `normalize.schemas=true`. */
  readonly skipsMapEntries?: boolean;
  /** It is a user's file. Data is then written without Confluent's prefix, and read with or without it. */
  readonly isLocal?: boolean;
  /** The only framing in which the data of a user's Avro file is read. */
  readonly framing?: AvroFraming | undefined;
}

/**
 * How much of a schema is checked. A `stored` one was accepted by some registry, so it only has to be usable. A `new` one
 * must be valid, apart from the defaults of Avro fields, which only `strict` checks. A `lenient` one may also have any
 * Avro namespace, and Protobuf imports that are missing or indirect.
 */
export type Strictness = "stored" | "lenient" | "new" | "strict";

/** The values of the parameter `format`. One that is for another schema type gives the canonical text. */
export const SCHEMA_FORMATS = ["resolved", "serialized", "ignore_extensions"] as const;
export type SchemaFormat = (typeof SCHEMA_FORMATS)[number];

/** What `ParsedSchema.identity` may disregard, beyond spelling. */
export interface IdentityOptions {
  /** Whatever normalization changes. */
  readonly isNormalized: boolean;
  /** Whatever Confluent's registry does not store of a schema that was sent in this form. */
  readonly isReduced: boolean;
}

export interface VersionedSource {
  readonly version: number;
  readonly source: SchemaSource;
}

/** Confluent's wire format starts with a zero byte and the schema's id in four bytes. */
export const HEADER_BYTES = 5;

export function startsLikeAvroContainer(bytes: Buffer): boolean {
  return bytes.length >= 4 && bytes.readUInt32BE() === 0x4f_62_6a_01;
}

/** The full names of the types in an Avro file. */
export interface AvroNames {
  /** The outermost one comes first. */
  readonly defined: string[];
  /** For each type that it uses without defining it, the names that may be meant, the likeliest first. */
  readonly missing: string[][];
}

/** What a user must know before relying on a record's JSON, or copying it. */
export interface Caveats {
  /** The first Protobuf fields that were left out, such as `shop.Money #3`. */
  unknownFields?: string[];
  /** The first proto2 strings that are not UTF-8, and so have U+FFFD in the JSON. */
  nonUtf8Fields?: string[];
  /** How the data is stored, if encoding it in the same format would store it differently. */
  framing?: "single-object" | "container" | "uuid16" | "gb18030";
  /** Set if the data fits several Avro framings. The JSON is that of the first, and may be wrong. */
  possibleFramings?: AvroFraming[];
  /** Why a value is not shown as its schema's author meant. */
  schemaFlaw?: string;
}

/** What a record's JSON does not show. */
export interface DecodeNotes extends Caveats {
  /** By a path such as `/items/0/price`: `decimal` for a number in a string, or Avro's type of a time or a UUID. */
  logicalTypes?: Record<string, string>;
  /** The Protobuf message, unless it is the file's first. */
  message?: string;
}

export interface DecodeOptions {
  /** The Protobuf message of a local schema's data. */
  readonly message?: string | undefined;
  /** Filled in by the decoder. */
  readonly notes?: DecodeNotes;
  /** False leaves `logicalTypes` out of the notes. */
  readonly needsTypes?: boolean;
}

/** What each format implements. All of it may run long or run generated code, so it belongs in a `SchemaWorker`. */
export interface ParsedSchema {
  /** The text to store. It does not depend on the layout of the original. */
  canonical(): string;
  /** The canonical text, with names qualified and whatever has no order sorted. */
  normalized(): string;
  /** A text that two schemas of a format share exactly if they are the same schema. */
  identity(options: IdentityOptions): string;
  formatted(format: SchemaFormat): string;
  /** The names of the top-level fields. */
  fieldNames(): string[];
  /** Why this schema cannot read all data of `writer`, which has the same format. Empty if it can. */
  reasons(writer: this, policy?: CompatibilityPolicy): Incompatibility[];
  /** The JSON text of a record's bytes after the schema id. Throws ERR_SCHEMA_DATA. */
  decode(payload: Buffer, options?: DecodeOptions): string;
  /** The inverse of `decode`. `message` names a Protobuf message, by default the file's first. */
  encode(json: string, message?: string): Buffer;
  /** JSON for a user to start from. */
  example(message?: string): string;
}

export interface Incompatibility {
  /** A constant such as TYPE_MISMATCH. */
  readonly rule: string;
  readonly path: string;
  readonly detail: string;
}

export function invalidSchema(place: string, problem: string): OperationalError {
  return new OperationalError("ERR_SCHEMA", place === "" ? problem : `${place}: ${problem}`);
}

export function invalidData(place: string, problem: string): OperationalError {
  return new OperationalError("ERR_SCHEMA_DATA", place === "" ? problem : `${place}: ${problem}`);
}

/** Runs `parse`, and names the reference in its error. */
export function inDependency<T>({ name }: SchemaDependency, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw error instanceof OperationalError ? invalidSchema(`reference ${name}`, error.message) : error;
  }
}
