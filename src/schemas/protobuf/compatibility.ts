import { ScalarType, type DescField, type DescFile, type DescMessage } from "@bufbuild/protobuf";
import { FeatureSet_FieldPresence as Presence } from "@bufbuild/protobuf/wkt";
import { someOf } from "../../lib/text/wording.ts";
import type { Incompatibility } from "../types.ts";

const { INT32, INT64, UINT32, UINT64, BOOL, SINT32, SINT64, STRING, BYTES, FIXED32, SFIXED32, FIXED64, SFIXED64 } =
  ScalarType;
/** Types that are encoded alike. An enum counts as int32. */
const FAMILIES: readonly (readonly ScalarType[])[] = [
  [INT32, INT64, UINT32, UINT64, BOOL],
  [SINT32, SINT64],
  [STRING, BYTES],
  [FIXED32, SFIXED32],
  [FIXED64, SFIXED64],
];

/** Protobuf's rules for changing a message, with the rule names of Confluent's registry. */
export function protobufReasons(readerFile: DescFile, writerFile: DescFile): Incompatibility[] {
  const reasons: Incompatibility[] = [];
  const compared = new Map<DescMessage, Set<DescMessage>>();
  const add = (rule: string, path: string, detail: string): void => void reasons.push({ rule, path, detail });

  function messages(readers: readonly DescMessage[], writers: readonly DescMessage[]): void {
    const byName = new Map(readers.map((one) => [one.name, one]));
    for (const writer of writers) {
      const reader = byName.get(writer.name);
      if (reader === undefined) add("MESSAGE_REMOVED", writer.typeName, "the reader lacks this message");
      else {
        message(reader, writer);
        messages(reader.nestedMessages, writer.nestedMessages);
      }
    }
  }

  function message(reader: DescMessage, writer: DescMessage): void {
    const seen = compared.get(reader) ?? new Set();
    if (seen.has(writer)) return;
    compared.set(reader, seen.add(writer));
    const read = new Map(reader.fields.map((one) => [one.number, one]));
    const written = new Map(writer.fields.map((one) => [one.number, one]));
    for (const one of reader.fields) {
      const old = written.get(one.number);
      if (isRequired(one) && !(old !== undefined && isRequired(old)))
        add("REQUIRED_FIELD_ADDED", pathOf(one), `the reader requires field ${one.number}, and the writer does not`);
      if (old !== undefined) field(one, old);
    }
    for (const old of writer.fields.filter(({ number }) => !read.has(number))) {
      if (isRequired(old))
        add("REQUIRED_FIELD_REMOVED", pathOf(old), `the reader lacks the required field ${old.number}`);
      const { oneof } = old;
      if (
        oneof &&
        (reader.oneofs.some(({ name }) => name === oneof.name) || oneof.fields.some(({ number }) => read.has(number)))
      )
        add("ONEOF_FIELD_REMOVED", pathOf(old), `the reader's oneof ${oneof.name} lacks field ${old.number}`);
    }
    for (const oneof of reader.oneofs) {
      const old = oneof.fields.flatMap(({ number }) => written.get(number) ?? []);
      if (new Set(old.map((one) => one.oneof ?? one)).size < 2) continue;
      add(
        old.filter((one) => one.oneof === undefined).length > 1
          ? "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
          : "FIELD_MOVED_TO_EXISTING_ONEOF",
        `${reader.typeName}.${oneof.name}`,
        `the writer can set several of ${someOf(old.map(({ name }) => name))}, and the reader keeps only one`,
      );
    }
  }

  function field(reader: DescField, writer: DescField): void {
    const path = pathOf(reader);
    const change = `field ${reader.number} is written as ${typeText(writer)} and read as ${typeText(reader)}`;
    if (kindOf(reader) !== kindOf(writer)) return add("FIELD_KIND_CHANGED", path, change);
    if (reader.fieldKind === "map" && writer.fieldKind === "map" && !isAlike(reader.mapKey, writer.mapKey))
      add("FIELD_SCALAR_KIND_CHANGED", path, change);
    if (reader.message !== undefined && writer.message !== undefined) {
      if (localName(reader.message) === localName(writer.message)) message(reader.message, writer.message);
      else add("FIELD_NAMED_TYPE_CHANGED", path, change);
      return;
    }
    const scalar = writer.scalar ?? INT32;
    if (!isAlike(reader.scalar ?? INT32, scalar)) add("FIELD_SCALAR_KIND_CHANGED", path, change);
    else if (writer.fieldKind === "list" && reader.fieldKind !== "list" && !isAlike(scalar, BYTES))
      add("FIELD_NUMERIC_LABEL_CHANGED", path, change);
    else if (isRequired(reader) && reader.enum?.open === false) {
      // A closed enum drops a value that it does not know, and the required field is then missing.
      const known = new Set(reader.enum.values.map(({ number }) => number));
      if (writer.enum?.values.every(({ number }) => known.has(number)) !== true)
        add("ENUM_CONST_REMOVED", path, `the required field's enum ${reader.enum.typeName} lacks values of the writer`);
    }
  }

  const [read, written] = [readerFile.proto.package, writerFile.proto.package];
  if (read !== written)
    add("PACKAGE_CHANGED", "package", `it is "${written}" for the writer and "${read}" for the reader`);
  messages(readerFile.messages, writerFile.messages);
  return reasons;
}

function isRequired(field: DescField): boolean {
  return field.presence === Presence.LEGACY_REQUIRED;
}

function isAlike(a: ScalarType, b: ScalarType): boolean {
  return a === b || FAMILIES.some((family) => family.includes(a) && family.includes(b));
}

function kindOf(field: DescField): string {
  const value = field.message === undefined ? "scalar" : "message";
  if (field.fieldKind === "map") return `map of ${value}`;
  return field.message !== undefined && "delimitedEncoding" in field && field.delimitedEncoding ? "group" : value;
}

function localName({ typeName, file }: DescMessage): string {
  return file.proto.package === "" ? typeName : typeName.slice(file.proto.package.length + 1);
}

function pathOf({ parent, name }: DescField): string {
  return `${parent.typeName}.${name}`;
}

function typeText(field: DescField): string {
  const value = (field.message ?? field.enum)?.typeName ?? ScalarType[field.scalar ?? INT32].toLowerCase();
  if (field.fieldKind === "map") return `map<${ScalarType[field.mapKey].toLowerCase()}, ${value}>`;
  return `${field.fieldKind === "list" ? "repeated " : ""}${kindOf(field) === "group" ? "group " : ""}${value}`;
}
