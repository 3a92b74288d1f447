import { isFieldSet } from "@bufbuild/protobuf";
import { FieldDescriptorProtoSchema, type FileDescriptorProto } from "@bufbuild/protobuf/wkt";
import { invalidSchema } from "../types.ts";
import { FIELD_NUMBER_MAX, join, scopes } from "./descriptors.ts";

/** The checks of protoc that protobufjs lacks. Clients could not load a schema that fails them. */
export function validateProto(file: FileDescriptorProto): void {
  const isProto3 = file.syntax === "proto3";
  for (const { name: scope, messages, enums, fields } of scopes(file)) {
    const names = new Set<string>();
    for (const { name } of [...messages, ...enums, ...fields, ...enums.flatMap(({ value }) => value)]) {
      if (names.has(name)) throw invalidSchema(join(scope, name), "the name is defined twice in its scope");
      names.add(name);
    }
    for (const field of fields) {
      const { name, number } = field;
      const place = `field ${join(scope, name)}`;
      if (number < 1 || number > FIELD_NUMBER_MAX || (number >= 19_000 && number <= 19_999))
        throw invalidSchema(place, `the number must be from 1 to ${FIELD_NUMBER_MAX}, without 19000 to 19999`);
      if (isProto3 && isFieldSet(field, FieldDescriptorProtoSchema.field.defaultValue))
        throw invalidSchema(place, "proto3 has no default values");
    }
    for (const message of messages)
      for (const { name, number } of message.field)
        if (
          message.reservedName.includes(name) ||
          message.reservedRange.some(({ start, end }) => number >= start && number < end)
        )
          throw invalidSchema(`field ${join(scope, message.name)}.${name}`, "its name or number is reserved");
    for (const { name, value } of enums) {
      const place = `enum ${join(scope, name)}`;
      if (value.length === 0) throw invalidSchema(place, "an enum needs a value");
      if (isProto3 && value[0]?.number !== 0) throw invalidSchema(place, "the first value must be 0 in proto3");
      if (value.some(({ number }) => number !== (number | 0))) throw invalidSchema(place, "values must fit in 32 bits");
    }
  }
}

/** A file whose line breaks were lost is a comment from its first `//` on, and would be stored without its messages. */
export function requireDeclarations(file: FileDescriptorProto, text: string): void {
  const { messageType, enumType, service, extension, dependency, options } = file;
  if (messageType.length + enumType.length + service.length + extension.length > 0) return;
  const comment = text.includes("\n") ? -1 : text.indexOf("//");
  if (comment >= 0 && /\b(?:message|enum)\s+\w+\s*\{/.test(text.slice(comment)))
    throw invalidSchema("", "all of the schema's types are inside a comment. Check that its line breaks were kept");
  if (dependency.length === 0 && options === undefined)
    throw invalidSchema("", "the schema is empty: it has no message, enum, service, import or option");
}
