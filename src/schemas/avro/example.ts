import { decimalText } from "../decimal.ts";
import { jsonNumber, type Json } from "../exact-json.ts";
import { exampleTime } from "../times.ts";
import { SCHEMA_LIMITS } from "../types.ts";
import { typeName, type AvroType } from "./model.ts";
import { decimalOf, isBinaryUuid, isTagged, timeTypeOf } from "./values.ts";

const NIL_UUID = "00000000-0000-0000-0000-000000000000";

/** Optional fields and collections are filled in too, unless a type would then contain itself. */
export function avroExample(root: AvroType): Json {
  let values = 0;
  function example(type: AvroType, outer: readonly AvroType[]): Json {
    values++;
    const fits = (inner: AvroType): boolean => values < SCHEMA_LIMITS.exampleValues && !outer.includes(inner);
    switch (type.kind) {
      case "null":
        return null;
      case "boolean":
        return false;
      case "int":
      case "long":
      case "float":
      case "double": {
        const time = timeTypeOf(type);
        return time === undefined ? jsonNumber(0) : exampleTime(time);
      }
      case "string":
        return type.json["logicalType"] === "uuid" ? NIL_UUID : "";
      case "bytes":
      case "fixed": {
        if (isBinaryUuid(type)) return NIL_UUID;
        const decimal = decimalOf(type);
        if (decimal !== undefined) return decimalText(Buffer.of(0), decimal.scale);
        const size = type.kind === "fixed" ? Math.min(type.size, SCHEMA_LIMITS.exampleValues) : 0;
        return Buffer.alloc(size).toString("base64");
      }
      case "enum":
        return type.symbols[0] ?? "";
      case "array":
        return fits(type.element) ? [example(type.element, outer)] : [];
      case "map":
        return fits(type.element) ? { key: example(type.element, outer) } : {};
      case "record":
        if (!fits(type)) return {};
        return Object.fromEntries(type.fields.map((field) => [field.name, example(field.type, [...outer, type])]));
      case "union": {
        const branch = type.branches.find((one) => one.kind !== "null" && fits(one));
        if (branch === undefined) return null;
        return isTagged(type) ? { [typeName(branch)]: example(branch, outer) } : example(branch, outer);
      }
    }
  }
  return example(root, []);
}
