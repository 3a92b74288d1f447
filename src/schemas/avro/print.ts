import { jsonNumber, printJson, sortedEntries, type Json, type JsonObject } from "../exact-json.ts";
import { defaultOf, typedDefault } from "./defaults.ts";
import { namespaceOf, simpleName, type AvroField, type AvroType, type NamedType } from "./model.ts";

const NAMED_KEYS = ["type", "name", "namespace", "doc", "aliases"];
const STANDARD_KEYS: Readonly<Record<string, readonly string[]>> = {
  record: [...NAMED_KEYS, "fields"],
  enum: [...NAMED_KEYS, "symbols", "default"],
  fixed: [...NAMED_KEYS, "size"],
  field: ["name", "type", "doc", "default", "order", "aliases"],
  array: ["type", "doc", "items"],
  map: ["type", "doc", "values"],
};
/** Java drops these from any type that has no use for them. Stored texts may have them, so only an identity does the same. */
const RESERVED_KEYS = [...NAMED_KEYS, "fields", "symbols", "size", "items", "values"];

/**
 * The schema as Java's Avro library prints it, which is what Confluent's registry stores. Types that are `isKnown`, such
 * as those of references, appear by name only. An identity is sorted, and has one spelling for each value.
 */
export function printAvro(
  root: AvroType,
  isKnown: (type: NamedType) => boolean,
  form: "canonical" | "normalized" | "identity" | "normalized identity",
): string {
  const isNormalized = form !== "canonical";
  const printed = new Set<NamedType>();

  function custom(json: JsonObject, kind: string): JsonObject {
    const standard = STANDARD_KEYS[kind] ?? ["type", "doc"];
    const entries = isNormalized ? sortedEntries(json) : Object.entries(json);
    const dropped = form.endsWith("identity") && kind !== "field" ? RESERVED_KEYS : [];
    return Object.fromEntries(entries.filter(([key]) => !standard.includes(key) && !dropped.includes(key)));
  }

  function aliases(names: readonly string[], namespace?: string): JsonObject {
    if (names.length === 0) return {};
    const written = [...new Set(names)].map((name) => (namespace === undefined ? name : relative(name, namespace)));
    return { aliases: isNormalized ? written.toSorted() : written };
  }

  function relative(name: string, namespace: string): string {
    if (namespaceOf(name) === "" && namespace !== "") return `.${name}`;
    return !isNormalized && namespaceOf(name) === namespace ? simpleName(name) : name;
  }

  function field(declared: AvroField, namespace: string): Json {
    const { name, type, json, aliases: names } = declared;
    const { order } = json;
    const fallback = defaultOf(declared);
    return {
      name,
      type: print(type, namespace),
      ...doc(json),
      ...(fallback === undefined
        ? {}
        : { default: form === "normalized identity" ? typedDefault(type, fallback) : fallback }),
      ...(typeof order === "string" && order.toLowerCase() !== "ascending" ? { order: order.toLowerCase() } : {}),
      ...aliases(names),
      ...custom(json, "field"),
    };
  }

  function named(type: NamedType, outer: string): Json {
    const namespace = namespaceOf(type.name);
    if (printed.has(type) || isKnown(type)) return namespace === "" ? type.name : relative(type.name, outer);
    printed.add(type);
    const fallback = type.json["default"];
    return {
      type: type.json["type"] ?? type.kind,
      name: isNormalized ? type.name : simpleName(type.name),
      ...(namespace === outer || (isNormalized && namespace !== "") ? {} : { namespace }),
      ...doc(type.json),
      ...(type.kind === "record" ? { fields: type.fields.map((one) => field(one, namespace)) } : {}),
      ...(type.kind === "enum" ? { symbols: [...type.symbols] } : {}),
      ...(type.kind === "enum" && typeof fallback === "string" ? { default: fallback } : {}),
      ...(type.kind === "fixed" ? { size: jsonNumber(type.size) } : {}),
      ...custom(type.json, type.kind),
      ...aliases(type.aliases, namespace),
    };
  }

  function print(type: AvroType, namespace: string): Json {
    if ("name" in type) return named(type, namespace);
    if (type.kind === "union") return type.branches.map((branch) => print(branch, namespace));
    const rest = custom(type.json, type.kind);
    if ("element" in type)
      return { type: type.kind, [type.kind === "array" ? "items" : "values"]: print(type.element, namespace), ...rest };
    return Object.keys(rest).length === 0 ? type.kind : { type: type.kind, ...rest };
  }

  return form.endsWith("identity") ? printJson(print(root, ""), true, numberValue) : printJson(print(root, ""));
}

/** Java reads a number with a fraction or an exponent as a double, which never equals an integer. */
function numberValue(digits: string): string {
  if (/^-?\d+$/.test(digits)) return digits === "-0" ? "0" : digits;
  return Object.is(Number(digits), -0) ? "-0d" : `${Number(digits)}d`;
}

function doc(json: JsonObject): JsonObject {
  return typeof json["doc"] === "string" ? { doc: json["doc"] } : {};
}
