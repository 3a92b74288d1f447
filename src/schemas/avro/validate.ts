import avsc from "avsc/etc/browser/avsc-types.js";
import { toError } from "../../lib/error.ts";
import { invalidSchema, type Strictness } from "../types.ts";
import { defaultProblem } from "./defaults.ts";
import { simpleName, typeName, type AvroType, type NamedType } from "./model.ts";

/**
 * Checks a new schema against the specification. avsc gets each declaration alone, so that an error has a place. It
 * does not get the defaults, because it rounds long ones and allows only a union's first branch.
 */
export function validateAvro(root: AvroType, known: Iterable<NamedType>, strictness: Strictness): void {
  const seen = new Set<AvroType>(known);

  function visit(type: AvroType, outer: string): void {
    if (seen.has(type)) return;
    seen.add(type);
    const place = "name" in type ? `${type.kind} ${type.name}` : outer;
    if ("name" in type) check(place, declaration(type, strictness === "lenient" ? simpleName(type.name) : type.name));
    if ("element" in type) visit(type.element, place);
    if (type.kind === "union") {
      const names = new Set<string>();
      for (const branch of type.branches) {
        if (branch.kind === "union") throw invalidSchema(place, "a union cannot directly contain a union");
        if (names.has(typeName(branch))) throw invalidSchema(place, `the union has ${typeName(branch)} twice`);
        names.add(typeName(branch));
        visit(branch, place);
      }
    }
    if (type.kind !== "record") return;
    for (const field of type.fields) {
      const at = `field ${type.name}.${field.name}`;
      visit(field.type, at);
      if (strictness !== "strict" || field.json["default"] === undefined) continue;
      const problem = defaultProblem(field);
      if (problem !== undefined) throw invalidSchema(at, `it has ${problem}`);
    }
  }

  visit(root, "the top level");
}

function declaration(type: NamedType, name: string): object {
  if (type.kind === "fixed") return { type: "fixed", name, size: type.size };
  if (type.kind === "enum")
    return { type: "enum", name, symbols: type.symbols.map(safe), default: safe(type.json["default"]) };
  const fields = type.fields.map(({ name: field, json: { order } }) => ({
    name: field,
    type: "null",
    order: typeof order === "string" ? order.toLowerCase() : undefined,
  }));
  return { type: "record", name, fields };
}

/** avsc takes a symbol such as toString for a duplicate. */
function safe(symbol: unknown): unknown {
  return typeof symbol === "string" && symbol in {} ? `${symbol}_` : symbol;
}

function check(place: string, schema: object): void {
  try {
    avsc.Type.forSchema(schema, { registry: Object.create(null) as object });
  } catch (error) {
    throw invalidSchema(place, toError(error).message.slice(0, 200));
  }
}
