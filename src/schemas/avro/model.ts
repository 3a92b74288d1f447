import type { JsonObject } from "../exact-json.ts";

export const PRIMITIVES = ["null", "boolean", "int", "long", "float", "double", "bytes", "string"] as const;

/** `json` is the object that declares a type or field, with its documentation and custom properties. */
interface Declared {
  readonly json: JsonObject;
}
interface Named extends Declared {
  /** With the namespace, as are the aliases. */
  readonly name: string;
  readonly aliases: readonly string[];
}
export interface AvroField extends Named {
  readonly type: AvroType;
}
export type NamedType =
  | (Named & { readonly kind: "record"; readonly fields: AvroField[] })
  | (Named & { readonly kind: "enum"; readonly symbols: readonly string[] })
  | (Named & { readonly kind: "fixed"; readonly size: number });
export type AvroType =
  | NamedType
  | (Declared & { readonly kind: (typeof PRIMITIVES)[number] })
  | (Declared & { readonly kind: "array" | "map"; readonly element: AvroType })
  | (Declared & { readonly kind: "union"; readonly branches: readonly AvroType[] });
export type AvroOf<Kind extends AvroType["kind"]> = AvroType & { readonly kind: Kind };

export function simpleName(name: string): string {
  return name.slice(name.lastIndexOf(".") + 1);
}

export function namespaceOf(name: string): string {
  return name.slice(0, Math.max(name.lastIndexOf("."), 0));
}

/** What a union calls the type. */
export function typeName(type: AvroType): string {
  return "name" in type ? type.name : type.kind;
}
