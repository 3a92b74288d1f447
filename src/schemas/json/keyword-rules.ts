import { maxOf, minOf, pushAll } from "../../lib/collections/lists.ts";
import { someOf } from "../../lib/text/wording.ts";
import type { Incompatibility } from "../types.ts";
import { itemSchema, propertySchemas } from "./members.ts";
import { accepts, flatten, isSame, type JsonType, type Keywords, type Node } from "./node.ts";

/** One reader's schema, against the schemas that a written value satisfies all at once. */
export interface Comparison {
  readonly reader: Keywords;
  readonly writers: readonly Keywords[];
  readonly path: string;
  /** Whether a missing property is excused by its default. */
  readonly allowsExceptions: boolean;
  /** Whether properties that only one side declares are left out. */
  readonly isLenient: boolean;
  /** Compares the schemas of a property or an item. */
  member(reader: Node, writers: readonly Node[], step: string): Incompatibility[];
  /** Compares for the same value, which is also known to satisfy `also`. */
  same(reader: Node, also: readonly Node[]): Incompatibility[];
}

type Limit = { [Key in keyof Keywords]-?: Required<Keywords>[Key] extends number ? Key : never }[keyof Keywords];
const STRING: Node = { type: ["string"] };

/** The rules for the keywords that apply to one type. */
export function keywordReasons(type: JsonType, comparison: Comparison): Incompatibility[] {
  if (type === "string") return [...counts(comparison, "minLength", "maxLength"), ...pattern(comparison)];
  if (type === "array")
    return [...counts(comparison, "minItems", "maxItems"), ...items(comparison), ...contains(comparison)];
  if (type === "object")
    return [
      ...counts(comparison, "minProperties", "maxProperties"),
      ...namedProperties(comparison),
      ...otherProperties(comparison),
      ...required(comparison),
    ];
  return [...bound(comparison, 1), ...bound(comparison, -1), ...multipleOf(comparison, type)];
}

function reason({ path }: Comparison, rule: string, detail: string, step?: string): Incompatibility[] {
  return [{ rule, path: step === undefined ? path : `${path}/${step}`, detail }];
}

function valuesOf<Key extends keyof Keywords>({ writers }: Comparison, key: Key): NonNullable<Keywords[Key]>[] {
  return writers.map((writer) => writer[key]).filter((value) => value !== undefined);
}

function tightened(
  comparison: Comparison,
  key: Limit | "pattern",
  change: string,
  written: readonly unknown[],
): Incompatibility[] {
  const rule = `${key.replace(/[A-Z]/g, "_$&").toUpperCase()}_${written.length === 0 ? "ADDED" : change}`;
  return reason(
    comparison,
    rule,
    `the reader's ${key} is ${comparison.reader[key]}, and the writer's is ${written.join(" and ") || "not set"}`,
  );
}

function counts(comparison: Comparison, min: Limit, max: Limit): Incompatibility[] {
  const [least, most] = [valuesOf(comparison, min), valuesOf(comparison, max)];
  return [
    ...((comparison.reader[min] ?? 0) > maxOf(least, 0) ? tightened(comparison, min, "INCREASED", least) : []),
    ...((comparison.reader[max] ?? Infinity) < minOf(most) ? tightened(comparison, max, "DECREASED", most) : []),
  ];
}

function pattern(comparison: Comparison): Incompatibility[] {
  const written = valuesOf(comparison, "pattern");
  const wanted = comparison.reader.pattern;
  return wanted === undefined || written.includes(wanted) ? [] : tightened(comparison, "pattern", "CHANGED", written);
}

/** `sign` is 1 for the upper bounds, and -1 for the lower ones. */
function bound(comparison: Comparison, sign: 1 | -1): Incompatibility[] {
  const keys = sign === 1 ? (["maximum", "exclusiveMaximum"] as const) : (["minimum", "exclusiveMinimum"] as const);
  const [inclusive, exclusive] = [valuesOf(comparison, keys[0]), valuesOf(comparison, keys[1])];
  return keys.flatMap((key) => {
    const limit = comparison.reader[key];
    if (limit === undefined || exclusive.some((value) => value * sign <= limit * sign)) return [];
    if (inclusive.some((value) => value * sign < limit * sign || (value === limit && key === keys[0]))) return [];
    return tightened(comparison, key, sign === 1 ? "DECREASED" : "INCREASED", key === keys[0] ? inclusive : exclusive);
  });
}

