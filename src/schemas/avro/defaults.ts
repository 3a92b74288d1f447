import { digitsOf, excerpt, isObject, own, type Json } from "../exact-json.ts";
import { typeName, type AvroField, type AvroType } from "./model.ts";

/** Why the field's default can't stand in for a value, or undefined if it can. Registries accept such defaults. */
export function defaultProblem(field: AvroField): string | undefined {
  const value = field.json["default"];
  if (value === undefined) return "no default";
  return hasValidDefault(field, [])
    ? undefined
    : `the default ${excerpt(value)}, which is not a valid ${typeName(field.type)}`;
}

/** `outer` are the fields whose defaults need this one. */
function hasValidDefault(field: AvroField, outer: readonly AvroField[]): boolean {
  const value = field.json["default"];
  return value !== undefined && !outer.includes(field) && isDefault(field.type, value, [...outer, field]);
}

function isDefault(type: AvroType, value: Json, outer: readonly AvroField[]): boolean {
  switch (type.kind) {
    case "null":
      return value === null;
    case "boolean":
      return typeof value === "boolean";
    case "int":
    case "long": {
      const digits = digitsOf(value) ?? "";
      return (
        /^-?\d{1,19}$/.test(digits) && BigInt.asIntN(type.kind === "int" ? 32 : 64, BigInt(digits)) === BigInt(digits)
      );
    }
    case "float":
    case "double":
      return digitsOf(value) !== undefined || value === "NaN" || value === "Infinity" || value === "-Infinity";
    case "string":
    case "bytes":
    case "fixed":
      return typeof value === "string";
    case "enum":
      return typeof value === "string" && type.symbols.includes(value);
    case "array":
      return Array.isArray(value) && value.every((item) => isDefault(type.element, item, outer));
    case "map":
      return isObject(value) && Object.values(value).every((item) => isDefault(type.element, item, outer));
    case "union":
      return type.branches.some((branch) => isDefault(branch, value, outer));
    case "record":
      return (
        isObject(value) &&
        type.fields.every((field) => {
          const item = own(value, field.name);
          return item === undefined ? hasValidDefault(field, outer) : isDefault(field.type, item, outer);
        })
      );
  }
}
