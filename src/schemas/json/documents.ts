import { parseJson } from "../exact-json.ts";
import { inDependency, invalidSchema, type SchemaDependency, type SchemaSource } from "../types.ts";
import { plainSchema, type ToDouble } from "./numbers.ts";

/** A schema and its references as JSON documents, and what a `$ref` in one of them points to. */

export type Raw = Record<string, unknown>;

export interface Document extends SchemaDependency {
  /** Among the dependencies. The schema itself has -1, and an empty name. */
  readonly index: number;
  readonly root: unknown;
  /** The subschemas that have a URI of their own, from an `$id` or an anchor. */
  readonly identified: Map<string, unknown>;
  /** For each subschema, the URI that its references are relative to. */
  readonly bases: Map<unknown, string>;
  /** Before draft 2019-09, keywords beside `$ref` do not count. Without `$schema`, the draft is 7. */
  readonly isRefAlone: boolean;
}

/** Only for resolving relative references. Nothing is ever fetched. */
const BASE = "https://schema.invalid/";
/** Under these keywords, the keys are names that the schema's author chose. */
const DICTIONARIES = ["properties", "patternProperties", "definitions", "$defs", "dependentSchemas", "dependencies"];
const VALUES = ["enum", "const", "default", "examples"];

export function isRaw(value: unknown): value is Raw {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function loadDocuments({ text, dependencies }: SchemaSource, toDouble: ToDouble): [Document, ...Document[]] {
  return [
    load({ name: "", text }, -1, toDouble),
    ...dependencies.map((one, index) => inDependency(one, () => load(one, index, toDouble))),
  ];
}

function load(dependency: SchemaDependency, index: number, toDouble: ToDouble): Document {
  const root = plainSchema(parseJson(dependency.text, invalidSchema), toDouble);
  const { resource: location } = resolve(dependency.name, BASE);
  const identified = new Map([[location, root]]);
  const bases = new Map<unknown, string>();
  const identify = (uri: string, schema: Raw): unknown => identified.has(uri) || identified.set(uri, schema);

  function visit(schema: unknown, outer: string): void {
    if (Array.isArray(schema)) for (const item of schema) visit(item, outer);
    if (!isRaw(schema)) return;
    const id = schema["$id"] ?? schema["id"];
    const { resource: base, fragment } = resolve(typeof id === "string" ? id : "", outer);
    bases.set(schema, base);
    if (fragment === "" || schema === root) identify(base, schema);
    for (const anchor of [fragment, schema["$anchor"], schema["$dynamicAnchor"]])
      if (typeof anchor === "string" && anchor !== "") identify(`${base}#${anchor}`, schema);
    for (const [key, value] of Object.entries(schema))
      if (!VALUES.includes(key)) visit(DICTIONARIES.includes(key) && isRaw(value) ? Object.values(value) : value, base);
  }

  visit(root, location);
  const draft = isRaw(root) ? root["$schema"] : undefined;
  const isRefAlone = typeof draft !== "string" || !/draft\/20\d\d-/.test(draft);
  return { ...dependency, index, root, identified, bases, isRefAlone };
}

/** A path can't be relative to a base such as a URN, and is then relative to the common one. */
function resolve(reference: string, base: string): { resource: string; fragment: string } {
  const at = reference.includes("#") ? reference.indexOf("#") : reference.length;
  const path = reference.slice(0, at);
  const usable = [base, BASE].find((one) => URL.canParse(path, one));
  const resource = path === "" ? base : usable === undefined ? path : new URL(path, usable).href;
  return { resource: decoded(resource), fragment: decoded(reference.slice(at + 1)) };
}

/** A percent sign that starts no escape stands for itself. */
function decoded(text: string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, (escapes) => Buffer.from(escapes.replaceAll("%", ""), "hex").toString());
}

export interface Target {
  readonly document: Document;
  readonly schema: unknown;
  readonly fragment: string;
}

/** What `reference` means in the subschema `holder` of the document `from`. */
export function findTarget(
  documents: readonly Document[],
  from: Document,
  holder: Raw,
  reference: string,
): Target | undefined {
  const base = from.bases.get(holder) ?? BASE;
  const { resource, fragment } = resolve(reference, base);
  const isLocal = reference === "" || reference.startsWith("#");
  const byUri = (document: Document): [Document, unknown] => [document, document.identified.get(resource)];
  // A reference's name is the `$ref` as it is written, or the URI that it resolves to.
  const byName = (document: Document): [Document, unknown][] =>
    document.index >= 0 && resolve(document.name, base).resource === resource ? [[document, document.root]] : [];
  const listed = documents.filter(({ listedBy }) => listedBy?.includes(from.index) === true);
  const places: [Document, unknown][] = isLocal
    ? [byUri(from), [from, from.root]]
    : [
        ...listed.flatMap(byName),
        byUri(from),
        ...listed.map(byUri),
        ...documents.flatMap(byName),
        ...documents.map(byUri),
      ];
  for (const [document, top] of places) {
    if (top === undefined) continue;
    const anchored = document.identified.get(`${document.bases.get(top)}#${fragment}`);
    const schema = (fragment === "" || fragment.startsWith("/") ? pointed(top, fragment) : undefined) ?? anchored;
    if (schema !== undefined) return { document, schema, fragment };
  }
  return undefined;
}

/** By RFC 6901. */
function pointed(top: unknown, pointer: string): unknown {
  let value = top;
  for (const step of pointer.split("/").slice(1)) {
    const key = step.replaceAll("~1", "/").replaceAll("~0", "~");
    value = typeof value === "object" && value !== null && Object.hasOwn(value, key) ? (value as Raw)[key] : undefined;
  }
  return value;
}
