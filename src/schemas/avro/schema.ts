import stripJsonComments from "strip-json-comments";
import { isOperational } from "../../lib/error.ts";
import { parseJson, printJson, type Json } from "../exact-json.ts";
import {
  HEADER_BYTES,
  inDependency,
  invalidData,
  invalidSchema,
  type DecodeOptions,
  type IdentityOptions,
  type Incompatibility,
  type ParsedSchema,
  type SchemaFormat,
  type SchemaSource,
  type Strictness,
} from "../types.ts";
import { avroReasons } from "./compatibility.ts";
import { decodeAvro } from "./decode.ts";
import { encodeAvro } from "./encode.ts";
import { avroExample } from "./example.ts";
import { linkSchema } from "./link.ts";
import type { AvroType, NamedType } from "./model.ts";
import { printAvro } from "./print.ts";
import { validateAvro } from "./validate.ts";

const LIKELY_ID_MAX = 0xff_ffff;

export class AvroSchema implements ParsedSchema {
  readonly #root: AvroType;
  readonly #referenced: ReadonlySet<NamedType>;
  readonly #isAmbiguous: boolean;
  readonly #isLocal: boolean;

  constructor({ text, dependencies, isLocal = false }: SchemaSource, strictness: Strictness) {
    this.#isLocal = isLocal;
    const names = new Map<string, NamedType>();
    for (const dependency of dependencies)
      inDependency(dependency, () => linkSchema(readSchema(dependency.text), names));
    this.#referenced = new Set(names.values());
    this.#isAmbiguous = dependencies.some(({ isAmbiguous }) => isAmbiguous === true);
    this.#root = linkSchema(readSchema(text), names);
    if (strictness !== "stored") validateAvro(this.#root, this.#referenced, strictness);
  }

  canonical(): string {
    return printAvro(this.#root, (type) => this.#referenced.has(type), "canonical");
  }

  normalized(): string {
    return printAvro(this.#root, (type) => this.#referenced.has(type), "normalized");
  }

  /** With the referenced types written out, which is all that a Java class has, unless readers might resolve them otherwise. */
  identity({ isNormalized }: IdentityOptions): string {
    const isKnown = (type: NamedType): boolean => this.#isAmbiguous && this.#referenced.has(type);
    return printAvro(this.#root, isKnown, isNormalized ? "normalized identity" : "identity");
  }

  formatted(format: SchemaFormat): string {
    return format === "resolved" ? printAvro(this.#root, () => false, "canonical") : this.canonical();
  }

  fieldNames(): string[] {
    return this.#root.kind === "record" ? this.#root.fields.map(({ name }) => name) : [];
  }

  reasons(writer: this): Incompatibility[] {
    return avroReasons(this.#root, writer.#root);
  }

  decode(payload: Buffer, { notes }: DecodeOptions = {}): string {
    // Data with a schema id can happen to decode from its first byte too, so the id is tried first.
    const mayHaveSchemaId = this.#isLocal && payload.length >= HEADER_BYTES && payload[0] === 0;
    if (mayHaveSchemaId && payload.readInt32BE(1) > 0 && payload.readInt32BE(1) <= LIKELY_ID_MAX) {
      try {
        return printJson(decodeAvro(this.#root, payload.subarray(HEADER_BYTES), notes));
      } catch (error) {
        if (!isOperational(error)) throw error;
      }
    }
    return printJson(decodeAvro(this.#root, payload, notes));
  }

  example(): string {
    return printJson(avroExample(this.#root));
  }

  encode(json: string): Buffer {
    return encodeAvro(this.#root, parseJson(json, invalidData));
  }
}

/** Avro's Java parser allows comments. They become spaces, so that a message has the right line and column. */
function readSchema(text: string): Json {
  return parseJson(stripJsonComments(text), invalidSchema);
}
