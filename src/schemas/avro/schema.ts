import stripJsonComments from "strip-json-comments";
import { parseJson, printJson, type Json } from "../exact-json.ts";
import {
  inDependency,
  invalidData,
  invalidSchema,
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
import { linkSchema } from "./link.ts";
import type { AvroType, NamedType } from "./model.ts";
import { printAvro } from "./print.ts";
import { validateAvro } from "./validate.ts";

export class AvroSchema implements ParsedSchema {
  readonly #root: AvroType;
  readonly #referenced: ReadonlySet<NamedType>;
  readonly #isAmbiguous: boolean;

  constructor({ text, dependencies }: SchemaSource, strictness: Strictness) {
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

  decode(payload: Buffer): string {
    return printJson(decodeAvro(this.#root, payload));
  }

  encode(json: string): Buffer {
    return encodeAvro(this.#root, parseJson(json, invalidData));
  }
}

/** Avro's Java parser allows comments. They become spaces, so that a message has the right line and column. */
function readSchema(text: string): Json {
  return parseJson(stripJsonComments(text), invalidSchema);
}
