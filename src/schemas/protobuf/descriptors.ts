import type { DescMessage, Message } from "@bufbuild/protobuf";
import {
  EnumOptionsSchema,
  EnumValueOptionsSchema,
  FieldDescriptorProto_Type as FieldType,
  FieldOptionsSchema,
  FileOptionsSchema,
  MessageOptionsSchema,
  MethodOptionsSchema,
  OneofOptionsSchema,
  ServiceOptionsSchema,
  type DescriptorProto,
  type EnumDescriptorProto,
  type FieldDescriptorProto,
  type FileDescriptorProto,
  type UninterpretedOption,
} from "@bufbuild/protobuf/wkt";

/**
 * A schema is held as a file descriptor in two states, as in protoc. Unlinked, it has type names as they were written,
 * and options as text in `uninterpretedOption`. That is what is printed. `link.ts` resolves both.
 */

export const FIELD_NUMBER_MAX = 2 ** 29 - 1;

/** A registry does not know a schema's file name. This is what Confluent's Java library puts into descriptors. */
export const FILE_NAME = "default";

const NAMED_TYPES = [FieldType.MESSAGE, FieldType.ENUM, FieldType.GROUP];
export const SCALARS = new Map(
  Object.values(FieldType)
    .filter((type): type is FieldType => typeof type === "number" && !NAMED_TYPES.includes(type))
    .map((type) => [FieldType[type].toLowerCase(), type]),
);

export function join(scope: string, name: string): string {
  return scope === "" ? name : `${scope}.${name}`;
}

export function camelCase(name: string): string {
  return name.replace(/_+(.?)/g, (_, next: string) => next.toUpperCase());
}

export function mapEntryName(field: string): string {
  return `${camelCase(`_${field}`)}Entry`;
}

export interface Scope {
  readonly name: string;
  readonly messages: readonly DescriptorProto[];
  readonly enums: readonly EnumDescriptorProto[];
  /** With the extensions that are declared here. */
  readonly fields: readonly FieldDescriptorProto[];
}

/** The file's top level, and each of its messages. */
export function scopes(file: FileDescriptorProto): Scope[] {
  const all: Scope[] = [
    { name: file.package, messages: file.messageType, enums: file.enumType, fields: file.extension },
  ];
  for (const scope of all)
    for (const { name, nestedType, enumType, field, extension } of scope.messages)
      all.push({
        name: join(scope.name, name),
        messages: nestedType,
        enums: enumType,
        fields: [...field, ...extension],
      });
  return all;
}

export interface OptionHolder {
  options?: (Message & { uninterpretedOption: UninterpretedOption[] }) | undefined;
}

/** Everything in the file that has options. `place` is its full name. */
export function optionHolders(
  file: FileDescriptorProto,
): { holder: OptionHolder; schema: DescMessage; place: string }[] {
  const of = (schema: DescMessage, scope: string, holders: readonly (OptionHolder & { name: string })[]) =>
    holders.map((holder) => ({ holder, schema, place: join(scope, holder.name) }));
  return [
    { holder: file, schema: FileOptionsSchema, place: file.package },
    ...of(ServiceOptionsSchema, file.package, file.service),
    ...file.service.flatMap(({ name, method }) => of(MethodOptionsSchema, join(file.package, name), method)),
    ...scopes(file).flatMap(({ name, messages, enums, fields }) => [
      ...of(MessageOptionsSchema, name, messages),
      ...messages.flatMap((message) => of(OneofOptionsSchema, join(name, message.name), message.oneofDecl)),
      ...of(FieldOptionsSchema, name, fields),
      ...of(EnumOptionsSchema, name, enums),
      ...enums.flatMap(({ value }) => of(EnumValueOptionsSchema, name, value)),
    ]),
  ].filter(({ holder }) => holder.options !== undefined);
}

/** What `name` may mean in `scope`, from the inside out. */
export function candidates(name: string, scope: string): string[] {
  if (name.startsWith(".")) return [name.slice(1)];
  const parts = scope === "" ? [] : scope.split(".");
  return [...parts.map((_, index) => join(parts.slice(0, parts.length - index).join("."), name)), name];
}
