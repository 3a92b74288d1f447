import { isUtf8 } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import { parseDecimal } from "../decimal.ts";
import { isObject, parseJson, plainJson, printJson, type Json } from "../exact-json.ts";
import {
  invalidData,
  invalidSchema,
  type CompatibilityPolicy,
  type IdentityOptions,
  type Incompatibility,
  type ParsedSchema,
  type SchemaSource,
  type Strictness,
} from "../types.ts";
import { jsonSchemaReasons } from "./compatibility.ts";
import { compileJsonSchema } from "./compile.ts";
import { jsonExample } from "./example.ts";
import { accepts, violations, type Node } from "./node.ts";
import { isFaithful, standInsFor, type Literal } from "./numbers.ts";

const PROBLEMS_MAX = 10;

export class JsonSchema implements ParsedSchema {
  readonly #source: SchemaSource;
  readonly #json: Json;
  /** Compiled on demand, since records can be read without it. */
  #compiled: Node | undefined;
  /** Filled by compiling. */
  readonly #literals: Literal[] = [];

  constructor(source: SchemaSource, strictness: Strictness) {
    this.#source = source;
    this.#json = parseJson(source.text, invalidSchema);
    if (strictness !== "stored") this.#root();
  }

  canonical(): string {
    return printJson(this.#json);
  }

  normalized(): string {
    return printJson(this.#json, true);
  }

  /** Java prints 1e2 as 1E+2, and keeps the digits of 1.00. */
  identity({ isNormalized }: IdentityOptions): string {
    return printJson(this.#json, isNormalized, (digits) => {
      const decimal = parseDecimal(digits);
      return decimal === undefined ? digits : `${decimal.unscaled}e${-decimal.scale}`;
    });
  }

  formatted(): string {
    return this.canonical();
  }

  fieldNames(): string[] {
    const properties = isObject(this.#json) ? this.#json["properties"] : undefined;
    return isObject(properties) ? Object.keys(properties) : [];
  }

  reasons(writer: this, policy?: CompatibilityPolicy): Incompatibility[] {
    const [reads, writes] = [this.#root(), writer.#root()];
    const literals = [...this.#literals, ...writer.#literals];
    if (literals.every(({ digits }) => isFaithful(digits)))
      return withPatterns(() => jsonSchemaReasons(reads, writes, policy));
    if (isDeepStrictEqual([this.#json, this.#source.dependencies], [writer.#json, writer.#source.dependencies]))
      return [];
    const { toDouble, restore, doubtful } = standInsFor(literals);
    if (doubtful !== undefined) {
      const detail = `${doubtful.slice(0, 60)} has too many digits to tell which values the schemas allow`;
      return [{ rule: "NUMBER_NOT_COMPARABLE", path: "#", detail }];
    }
    return withPatterns(() =>
      jsonSchemaReasons(compileJsonSchema(this.#source, toDouble), compileJsonSchema(writer.#source, toDouble), policy),
    ).map((reason) => ({ ...reason, detail: restore(reason.detail) }));
  }

  decode(payload: Buffer): string {
    if (!isUtf8(payload)) throw invalidData("", "the record is not UTF-8");
    return printJson(parseJson(payload.toString(), invalidData));
  }

  encode(text: string): Buffer {
    const json = parseJson(text, invalidData);
    const value = plainJson(json, Number);
    if (withPatterns(() => accepts(this.#root(), value))) return Buffer.from(printJson(json));
    throw invalidData("", withPatterns(() => problemsOf(this.#root(), value)).join("; "));
  }

  example(): string {
    return JSON.stringify(jsonExample(this.#root()));
  }

  #root(): Node {
    return (this.#compiled ??= compileJsonSchema(this.#source, (literal) => {
      this.#literals.push(literal);
      return Number(literal.digits);
    }));
  }
}

/** Describes the deepest places that do not fit, since those around them only say that a part is wrong. */
function problemsOf(root: Node, value: unknown): string[] {
  const errors = violations(root, value, { stopsEarly: false });
  // The list goes from the outside in, and "false" says nothing.
  const deepestFirst = errors
    .filter(({ keyword }) => keyword !== "false" || errors.length === 1)
    .toReversed()
    .toSorted((a, b) => b.instanceLocation.length - a.instanceLocation.length);
  const chosen: typeof errors = [];
  for (const error of deepestFirst) {
    const isCovered = chosen.some(({ instanceLocation }) =>
      `${instanceLocation}/`.startsWith(`${error.instanceLocation}/`),
    );
    const isMissingField = error.keyword === "required" && !/\/(?:anyOf|oneOf)\//.test(error.keywordLocation);
    if (!isCovered || isMissingField) chosen.push(error);
    if (chosen.length === PROBLEMS_MAX) break;
  }
  return chosen.map(
    ({ instanceLocation, error }) => invalidData(instanceLocation.slice(1), error.slice(0, 300)).message,
  );
}

function withPatterns<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (error instanceof URIError) throw invalidData("", "a property's name is not valid Unicode");
    throw error instanceof SyntaxError ? invalidSchema("pattern", error.message.slice(0, 300)) : error;
  }
}
