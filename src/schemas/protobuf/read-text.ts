import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { fromText } from "@bufbuild/protobuf/txtpb";
import {
  BytesValueSchema,
  Edition,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as FieldType,
  FileDescriptorProtoSchema,
  SymbolVisibility,
  type DescriptorProtoSchema,
  type EnumDescriptorProtoSchema,
  type FieldDescriptorProtoSchema,
  type FileDescriptorProto,
  type ServiceDescriptorProtoSchema,
} from "@bufbuild/protobuf/wkt";
import protobuf from "protobufjs";
import { toError } from "../../lib/error.ts";
import { invalidSchema } from "../types.ts";
import { mapEntryName, SCALARS } from "./descriptors.ts";
import { uninterpreted } from "./options.ts";
import { liftOptions, type WrittenOption } from "./tokens.ts";

type MessageInit = MessageInitShape<typeof DescriptorProtoSchema>;
type FieldInit = MessageInitShape<typeof FieldDescriptorProtoSchema>;
type Lifted = readonly WrittenOption[];

const EDITIONS: Readonly<Record<string, Edition>> = { 2023: Edition.EDITION_2023, 2024: Edition.EDITION_2024 };

/** The unlinked descriptor of a .proto file. */
export function readText(text: string): FileDescriptorProto {
  const { source, options: lifted, syntax, imports } = liftOptions(text);
  const edition = Object.hasOwn(EDITIONS, syntax) ? EDITIONS[syntax] : undefined;
  if (edition === undefined && syntax !== "proto2" && syntax !== "proto3")
    throw invalidSchema("syntax", `expected proto2, proto3, or the edition 2023 or 2024, not "${syntax.slice(0, 20)}"`);
  const { root, package: name } = parse(source);
  const top = name === undefined ? root : root.define(name);
  const needed = imports.filter(({ modifier }) => modifier !== "option");
  const indexes = (wanted: string): number[] => needed.flatMap(({ modifier }, at) => (modifier === wanted ? [at] : []));
  const { nestedType, enumType, extension } = members(top, lifted);
  return create(FileDescriptorProtoSchema, {
    ...(name === undefined ? {} : { package: name }),
    ...(edition === undefined ? { syntax } : { syntax: "editions", edition }),
    dependency: needed.map((one) => one.name),
    publicDependency: indexes("public"),
    weakDependency: indexes("weak"),
    messageType: nestedType,
    enumType,
    extension,
    service: top.nestedArray.filter((one) => one instanceof protobuf.Service).map((one) => service(one, lifted)),
    ...options(written({ ...root.options, ...top.options }, lifted)),
  });
}

function parse(source: string): protobuf.IParserResult {
  try {
    return protobuf.parse(source, { keepCase: true });
  } catch (error) {
    const text = toError(error).message;
    const [, problem = text, place = ""] = /^(.*) \((line \d+)\)$/s.exec(text) ?? [];
    throw invalidSchema(place, problem.slice(0, 200));
  }
}

function written(placeholders: object | undefined, lifted: Lifted): WrittenOption[] {
  return Object.keys(placeholders ?? {}).flatMap((key) =>
    /^o\d+$/.test(key) ? (lifted[Number(key.slice(1))] ?? []) : [],
  );
}

function options(list: readonly WrittenOption[]) {
  return list.length === 0 ? {} : { options: { uninterpretedOption: list.map(uninterpreted) } };
}

function members({ nestedArray }: protobuf.NamespaceBase, lifted: Lifted) {
  return {
    nestedType: nestedArray.filter((one) => one instanceof protobuf.Type).map((one) => message(one, lifted)),
    enumType: nestedArray.filter((one) => one instanceof protobuf.Enum).map((one) => enumeration(one, lifted)),
    extension: nestedArray.filter((one) => one instanceof protobuf.Field).map((one) => field(one, lifted, [])),
  };
}

/** What messages and enums share. `past` is 1 where a range's end is exclusive. */
function declaration(type: protobuf.Type | protobuf.Enum, lifted: Lifted, past: number) {
  const reserved = (type.reserved as (number[] | string)[] | undefined) ?? [];
  const { visibility } = type as { visibility?: string };
  return {
    name: type.name,
    reservedName: reserved.filter((one) => typeof one === "string"),
    reservedRange: ranges(
      reserved.filter((one) => typeof one !== "string"),
      past,
    ),
    ...(typeof visibility === "string" && {
      visibility: visibility === "local" ? SymbolVisibility.VISIBILITY_LOCAL : SymbolVisibility.VISIBILITY_EXPORT,
    }),
    ...options(written(type.options, lifted)),
  };
}

function ranges(list: readonly number[][] | undefined, past: number): { start: number; end: number }[] {
  return (list ?? []).map(([start = 0, end = 0]) => {
    if (start > end || start < -(2 ** 31) || end + past >= 2 ** 31)
      throw invalidSchema(`${start} to ${end}`, "invalid range");
    return { start, end: end + past };
  });
}

