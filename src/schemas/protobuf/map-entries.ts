import { clone, create } from "@bufbuild/protobuf";
import {
  DescriptorProtoSchema,
  FileDescriptorProtoSchema,
  type DescriptorProto,
  type FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";
import { join, mapEntryName, scopes } from "./descriptors.ts";
import { isMapEntry } from "./options.ts";

/**
 * A map's entry type that precedes a nested message is part of that message's index. Java with `normalize.schemas=true`
 * skips entries when it counts, also in a schema that it got from the registry, and readers do not. A normalized text
 * therefore has `map<…>`, and an empty message at the entry's index, which everyone counts.
 */

const SUFFIX = "_IndexPlaceholder";

function messagesOf(file: FileDescriptorProto): DescriptorProto[] {
  return scopes(file).flatMap(({ messages }) => messages);
}

export function moveEntriesLast(file: FileDescriptorProto): void {
  for (const { nestedType } of messagesOf(file))
    nestedType.sort((a, b) => Number(isMapEntry(a)) - Number(isMapEntry(b)));
}

/** `source` has full type names. */
export function withPlaceholders(source: FileDescriptorProto): FileDescriptorProto {
  const file = clone(FileDescriptorProtoSchema, source);
  for (const { nestedType, field } of messagesOf(file)) {
    const lastDeclared = nestedType.findLastIndex((one) => !isMapEntry(one));
    for (const [index, entry] of nestedType.slice(0, lastDeclared + 1).entries()) {
      const map = isMapEntry(entry) ? field.find(({ typeName }) => typeName.endsWith(`.${entry.name}`)) : undefined;
      const name = map && mapEntryName(map.name) + SUFFIX;
      if (name === undefined || nestedType.some((one) => one.name === name)) continue;
      nestedType[index] = create(DescriptorProtoSchema, { name });
      nestedType.push(entry);
    }
  }
  return file;
}

/** Puts each entry back at the index of its placeholder, with the full name that it had when it was normalized. */
export function replacePlaceholders(file: FileDescriptorProto): void {
  for (const { name: scope, messages } of scopes(file))
    for (const message of messages) {
      const entries = new Map(message.nestedType.filter(isMapEntry).map((one) => [one.name + SUFFIX, one]));
      for (const [index, { name, field }] of message.nestedType.entries()) {
        const entry = field.length === 0 ? entries.get(name) : undefined;
        if (entry === undefined) continue;
        message.nestedType[index] = entry;
        for (const map of message.field)
          if (map.typeName === entry.name) map.typeName = `.${join(scope, message.name)}.${entry.name}`;
      }
      message.nestedType = [...new Set(message.nestedType)];
    }
}
