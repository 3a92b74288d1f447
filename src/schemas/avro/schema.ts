import stripJsonComments from "strip-json-comments";
import { parseJson, printJson, type Json } from "../exact-json.ts";
import {
  inDependency,
  invalidData,
  invalidSchema,
  type Incompatibility,
  type ParsedSchema,
  type SchemaSource,
  type Strictness,
} from "../types.ts";
import { avroReasons } from "./compatibility.ts";
import { decodeAvro } from "./decode.ts";
import { encodeAvro } from "./encode.ts";
import { linkType, type AvroType, type NamedType } from "./model.ts";
import { printAvro } from "./print.ts";
import { validateAvro } from "./validate.ts";

export class AvroSchema implements ParsedSchema {
  readonly #root: AvroType;
  readonly #referenced: readonly NamedType[];

  constructor({ text, dependencies }: SchemaSource, strictness: Strictness) {
    const names = new Map<string, NamedType>();
    for (const dependency of dependencies) inDependency(dependency, () => linkType(readSchema(dependency.text), names));
    this.#referenced = [...names.values()];
    this.#root = linkType(readSchema(text), names);
    if (strictness !== "stored") validateAvro(this.#root, this.#referenced, strictness);
  }

  canonical(): string {
    return printAvro(this.#root, this.#referenced, false);
  }

  normalized(): string {
    return printAvro(this.#root, this.#referenced, true);
  }

  serialized(): string {
    return this.canonical();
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