function message(type: protobuf.Type, lifted: Lifted): MessageInit {
  // protobufjs adds a field to a message for each extension of it.
  const fields = type.fieldsArray.filter((one) => one.declaringField === null);
  const isSynthetic = (oneof: protobuf.OneOf): boolean => oneof.fieldsArray.some(isProto3Optional);
  const oneofs = type.oneofsArray
    .filter((oneof) => oneof.fieldsArray.every((one) => one.extend === undefined))
    .toSorted((a, b) => Number(isSynthetic(a)) - Number(isSynthetic(b)));
  const nested = members(type, lifted);
  return {
    ...declaration(type, lifted, 1),
    ...nested,
    // Records name a nested message by its index, and Confluent's serializers do not count implied map entries.
    nestedType: [
      ...nested.nestedType,
      ...fields.flatMap((one) => (one instanceof protobuf.MapField ? mapEntry(one) : [])),
    ],
    field: fields.map((one) => field(one, lifted, oneofs)),
    oneofDecl: oneofs.map((oneof) => ({ name: oneof.name, ...options(written(oneof.options, lifted)) })),
    extensionRange: ranges(type.extensions, 1),
  };
}

function isProto3Optional(one: protobuf.Field): boolean {
  return one.options?.["proto3_optional"] === true;
}

function typeOf(name: string): { type: FieldType } | { typeName: string } {
  const type = SCALARS.get(name);
  return type === undefined ? { typeName: name } : { type };
}

function mapEntry({ name, keyType, type }: protobuf.MapField): MessageInit {
  return {
    name: mapEntryName(name),
    field: [
      { name: "key", number: 1, label: Label.OPTIONAL, ...typeOf(keyType) },
      { name: "value", number: 2, label: Label.OPTIONAL, ...typeOf(type) },
    ],
    ...options([{ name: "map_entry", value: "true" }]),
  };
}

function field(one: protobuf.Field, lifted: Lifted, oneofs: readonly protobuf.OneOf[]): FieldInit {
  const all = written(one.options, lifted);
  const [fallback, jsonName] = ["default", "json_name"].map(
    (name) => all.find((option) => option.name === name)?.value,
  );
  const isGroup = (one.parent?.get(one.type) as { group?: boolean } | null | undefined)?.group === true;
  const isRequired = (one as { rule?: string }).rule === "required";
  const place = `field ${one.fullName.slice(1)}`;
  return {
    name: isGroup ? one.type.toLowerCase() : one.name,
    number: one.id,
    label: one.map || one.repeated ? Label.REPEATED : isRequired ? Label.REQUIRED : Label.OPTIONAL,
    ...typeOf(one.map ? mapEntryName(one.name) : one.type),
    ...(isGroup && { type: FieldType.GROUP }),
    ...(one.extend !== undefined && { extendee: one.extend }),
    ...(one.partOf !== null && oneofs.includes(one.partOf) && { oneofIndex: oneofs.indexOf(one.partOf) }),
    ...(isProto3Optional(one) && { proto3Optional: true }),
    ...(fallback !== undefined && { defaultValue: defaultValue(one.type, fallback, place) }),
    ...(jsonName !== undefined && { jsonName: unquote(jsonName, place).toString() }),
    ...options(all.filter(({ name }) => name !== "default" && name !== "json_name")),
  };
}

function unquote(literal: string, place: string): Buffer {
  try {
    return Buffer.from(fromText(BytesValueSchema, `value: ${literal}`).value);
  } catch {
    throw invalidSchema(place, `expected a string, not ${literal.slice(0, 60)}`);
  }
}

/** A descriptor has a string as it is, bytes with C's escapes, and a whole number in decimal. */
function defaultValue(type: string, literal: string, place: string): string {
  if (type === "string") return unquote(literal, place).toString();
  if (type === "bytes")
    return unquote(literal, place)
      .toString("latin1")
      .replace(/[^ !#-&(-[\]-~]/g, (char) => `\\${char.charCodeAt(0).toString(8).padStart(3, "0")}`);
  const [, sign, digits] = /^(-?)(0x[\da-f]{1,16}|0[0-7]{1,22})$/i.exec(literal) ?? [];
  if (digits !== undefined) return `${sign}${BigInt(digits.replace(/^0(?=\d)/, "0o"))}`;
  const pattern =
    type === "bool" ? /^(?:true|false)$/ : SCALARS.has(type) && /\d/.test(type) ? /^-?\d{1,20}$/ : /^[-+\w.]+$/;
  if (pattern.test(literal)) return literal;
  throw invalidSchema(place, `the default ${literal.slice(0, 60)} is not a valid ${type}`);
}

function enumeration(type: protobuf.Enum, lifted: Lifted): MessageInitShape<typeof EnumDescriptorProtoSchema> {
  return {
    ...declaration(type, lifted, 0),
    value: Object.entries(type.values).map(([name, number]) => ({
      name,
      number,
      ...options(written(type.valuesOptions?.[name], lifted)),
    })),
  };
}

function service(type: protobuf.Service, lifted: Lifted): MessageInitShape<typeof ServiceDescriptorProtoSchema> {
  return {
    name: type.name,
    method: type.methodsArray.map((method) => ({
      name: method.name,
      inputType: method.requestType,
      outputType: method.responseType,
      ...(method.requestStream === true && { clientStreaming: true }),
      ...(method.responseStream === true && { serverStreaming: true }),
      ...options(written(method.options, lifted)),
    })),
    ...options(written(type.options, lifted)),
  };
}
