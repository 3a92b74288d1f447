import { parseJson, printJson } from "../exact-json.ts";
import type { AvroFraming } from "../format-names.ts";
import {
  inDependency,
  invalidData,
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
import { decodeFramed } from "./framings.ts";
import { declareSchema, linkSchema, readSchema } from "./link.ts";
import type { AvroType, NamedType } from "./model.ts";
import { printAvro } from "./print.ts";
import { validateAvro } from "./validate.ts";

export class AvroSchema implements ParsedSchema {
  readonly #root: AvroType;
  readonly #referenced: ReadonlySet<NamedType>;
  readonly #isAmbiguous: boolean;
  readonly #isLocal: boolean;
  readonly #framing: AvroFraming | undefined;

  constructor({ text, dependencies, isLocal = false, framing }: SchemaSource, strictness: Strictness) {
    this.#isLocal = isLocal;
    this.#framing = framing;
    const names = new Map<string, NamedType>();
    for (const dependency of isLocal ? [] : dependencies)
      inDependency(dependency, () => linkSchema(readSchema(dependency.text), names));
    this.#referenced = new Set(names.values());
    this.#isAmbiguous = dependencies.some(({ isAmbiguous }) => isAmbiguous === true);
    this.#root = isLocal ? linkFiles(text, dependencies) : linkSchema(readSchema(text), names);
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

  decode(payload: Buffer, options: DecodeOptions = {}): string {
    return printJson(
      this.#isLocal
        ? decodeFramed(this.#root, payload, this.#framing, options)
        : decodeAvro(this.#root, payload, options),
    );
  }

  example(): string {
    return printJson(avroExample(this.#root));
  }

  encode(json: string): Buffer {
    if (this.#framing !== undefined && this.#framing !== "plain")
      throw invalidData(
        "",
        `the framing ${this.#framing} can only be read. Write plain Avro, or use a subject of the registry`,
      );
    return encodeAvro(this.#root, parseJson(json, invalidData));
  }
}

/** Unlike a registry's references, files come in any order, and may use each other's types. */
function linkFiles(text: string, others: SchemaSource["dependencies"]): AvroType {
  const names = new Map<string, NamedType>();
  const own = declareSchema(readSchema(text), names);
  const declared = others.map((file) => ({ file, ...declareSchema(readSchema(file.text), names) }));
  const root = own.finish();
  for (const { file, finish } of declared) inDependency(file, finish);
  return root;
}
