import {
  create,
  createRegistry,
  fromBinary,
  getExtension,
  hasExtension,
  isMessage,
  setExtension,
  toBinary,
  type DescMessage,
  type Message,
  type Registry,
} from "@bufbuild/protobuf";
import { isReflectMessage, reflect, type ReflectMessage } from "@bufbuild/protobuf/reflect";
import { BytesValueSchema, type Any } from "@bufbuild/protobuf/wkt";
import { SCHEMA_LIMITS } from "../types.ts";
import type { KnownFields } from "./known-fields.ts";

/**
 * The library prints no message with an Any that it can't unpack. Such an Any is repacked as bytes, with a mark after
 * its type URL, and gets the URL back in the JSON.
 */

const ANY = "google.protobuf.Any";
const MARK = `\0/${BytesValueSchema.typeName}`;

/** Changes `message`, and returns the registry to print it with. */
export function repackUnknown(type: DescMessage, message: Message, registry: Registry, known: KnownFields): Registry {
  if (registry.getMessage(ANY) === undefined) return registry;
  let isRepacked = false;

  function visit(outer: ReflectMessage, depth: number): void {
    if (outer.desc.typeName === ANY) return repack(outer.message as Any, depth);
    for (const field of outer.fields) {
      if (field.message === undefined || !outer.isSet(field)) continue;
      const values: Iterable<unknown> =
        field.fieldKind === "map"
          ? outer.get(field).values()
          : field.fieldKind === "list"
            ? outer.get(field)
            : [outer.get(field)];
      for (const inner of values) if (isReflectMessage(inner)) visit(inner, depth + 1);
    }
    for (const number of new Set(outer.getUnknown()?.map(({ no }) => no))) {
      const extension = registry.getExtensionFor(outer.desc, number);
      if (extension?.message === undefined || !hasExtension(outer.message, extension)) continue;
      const value = getExtension(outer.message, extension);
      for (const inner of [value].flat())
        if (isMessage(inner, extension.message)) visit(reflect(extension.message, inner), depth + 1);
      if (isRepacked) setExtension(outer.message, extension, value);
    }
  }

  function repack(any: Any, depth: number): void {
    if (any.typeUrl === "" && any.value.length === 0) return;
    const inner = depth < SCHEMA_LIMITS.depth / 2 ? unpacked(any) : undefined;
    const innerType = inner && registry.getMessage(inner.$typeName);
    if (inner !== undefined && innerType !== undefined) {
      visit(reflect(innerType, inner), depth + 1);
      if (isRepacked) any.value = toBinary(innerType, inner);
      return;
    }
    isRepacked = true;
    any.typeUrl += MARK;
    any.value = toBinary(BytesValueSchema, create(BytesValueSchema, { value: any.value }));
  }

  /** Undefined if the type is unknown, or the bytes are not of that type. */
  function unpacked({ typeUrl, value }: Any): Message | undefined {
    const innerType = registry.getMessage(typeUrl.slice(typeUrl.lastIndexOf("/") + 1));
    if (innerType === undefined) return undefined;
    try {
      const bytes = known.of(innerType, value);
      isRepacked ||= bytes !== value;
      return fromBinary(innerType, bytes);
    } catch {
      return undefined;
    }
  }

  visit(reflect(type, message), 0);
  return isRepacked ? createRegistry(registry, BytesValueSchema) : registry;
}

/** The JSON for an Any that was repacked. Undefined for any other. */
export function unknownAny(url: string, json: object): object | undefined {
  if (!url.endsWith(MARK)) return undefined;
  return { "@type": url.slice(0, -MARK.length), base64: (json as { value?: string }).value };
}
