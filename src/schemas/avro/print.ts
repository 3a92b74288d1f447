import { jsonNumber, printJson, sortedEntries, type Json, type JsonObject } from "../exact-json.ts";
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

/**
 * The schema as Java's Avro library prints it, which is what Confluent's registry stores. `known` are the types of the
 * references, which appear by name only.
 */
export function printAvro(root: AvroType, known: Iterable<NamedType>, isNormalized: boolean): string {
  const printed = new Set(known);

  function custom(json: JsonObject, kind: string): JsonObject {
    const standard = STANDARD_KEYS[kind] ?? ["type", "doc"];
    const entries = isNormalized ? sortedEntries(json) : Object.entries(json);
    return Object.fromEntries(entries.filter(([key]) => !standard.includes(key)));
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

  function field({ name, type, json, aliases: names }: AvroField, namespace: string): Json {
    const { order } = json;
    return {
      name,
      type: print(type, namespace),
      ...doc(json),
      ...(json["default"] === undefined ? {} : { default: json["default"] }),
      ...(typeof order === "string" && order.toLowerCase() !== "ascending" ? { order: order.toLowerCase() } : {}),
      ...aliases(names),
      ...custom(json, "field"),
    };
  }

  function named(type: NamedType, outer: string): Json {
    const namespace = namespaceOf(type.name);
    if (printed.has(type)) return namespace === "" ? type.name : relative(type.name, outer);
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

  return printJson(print(root, ""));
}

function doc(json: JsonObject): JsonObject {
  return typeof json["doc"] === "string" ? { doc: json["doc"] } : {};
}