function multipleOf(comparison: Comparison, type: JsonType): Incompatibility[] {
  const wanted = comparison.reader.multipleOf;
  const written = valuesOf(comparison, "multipleOf");
  if (wanted === undefined) return [];
  const isDivided = [...written, ...(type === "integer" ? [1] : [])].some((step) =>
    accepts({ multipleOf: wanted }, step),
  );
  return isDivided ? [] : tightened(comparison, "multipleOf", "CHANGED", written);
}

function isOpen(schemas: readonly Node[]): boolean {
  return schemas.every((schema) => schema === true || isSame(schema, {}));
}

/** Compares a property or item that only one side declares, and names the content model that is at fault. */
function undeclared(
  comparison: Comparison,
  noun: "property" | "item",
  step: string,
  isAdded: boolean,
  reader: Node,
  written: readonly Node[],
): Incompatibility[] {
  if (comparison.member(reader, written, step).length === 0) return [];
  const prefix = `${noun.toUpperCase()}_${isAdded ? "ADDED" : "REMOVED"}`;
  if (isAdded && isOpen(written)) {
    const advice = noun === "property" ? '. Only after "additionalProperties": false can one be added' : "";
    return reason(
      comparison,
      `${prefix}_TO_OPEN_CONTENT_MODEL`,
      `the writer allows any value for this ${noun}, and the reader does not${advice}`,
      step,
    );
  }
  if (!isAdded && reader === false)
    return reason(
      comparison,
      `${prefix}_FROM_CLOSED_CONTENT_MODEL`,
      `the writer has this ${noun}, and the reader forbids it`,
      step,
    );
  const side = isAdded ? "writer" : "reader";
  return reason(
    comparison,
    `${prefix}_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL`,
    `the ${side} does not declare this ${noun}, and its schema for others does not fit`,
    step,
  );
}

function items(comparison: Comparison): Incompatibility[] {
  const { reader, writers } = comparison;
  const read = reader.prefixItems?.length ?? 0;
  const declared = maxOf(
    valuesOf(comparison, "prefixItems").map((list) => list.length),
    0,
  );
  const most = minOf(valuesOf(comparison, "maxItems"));
  const reasons = Array.from({ length: Math.min(Math.max(read, declared) + 1, most) }, (_, index) => {
    const [schema, written] = [itemSchema(reader, index), writers.map((writer) => itemSchema(writer, index))];
    if (index < read !== index < declared)
      return undeclared(comparison, "item", String(index), index < read, schema, written);
    const found = comparison.member(schema, written, index < read ? String(index) : "*");
    if (found.length === 0 || index < read || (index === 0 && schema !== false)) return found;
    return reason(
      comparison,
      `ADDITIONAL_ITEMS_${schema === false ? "REMOVED" : "NARROWED"}`,
      "the writer allows further items that the reader rejects",
    );
  }).flat();
  if (reader.uniqueItems !== true || most <= 1 || valuesOf(comparison, "uniqueItems").includes(true)) return reasons;
  return [
    ...reasons,
    ...reason(comparison, "UNIQUE_ITEMS_ADDED", "the writer allows duplicates, and the reader does not"),
  ];
}

function contains(comparison: Comparison): Incompatibility[] {
  const { contains: wanted, minContains = 1, maxContains } = comparison.reader;
  if (wanted === undefined) return [];
  const isImplied = comparison.writers.some(
    (writer) =>
      writer.contains !== undefined &&
      (writer.minContains ?? 1) >= minContains &&
      (maxContains === undefined
        ? comparison.member(wanted, [writer.contains], "*").length === 0
        : (writer.maxContains ?? Infinity) <= maxContains && isSame(wanted, writer.contains)),
  );
  return isImplied
    ? []
    : reason(comparison, "CONTAINS_NARROWED", "the writer's arrays need not contain what the reader's must");
}

