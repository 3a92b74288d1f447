import { maxOf } from "../../lib/collections/lists.ts";
import { flatten, inPlace, type Keywords, type Node } from "./node.ts";

/** Which schemas apply to a property or an item. */

export function propertySchemas(node: Keywords, name: string): Node[] {
  const { properties, patternProperties = {}, additionalProperties } = node;
  const matches = Object.entries(patternProperties).filter(([pattern]) => matchesPattern(pattern, name));
  const named = properties !== undefined && Object.hasOwn(properties, name) ? properties[name] : undefined;
  const found = [...(named === undefined ? [] : [named]), ...matches.map(([, schema]) => schema)];
  return found.length > 0 || additionalProperties === undefined ? found : [additionalProperties];
}

function matchesPattern(pattern: string, name: string): boolean {
  try {
    return new RegExp(pattern, "u").test(name);
  } catch {
    return new RegExp(pattern).test(name);
  }
}

export function itemSchema({ prefixItems, items = true }: Keywords, index: number): Node {
  return prefixItems?.[index] ?? items;
}

const closures = new WeakMap<Keywords, { closure: Keywords; isExact: boolean }>();

/**
 * `unevaluatedProperties` and `unevaluatedItems`, said with `additionalProperties` and `items`. Where it depends on the
 * value what is evaluated, the result is stricter than the original, and not exact.
 */
export function closureOf(node: Keywords): { closure: Keywords; isExact: boolean } | undefined {
  const { unevaluatedProperties, unevaluatedItems } = node;
  if (unevaluatedProperties === undefined && unevaluatedItems === undefined) return undefined;
  const known = closures.get(node);
  if (known !== undefined) return known;
  const parts = flatten([node]).filter((part) => typeof part === "object");
  const open = (key: "properties" | "patternProperties"): Record<string, Node> =>
    Object.fromEntries(parts.flatMap((part) => Object.keys(part[key] ?? {})).map((name) => [name, true]));
  const closure: Keywords = {};
  const inner = parts.filter((part) => part !== node);
  if (
    unevaluatedProperties !== undefined &&
    parts.every((part) => part.additionalProperties === undefined) &&
    inner.every((part) => part.unevaluatedProperties === undefined)
  )
    Object.assign(closure, {
      properties: open("properties"),
      patternProperties: open("patternProperties"),
      additionalProperties: unevaluatedProperties,
    });
  if (
    unevaluatedItems !== undefined &&
    parts.every((part) => part.items === undefined) &&
    inner.every((part) => part.unevaluatedItems === undefined)
  ) {
    const length = maxOf(parts.map((part) => part.prefixItems?.length ?? 0));
    Object.assign(closure, { prefixItems: Array.from({ length }, () => true), items: unevaluatedItems });
  }
  const isExact = parts.every(
    (part) => inPlace(part).length === (part.allOf?.length ?? 0) && part.contains === undefined,
  );
  closures.set(node, { closure, isExact });
  return { closure, isExact };
}
