import type { Pick } from "./related.ts";

const PRIMITIVES = ["int", "long", "float", "double", "string", "bytes", "boolean", "null"];

interface Built {
  readonly json: unknown;
  /** What a union calls it. */
  readonly name: string;
  /** A valid default, if one is easy to give. */
  readonly value?: unknown;
}

/** A valid schema with namespaces, aliases, defaults, unions and recursion. */
export function avroSchema(pick: Pick): unknown {
  const defined: string[] = [];

  function named(type: string, letter: string): { json: object; name: string } {
    let name = `${pick(["a", "a", "a", "b"])}.${letter}${pick(["", "", "", "x"])}`;
    while (defined.includes(name)) name += "_";
    defined.push(name);
    return { name, json: { type, name, ...pick([{}, {}, { aliases: [`a.${letter}`, `${letter}x`] }]) } };
  }

  function record(depth: number): Built {
    const { json, name } = named("record", "R");
    const fields = ["a", "b", "c"].flatMap((letter) => {
      if (pick([true, false, false, false])) return [];
      const [fieldName, hasDefault] = [pick([letter, letter, letter, `${letter}2`]), pick([true, false])];
      // Java throws if a field matches two of the writer, so no alias is ambiguous.
      const aliases = pick([{}, {}, { aliases: [fieldName === letter ? `${letter}2` : letter] }]);
      const { json: type, value } = build(depth + 1, true);
      return [{ name: fieldName, type, ...aliases, ...(hasDefault && value !== undefined && { default: value }) }];
    });
    return { name, json: { ...json, fields } };
  }

  function build(depth: number, mayBeUnion: boolean): Built {
    const kind =
      depth > 3
        ? "primitive"
        : pick(["primitive", "primitive", "union", "record", "enum", "fixed", "array", "map", "named"]);
    if (kind === "record") return record(depth);
    if (kind === "named" && defined.length > 0) {
      const name = pick(defined);
      return { name, json: name };
    }
    if (kind === "enum") {
      const { json, name } = named("enum", "E");
      return {
        name,
        value: "A",
        json: { ...json, symbols: pick([["A"], ["A", "B"], ["C", "B", "A"]]), ...pick([{}, {}, { default: "A" }]) },
      };
    }
    if (kind === "fixed") {
      const { json, name } = named("fixed", "F");
      return { name, json: { ...json, size: pick([1, 2]) } };
    }
    if (kind === "array") return { name: kind, value: [], json: { type: kind, items: build(depth + 1, true).json } };
    if (kind === "map") return { name: kind, value: {}, json: { type: kind, values: build(depth + 1, true).json } };
    if (kind === "union" && mayBeUnion) {
      const first = build(depth + 1, false);
      const others = pick([["null"], ["null", "long"], ["string", "double"], ["int"], []]).filter(
        (one) => one !== first.name,
      );
      const last = pick([false, false, true]) ? [record(depth + 1).json] : [];
      return { ...first, json: [first.json, ...others, ...last] };
    }
    const name = pick(PRIMITIVES);
    const value = name === "null" ? null : name === "boolean" ? true : name === "string" || name === "bytes" ? "" : 1;
    return { name, value, json: name === "int" ? pick([name, { type: name, logicalType: "date" }]) : name };
  }

  return pick([true, true, false]) ? record(0).json : build(0, true).json;
}
