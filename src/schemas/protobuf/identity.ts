import { clone, type Registry } from "@bufbuild/protobuf";
import {
  FieldDescriptorProto_Type as FieldType,
  FileDescriptorProtoSchema,
  type FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";
import { optionHolders, scopes } from "./descriptors.ts";
import { interpretOptions, isCustom, setOptions, writeOptions, writtenOptions } from "./options.ts";
import type { WrittenOption } from "./tokens.ts";

/** A copy of an unlinked descriptor with one spelling and order for its options and defaults. */
export function respelled(source: FileDescriptorProto, registry: Registry, isNormalized: boolean): FileDescriptorProto {
  const file = clone(FileDescriptorProtoSchema, source);
  const undeclared = interpretOptions(file, registry, false);
  writeOptions(file, registry);
  for (const { holder } of optionHolders(file)) {
    const options = [...writtenOptions(holder), ...(undeclared.get(holder) ?? []).map(inDoubleQuotes)];
    setOptions(
      holder,
      options.toSorted((a, b) => Number(a.name > b.name) - Number(a.name < b.name)),
    );
  }
  if (isNormalized)
    for (const { value } of scopes(file).flatMap(({ enums }) => enums))
      value.sort((a, b) => a.number - b.number || (a.name < b.name ? -1 : 1));
  for (const field of scopes(file).flatMap(({ fields }) => fields)) {
    const number = field.defaultValue === "" ? NaN : Number(field.defaultValue);
    if (!Number.isFinite(number) || (field.type !== FieldType.FLOAT && field.type !== FieldType.DOUBLE)) continue;
    const value = field.type === FieldType.FLOAT ? Math.fround(number) : number;
    field.defaultValue = Object.is(value, -0) ? "-0" : String(value);
  }
  return file;
}

function inDoubleQuotes({ name, value }: WrittenOption): WrittenOption {
  const quoted = (literal: string): string =>
    `"${literal.slice(1, -1).replace(/\\.|"/g, (part) => (part === '"' ? '\\"' : part === "\\'" ? "'" : part))}"`;
  return { name, value: value.replace(/"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/g, quoted) };
}

export function withoutCustomOptions(source: FileDescriptorProto): FileDescriptorProto {
  const file = clone(FileDescriptorProtoSchema, source);
  for (const { holder } of optionHolders(file))
    setOptions(
      holder,
      writtenOptions(holder).filter((option) => !isCustom(option)),
    );
  return file;
}

export function withoutExtensions(source: FileDescriptorProto): FileDescriptorProto {
  const file = withoutCustomOptions(source);
  file.extension = [];
  for (const message of scopes(file).flatMap(({ messages }) => messages))
    Object.assign(message, { extension: [], extensionRange: [] });
  return file;
}
