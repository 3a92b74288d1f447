import { invalidSchema, type SchemaSource } from "../types.ts";
import { findTarget, isRaw, loadDocuments, type Document, type Raw } from "./documents.ts";
import { inPlace, JSON_TYPES, type Keywords, type Node } from "./node.ts";
import type { ToDouble } from "./numbers.ts";
import { usablePattern } from "./patterns.ts";

const META_SCHEMA = /^https?:\/\/json-schema\.org\/draft[^#]*\/schema#?$/;

const SINGLE = [
  "not",
  "if",
  "then",
  "else",
  "contains",
  "propertyNames",
  "additionalProperties",
  "unevaluatedProperties",
  "unevaluatedItems",
] as const;
const LISTS = ["allOf", "anyOf", "oneOf", "prefixItems"] as const;
const MAPS = ["properties", "patternProperties", "dependentSchemas"] as const;
const COUNTS = [
  "minLength",
  "maxLength",
  "minItems",
  "maxItems",
  "minContains",
  "maxContains",
  "minProperties",
  "maxProperties",
] as const;
const BOUNDS = [
  ["minimum", "exclusiveMinimum"],
  ["maximum", "exclusiveMaximum"],
] as const;

/** Checks a schema's keywords, and links its references. */
export function compileJsonSchema(source: SchemaSource, toDouble: ToDouble): Node {
  const documents = loadDocuments(source, toDouble);
  const [main] = documents;
  const compiled = new Map<unknown, Keywords>();
  const places = new Map<Node, string>();

  function compile(raw: unknown, document: Document, place: string): Node {
    if (typeof raw === "boolean") return raw;
    if (!isRaw(raw)) throw unexpected(place, "a schema", raw);
    const known = compiled.get(raw);
    if (known !== undefined) return known;
    const node: Keywords = {};
    compiled.set(raw, node);
    places.set(node, place);
    const child = (value: unknown, key: string): Node => compile(value, document, `${place}/${key}`);
    for (const key of ["definitions", "$defs"])
      mapOf(raw[key] ?? {}, `${place}/${key}`, (value, name) => child(value, `${key}/${name}`));
    if (raw["$ref"] === undefined || !document.isRefAlone) {
      readSubschemas(raw, node, place, child);
      readAssertions(raw, node, place);
    }
    // Dynamic references are resolved like static ones.
    for (const key of ["$ref", "$recursiveRef", "$dynamicRef"])
      if (raw[key] !== undefined) node.allOf = [...(node.allOf ?? []), follow(raw, key, document, `${place}/${key}`)];
    return node;
  }

  function follow(raw: Raw, key: string, from: Document, place: string): Node {
    const reference = raw[key];
    if (typeof reference !== "string") throw unexpected(place, "a URI", reference);
    const target = findTarget(documents, from, raw, reference);
    if (target !== undefined)
      return compile(target.schema, target.document, `${target.document.name}#${target.fragment}`);
    if (META_SCHEMA.test(reference)) return true;
    const problem = "is neither in this schema nor in its references. URLs and files are never read";
    throw invalidSchema(place, `${JSON.stringify(reference.slice(0, 200))} ${problem}`);
  }

  const root = compile(main.root, main, "#");
  rejectCycles(places);
  return root;
}

function readSubschemas(raw: Raw, node: Keywords, place: string, child: (value: unknown, key: string) => Node): void {
  const list = (key: string): Node[] => {
    const value = raw[key];
    if (!Array.isArray(value)) throw unexpected(`${place}/${key}`, "an array of schemas", value);
    return value.map((one, index) => child(one, `${key}/${index}`));
  };
  for (const key of SINGLE) if (raw[key] !== undefined) node[key] = child(raw[key], key);
  for (const key of LISTS) if (raw[key] !== undefined) node[key] = list(key);
  for (const key of MAPS)
    if (raw[key] !== undefined)
      node[key] = mapOf(raw[key], `${place}/${key}`, (value, name) => child(value, `${key}/${name}`));
  if (node.patternProperties !== undefined)
    node.patternProperties = Object.fromEntries(
      Object.entries(node.patternProperties).map(([key, value]) => [pattern(key, `${place}/patternProperties`), value]),
    );
  if (Array.isArray(raw["items"])) node.prefixItems = list("items");
  const rest = Array.isArray(raw["items"]) ? "additionalItems" : "items";
  if (raw[rest] !== undefined) node.items = child(raw[rest], rest);
  for (const key of ["dependencies", "dependentRequired"])
    mapOf(raw[key] ?? {}, `${place}/${key}`, (value, name) => {
      if (Array.isArray(value) || key === "dependentRequired")
        (node.dependentRequired ??= dictionary())[name] = names(value, `${place}/${key}/${name}`);
      else (node.dependentSchemas ??= dictionary())[name] = child(value, `${key}/${name}`);
    });
}

function readAssertions(raw: Raw, node: Keywords, place: string): void {
  const checked = <T>(key: string, expected: string, isValid: (value: unknown) => boolean): T => {
    if (!isValid(raw[key])) throw unexpected(`${place}/${key}`, expected, raw[key]);
    return raw[key] as T;
  };
  const has = (key: string): boolean => raw[key] !== undefined;
  const number = (key: string): number => checked(key, "a number", (value) => typeof value === "number");
  if (has("type")) {
    const types = [raw["type"]].flat();
    checked("type", `one or more of ${JSON_TYPES.join(", ")}`, () =>
      types.every((type) => JSON_TYPES.some((one) => one === type)),
    );
    node.type = JSON_TYPES.filter((type) => types.includes(type));
  }
  if (has("enum")) node.enum = checked<unknown[]>("enum", "an array", Array.isArray);
  if (has("const")) node.allOf = [...(node.allOf ?? []), { enum: [raw["const"]] }];
  for (const key of COUNTS)
    if (has(key)) node[key] = checked<number>(key, "a count", (value) => Number.isInteger(value) && Number(value) >= 0);
  for (const [inclusive, exclusive] of BOUNDS) {
    // In draft 4, the exclusive keyword is a flag on the other.
    if (has(inclusive)) node[raw[exclusive] === true ? exclusive : inclusive] = number(inclusive);
    if (has(exclusive) && typeof raw[exclusive] !== "boolean") node[exclusive] = number(exclusive);
  }
  if (has("multipleOf"))
    node.multipleOf = checked<number>("multipleOf", "a number above 0", () => number("multipleOf") > 0);
  if (has("uniqueItems"))
    node.uniqueItems = checked<boolean>("uniqueItems", "true or false", (value) => typeof value === "boolean");
  if (has("pattern")) node.pattern = pattern(raw["pattern"], `${place}/pattern`);
  if (has("required")) node.required = names(raw["required"], `${place}/required`);
  if (has("default")) node.default = true;
}

function pattern(value: unknown, place: string): string {
  const usable = typeof value === "string" ? usablePattern(value) : undefined;
  if (usable === undefined) throw unexpected(place, "a regular expression of ECMA-262", value);
  return usable;
}

/** A schema that leads back to itself without entering a property or an item could never be evaluated. */
function rejectCycles(places: ReadonlyMap<Node, string>): void {
  const done = new Set<Node>();
  const path = new Set<Node>();
  const visit = (node: Node): void => {
    if (typeof node === "boolean" || done.has(node)) return;
    if (path.has(node))
      throw invalidSchema(places.get(node) ?? "#", "its references form a cycle that never reaches a value");
    path.add(node);
    for (const next of inPlace(node)) visit(next);
    path.delete(node);
    done.add(node);
  };
  for (const node of places.keys()) visit(node);
}

function dictionary<T>(): Record<string, T> {
  return Object.create(null) as Record<string, T>;
}

function mapOf<T>(value: unknown, place: string, each: (value: unknown, key: string) => T): Record<string, T> {
  if (!isRaw(value)) throw unexpected(place, "an object", value);
  const result = dictionary<T>();
  for (const [key, one] of Object.entries(value)) result[key] = each(one, key);
  return result;
}

function names(value: unknown, place: string): string[] {
  if (Array.isArray(value) && value.every((one) => typeof one === "string")) return value.toSorted();
  throw unexpected(place, "an array of property names", value);
}

function unexpected(place: string, expected: string, value: unknown): Error {
  return invalidSchema(place, `expected ${expected}, not ${JSON.stringify(value).slice(0, 60)}`);
}
