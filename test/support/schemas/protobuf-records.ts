import type { Pick } from "./related.ts";

const SIGNED = [1, -1, 300, 0, -2147483648];
const UNSIGNED = [1, 2, 300, 0, 4294967295];
const SCALARS = {
  int32: SIGNED,
  sint32: SIGNED,
  sfixed32: SIGNED,
  uint32: UNSIGNED,
  fixed32: UNSIGNED,
  int64: [...SIGNED, "-9223372036854775808"],
  sint64: [...SIGNED, "9223372036854775807"],
  sfixed64: SIGNED,
  uint64: [...UNSIGNED, "18446744073709551615"],
  fixed64: UNSIGNED,
  float: [1.5, 0.1, "NaN"],
  double: [1.5, -1e100],
  bool: [true, false],
  string: ["800801", "", "订单", "\b\x01"],
  bytes: ["CAE=", "/w==", "CgU="],
  E: ["B", "A"],
};

/** A schema, and a value of its first message. Each field's name starts with its type. */
export function protobufRecord(pick: Pick): { schema: string; value: object } {
  const isProto2 = pick([false, true]);
  const message = (name: string, nested: object[]) => {
    const value = {};
    const fields = [1, 2, pick([3, 4, 20])].map((number) => {
      const [type, values] = pick([...Object.entries(SCALARS), ...nested.map((one) => ["Inner", [one, {}]] as const)]);
      const [field, first, second] = [`${type.toLowerCase()}_${number}`, pick(values), pick(values)];
      const shape = pick(["single", "single", "list", "map", "oneof"]);
      // Java's dynamic messages differ from its generated ones for a closed enum in a map.
      const isMap = shape === "map" && !(isProto2 && type === "E");
      const key = pick(["string", "int32"]);
      value[field] = isMap ? { 7: first } : shape === "list" ? [first, second] : first;
      if (isMap) return `map<${key}, ${type}> ${field} = ${number};`;
      if (shape === "oneof") return `oneof choice${number} { ${type} ${field} = ${number}; }`;
      return `${shape === "list" ? "repeated" : isProto2 ? "optional" : ""} ${type} ${field} = ${number};`;
    });
    return { text: `message ${name} { ${fields.join(" ")} }`, value };
  };
  const inner = message("Inner", []);
  const outer = message("Outer", Array(6).fill(inner.value));
  const schema = `syntax = "proto${isProto2 ? 2 : 3}"; ${outer.text} ${inner.text} enum E { A = 0; B = ${pick([1, 2])}; }`;
  return { schema, value: outer.value };
}
