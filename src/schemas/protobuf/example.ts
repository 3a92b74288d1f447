import { ScalarType, type DescField, type DescMessage } from "@bufbuild/protobuf";
import { isWrapperDesc } from "@bufbuild/protobuf/wkt";
import { exampleTime } from "../times.ts";
import { SCHEMA_LIMITS } from "../types.ts";

/** Messages whose JSON is not an object of their fields. */
const SPECIAL = new Map<string, unknown>([
  ["google.protobuf.Timestamp", exampleTime("timestamp")],
  ["google.protobuf.Duration", "0s"],
  ["google.protobuf.FieldMask", ""],
  ["google.protobuf.Any", {}],
  ["google.protobuf.Struct", {}],
  ["google.protobuf.Value", ""],
  ["google.protobuf.ListValue", []],
  ["confluent.type.Decimal", "0"],
]);

/** It has the first field of each oneof, and no message that contains itself. */
export function protobufExample(root: DescMessage): unknown {
  let values = 0;
  function message(type: DescMessage, outer: readonly DescMessage[]): unknown {
    if (isWrapperDesc(type)) return scalarExample(type.fields[0].scalar);
    if (SPECIAL.has(type.typeName)) return SPECIAL.get(type.typeName);
    if (outer.includes(type) || values > SCHEMA_LIMITS.exampleValues) return undefined;
    const fields = type.fields.filter((one) => one.oneof === undefined || one.oneof.fields[0] === one);
    return Object.fromEntries(fields.map((one) => [one.name, field(one, [...outer, type])]));
  }

  function field(declared: DescField, outer: readonly DescMessage[]): unknown {
    values++;
    if (declared.fieldKind === "map") return {};
    const item = declared.message
      ? message(declared.message, outer)
      : (declared.enum?.values[0]?.name ?? scalarExample(declared.scalar));
    return declared.fieldKind === "list" && item !== undefined ? [item] : item;
  }
  return message(root, []);
}

function scalarExample(type: ScalarType | undefined): unknown {
  if (type === ScalarType.BOOL) return false;
  return type === ScalarType.STRING || type === ScalarType.BYTES ? "" : 0;
}