function namedProperties(comparison: Comparison): Incompatibility[] {
  const { reader, writers } = comparison;
  const read = new Set(Object.keys(reader.properties ?? {}));
  const declared = new Set(valuesOf(comparison, "properties").flatMap((properties) => Object.keys(properties)));
  return [...new Set([...read, ...declared])].flatMap((name) => {
    if (comparison.isLenient && read.has(name) !== declared.has(name)) return [];
    const written = writers.flatMap((writer) => propertySchemas(writer, name));
    return propertySchemas(reader, name).flatMap((schema) =>
      read.has(name) && declared.has(name)
        ? comparison.member(schema, written, name)
        : undeclared(comparison, "property", name, read.has(name), schema, written),
    );
  });
}

/** The properties that neither side names. */
function otherProperties(comparison: Comparison): Incompatibility[] {
  const { reader, writers } = comparison;
  const { patternProperties = {}, additionalProperties = true, propertyNames = true } = reader;
  const fits = (schema: Node, written: Node): boolean => comparison.member(schema, [written], "*").length === 0;
  const fitsAll = (schema: Node, except: readonly string[]): boolean =>
    [{}, ...writers].some(
      (writer: Keywords) =>
        fits(schema, writer.additionalProperties ?? true) &&
        Object.entries(writer.patternProperties ?? {}).every(
          ([key, written]) => except.includes(key) || fits(schema, written),
        ),
    );
  const reasons = Object.entries(patternProperties).flatMap(([key, schema]) => {
    const written = valuesOf(comparison, "patternProperties").flatMap((all) =>
      Object.hasOwn(all, key) ? [all[key] ?? true] : [],
    );
    if (written.length > 0) return comparison.member(schema, written, key);
    return fitsAll(schema, [])
      ? []
      : reason(comparison, "PATTERN_PROPERTY_ADDED", "the writer allows other values for such properties", key);
  });
  if (!comparison.isLenient && !fitsAll(additionalProperties, Object.keys(patternProperties))) {
    const rule = `ADDITIONAL_PROPERTIES_${additionalProperties === false ? "REMOVED" : "NARROWED"}`;
    pushAll(reasons, reason(comparison, rule, "the writer allows further properties that the reader rejects"));
  }
  if (comparison.member(propertyNames, [STRING, ...valuesOf(comparison, "propertyNames")], "*").length > 0)
    pushAll(reasons, reason(comparison, "PROPERTY_NAMES_NARROWED", "the writer allows names that the reader rejects"));
  return reasons;
}

function required(comparison: Comparison): Incompatibility[] {
  const { reader, writers, allowsExceptions } = comparison;
  const present = new Set(valuesOf(comparison, "required").flat());
  const isPossible = (name: string): boolean =>
    !writers.some((writer) => propertySchemas(writer, name).includes(false));
  const hasDefault = (name: string): boolean =>
    allowsExceptions &&
    flatten([reader.properties?.[name] ?? true]).some(
      (schema) => typeof schema === "object" && schema.default === true,
    );
  const dependent = <T>(all: Record<string, T> | undefined): [string, T][] =>
    Object.entries(all ?? {}).filter(([name]) => isPossible(name));
  return [
    ...(reader.required ?? [])
      .filter((name) => !present.has(name) && !hasDefault(name))
      .flatMap((name) =>
        reason(
          comparison,
          "REQUIRED_ATTRIBUTE_ADDED",
          "the reader requires this property without a default, and the writer does not",
          name,
        ),
      ),
    ...dependent(reader.dependentRequired).flatMap(([name, needed]) => {
      const written = valuesOf(comparison, "dependentRequired").flatMap((all) => all[name] ?? []);
      const missing = needed.filter((one) => one !== name && !present.has(one) && !written.includes(one));
      if (missing.length === 0) return [];
      return reason(
        comparison,
        `DEPENDENCY_ARRAY_${written.length === 0 ? "ADDED" : "EXTENDED"}`,
        `with this property, only the reader requires ${someOf(missing)}`,
        name,
      );
    }),
    ...dependent(reader.dependentSchemas).flatMap(([name, schema]) => {
      const written = valuesOf(comparison, "dependentSchemas").flatMap((all) => all[name] ?? []);
      const found = comparison.same(schema, written);
      if (found.length === 0 || written.length > 0) return found;
      return reason(
        comparison,
        "DEPENDENCY_SCHEMA_ADDED",
        "with this property, only the reader applies a further schema",
        name,
      );
    }),
  ];
}
