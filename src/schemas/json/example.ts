import { SCHEMA_LIMITS } from "../types.ts";
import type { Keywords, Node } from "./node.ts";

/** A value of the right shape. It may still break a rule such as `pattern`. */
export function jsonExample(root: Node): unknown {
  let values = 0;
  function example(node: Node | undefined, outer: readonly Node[]): unknown {
    if (node === undefined || node === false || ++values > SCHEMA_LIMITS.exampleValues) return undefined;
    const parts = partsOf(node);
    if (parts.some((part) => outer.includes(part))) return undefined;
    const inner = (child: Node | undefined): unknown => example(child, [...outer, ...parts]);
    const keyword = <Name extends keyof Keywords>(name: Name): Keywords[Name] | undefined =>
      parts.find((part) => name in part)?.[name];
    const allowed = keyword("enum");
    if (allowed !== undefined) return allowed[0];
    const types = keyword("type") ?? ["object"];
    switch (types.find((type) => type !== "null") ?? "null") {
      case "null":
        return null;
      case "boolean":
        return false;
      case "integer":
      case "number":
        return keyword("minimum") ?? (keyword("exclusiveMinimum") ?? -1) + 1;
      case "string":
        return "";
      case "array":
        return (keyword("prefixItems") ?? [keyword("items")]).map(inner).filter((item) => item !== undefined);
      case "object":
        return Object.fromEntries([
          ...parts.flatMap(({ required = [] }) => required.map((name) => [name, null])),
          ...parts
            .flatMap(({ properties = {} }) => Object.entries(properties))
            .map(([name, child]) => [name, inner(child)]),
        ]);
    }
  }
  return example(root, []) ?? null;
}

/** The schemas that apply to one value, with the first branch of each choice. */
function partsOf(node: Node): Keywords[] {
  const parts = new Set<Node | undefined>([node]);
  for (const part of parts)
    if (typeof part === "object")
      for (const next of [...(part.allOf ?? []), part.anyOf?.[0], part.oneOf?.[0]]) parts.add(next);
  return [...parts].filter((part) => typeof part === "object");
}
