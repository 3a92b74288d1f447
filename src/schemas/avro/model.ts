import { digitsOf, excerpt, isObject, own, type Json, type JsonObject } from "../exact-json.ts";
import { invalidSchema } from "../types.ts";

const PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"] as const;

/** `json` is the object that declares a type or field, with its documentation and custom properties. */
interface Declared {
  readonly json: JsonObject;
}
interface Named extends Declared {
  /** With the namespace, as are the aliases. */
  readonly name: string;
  readonly aliases: readonly string[];
}
export interface AvroField extends Named {
  readonly type: AvroType;
}
export type NamedType =
  | (Named & { readonly kind: "record"; readonly fields: AvroField[] })
  | (Named & { readonly kind: "enum"; readonly symbols: readonly string[] })
  | (Named & { readonly kind: "fixed"; readonly size: number });
export type AvroType =
  | NamedType
  | (Declared & { readonly kind: (typeof PRIMITIVES)[number] })
  | (Declared & { readonly kind: "array" | "map"; readonly element: AvroType })
  | (Declared & { readonly kind: "union"; readonly branches: readonly AvroType[] });
export type AvroOf<Kind extends AvroType["kind"]> = AvroType & { readonly kind: Kind };

export function simpleName(name: string): string {
  return name.slice(name.lastIndexOf(".") + 1);
}

export function namespaceOf(name: string): string {
  return name.slice(0, Math.max(name.lastIndexOf("."), 0));
}

/** What a union calls the type. */
export function typeName(type: AvroType): string {
  return "name" in type ? type.name : type.kind;
}

function qualify(name: string, namespace: string): string {
  return name.includes(".") || namespace === "" ? name.replace(/^\./, "") : `${namespace}.${name}`;
}

/** Links the names in a schema to their types, and adds the types that it defines to `names`. */
export function linkType(json: Json | undefined, names: Map<string, NamedType>, namespace = "", at = ""): AvroType {
  const place = at === "" ? "the top level" : at;
  if (Array.isArray(json))
    return { kind: "union", json: {}, branches: json.map((one, i) => linkType(one, names, namespace, `${at}/${i}`)) };
  const object = typeof json === "string" ? { type: json } : json;
  const kind = isObject(object) ? object["type"] : undefined;
  if (!isObject(object) || typeof kind !== "string")
    throw invalidSchema(place, `expected a type's name, a union, or an object with "type", not ${excerpt(json)}`);

  const primitive = PRIMITIVES.find((one) => one === kind);
  if (primitive !== undefined) return { kind: primitive, json: object };
  if (object === json && (kind === "array" || kind === "map")) {
    const key = kind === "array" ? "items" : "values";
    return { kind, json: object, element: linkType(object[key], names, namespace, `${at}/${key}`) };
  }
  if (object === json && ["record", "error", "enum", "fixed"].includes(kind))
    return linkNamed(object, names, namespace, at);
  const named = names.get(qualify(kind, namespace)) ?? names.get(kind);
  if (named !== undefined) return named;
  throw invalidSchema(place, `unknown type ${excerpt(kind)}. Define it before its use, or add a reference`);
}

function linkNamed(json: JsonObject, names: Map<string, NamedType>, outer: string, at: string): NamedType {
  const name = qualify(text(json, "name", at), typeof json["namespace"] === "string" ? json["namespace"] : outer);
  const aliases = texts(json["aliases"] ?? [], `${at}/aliases`).map((alias) => qualify(alias, namespaceOf(name)));
  if (names.has(name)) throw invalidSchema(`${at}/name`, `${name} is already defined`);
  const define = <T extends NamedType>(type: T): T => {
    names.set(name, type);
    return type;
  };
  if (json["type"] === "enum")
    return define({ kind: "enum", json, name, aliases, symbols: texts(json["symbols"], `${at}/symbols`) });
  if (json["type"] === "fixed") {
    const size = digitsOf(json["size"]) ?? "";
    if (!/^\d{1,9}$/.test(size))
      throw invalidSchema(`${at}/size`, `expected a number of bytes, not ${excerpt(json["size"])}`);
    return define({ kind: "fixed", json, name, aliases, size: Number(size) });
  }
  const record = define<AvroOf<"record">>({ kind: "record", json, name, aliases, fields: [] });
  const { fields } = json;
  if (!Array.isArray(fields)) throw invalidSchema(`${at}/fields`, `expected an array, not ${excerpt(fields)}`);
  const seen = new Set<string>();
  for (const [index, field] of fields.entries()) {
    const place = `${at}/fields/${index}`;
    if (!isObject(field)) throw invalidSchema(place, `expected an object, not ${excerpt(field)}`);
    const fieldName = text(field, "name", place);
    if (seen.has(fieldName)) throw invalidSchema(place, `${name} already has a field ${excerpt(fieldName)}`);
    seen.add(fieldName);
    record.fields.push({
      json: field,
      name: fieldName,
      aliases: texts(field["aliases"] ?? [], `${place}/aliases`),
      type: linkType(field["type"], names, namespaceOf(name), `${place}/type`),
    });
  }
  return record;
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
