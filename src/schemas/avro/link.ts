import stripJsonComments from "strip-json-comments";
import { digitsOf, excerpt, isObject, own, parseJson, type Json, type JsonObject } from "../exact-json.ts";
import { invalidSchema } from "../types.ts";
import { namespaceOf, PRIMITIVES, type AvroOf, type AvroType, type NamedType } from "./model.ts";
import { printAvro } from "./print.ts";

/** Avro's Java parser allows comments. They become spaces, so that a message has the right line and column. */
export function readSchema(schema: string): Json {
  return parseJson(stripJsonComments(schema), invalidSchema);
}

function qualify(name: string, namespace: string): string {
  return name.includes(".") || namespace === "" ? name.replace(/^\./, "") : `${namespace}.${name}`;
}

/**
 * Links the names in a schema to their types, and adds the types that it defines to `names`. A name may be used before
 * its definition, and defined again in the same way, as when two references both have a type written out.
 */
export function linkSchema(root: Json, names: Map<string, NamedType>): AvroType {
  return declareSchema(root, names).finish();
}

/** The first half of `linkSchema`. Other schemas may add to `names` before `finish`. `used` has each name's possible meanings. */
export function declareSchema(root: Json, names: Map<string, NamedType>): { used: string[][]; finish: () => AvroType } {
  const used: string[][] = [];
  const repeated: { type: NamedType; first: NamedType; at: string }[] = [];

  /** Defines the types in `json`. The result links their names, once all are defined. */
  function declare(json: Json | undefined, namespace: string, at: string): () => AvroType {
    const place = at === "" ? "the top level" : at;
    if (Array.isArray(json)) {
      const branches = json.map((one, index) => declare(one, namespace, `${at}/${index}`));
      return () => ({ kind: "union", json: {}, branches: branches.map((link) => link()) });
    }
    const object = typeof json === "string" ? { type: json } : json;
    const kind = isObject(object) ? object["type"] : undefined;
    if (!isObject(object) || typeof kind !== "string")
      throw invalidSchema(place, `expected a type's name, a union, or an object with "type", not ${excerpt(json)}`);

    const primitive = PRIMITIVES.find((one) => one === kind);
    if (primitive !== undefined) return () => ({ kind: primitive, json: object });
    if (object === json && (kind === "array" || kind === "map")) {
      const key = kind === "array" ? "items" : "values";
      const element = declare(object[key], namespace, `${at}/${key}`);
      return () => ({ kind, json: object, element: element() });
    }
    if (object === json && ["record", "error", "enum", "fixed"].includes(kind))
      return declareNamed(object, namespace, at);
    const find = (): NamedType | undefined => names.get(qualify(kind, namespace)) ?? names.get(kind);
    used.push([qualify(kind, namespace), kind]);
    const earlier = find();
    return () => {
      const named = earlier ?? find();
      if (named !== undefined) return named;
      throw invalidSchema(place, `unknown type ${excerpt(kind)}. Define it, or add a reference`);
    };
  }

  function declareNamed(json: JsonObject, namespace: string, at: string): () => NamedType {
    const type = namedType(json, namespace, at);
    const first = names.get(type.name) ?? type;
    if (first === type) names.set(type.name, type);
    else repeated.push({ type, first, at });
    if (type.kind !== "record") return () => first;
    const fields = declareFields(type, at);
    return () => {
      for (const link of fields) link();
      return first;
    };
  }

  function declareFields(record: AvroOf<"record">, at: string): (() => unknown)[] {
    const { fields } = record.json;
    if (!Array.isArray(fields)) throw invalidSchema(`${at}/fields`, `expected an array, not ${excerpt(fields)}`);
    const seen = new Set<string>();
    return fields.map((json, index) => {
      const place = `${at}/fields/${index}`;
      if (!isObject(json)) throw invalidSchema(place, `expected an object, not ${excerpt(json)}`);
      const name = text(json, "name", place);
      if (seen.has(name)) throw invalidSchema(place, `${record.name} already has a field ${excerpt(name)}`);
      seen.add(name);
      const aliases = texts(json["aliases"] ?? [], `${place}/aliases`);
      const type = declare(json["type"], namespaceOf(record.name), `${place}/type`);
      return () => record.fields.push({ json, name, aliases, type: type() });
    });
  }

  const linkRoot = declare(root, "", "");
  function finish(): AvroType {
    const linked = linkRoot();
    const declaration = (type: NamedType): string => printAvro(type, (other) => other !== type, "identity");
    for (const { type, first, at } of repeated)
      if (declaration(type) !== declaration(first))
        throw invalidSchema(`${at}/name`, `${type.name} is already defined, in another way`);
    return linked;
  }
  return { used, finish };
}

/** A record gets its fields later. */
function namedType(json: JsonObject, outer: string, at: string): NamedType {
  const name = qualify(text(json, "name", at), typeof json["namespace"] === "string" ? json["namespace"] : outer);
  const aliases = texts(json["aliases"] ?? [], `${at}/aliases`).map((alias) => qualify(alias, namespaceOf(name)));
  if (json["type"] === "enum")
    return { kind: "enum", json, name, aliases, symbols: texts(json["symbols"], `${at}/symbols`) };
  if (json["type"] !== "fixed") return { kind: "record", json, name, aliases, fields: [] };
  const size = digitsOf(json["size"]) ?? "";
  if (!/^\d{1,9}$/.test(size))
    throw invalidSchema(`${at}/size`, `expected a number of bytes, not ${excerpt(json["size"])}`);
  return { kind: "fixed", json, name, aliases, size: Number(size) };
}

function text(json: JsonObject, key: string, at: string): string {
  const value = own(json, key);
  if (typeof value === "string" && value !== "") return value;
  throw invalidSchema(`${at}/${key}`, `expected a name, not ${excerpt(value)}`);
}

function texts(value: Json | undefined, place: string): string[] {
  if (Array.isArray(value) && value.every((item) => typeof item === "string")) return value;
  throw invalidSchema(place, `expected an array of strings, not ${excerpt(value)}`);
}
