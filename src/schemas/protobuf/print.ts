import { isFieldSet } from "@bufbuild/protobuf";
import {
  Edition,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as FieldType,
  FieldDescriptorProtoSchema,
  SymbolVisibility,
  type DescriptorProto,
  type EnumDescriptorProto,
  type FieldDescriptorProto,
  type FileDescriptorProto,
  type ServiceDescriptorProto,
} from "@bufbuild/protobuf/wkt";
import { minOf } from "../../lib/collections/lists.ts";
import { camelCase, FIELD_NUMBER_MAX, join, mapEntryName, type OptionHolder } from "./descriptors.ts";
import { isMapEntry, writtenOptions } from "./options.ts";

type Lines = string[];
/** A statement. `index` is the place among its scope's messages of the first one that it declares, such as a group. */
interface Statement {
  readonly lines: Lines;
  readonly index?: number | undefined;
}

const VISIBILITY = {
  [SymbolVisibility.VISIBILITY_UNSET]: "",
  [SymbolVisibility.VISIBILITY_LOCAL]: "local ",
  [SymbolVisibility.VISIBILITY_EXPORT]: "export ",
};

/** The .proto text of an unlinked descriptor, laid out as Confluent's registry does. Messages keep their order. */
export function printProto(file: FileDescriptorProto, isSorted: boolean): string {
  const isEdition = file.syntax === "editions";
  const sorted = <T>(list: readonly T[], key: (item: T) => number | string): readonly T[] =>
    isSorted ? list.toSorted((a, b) => Number(key(a) > key(b)) - Number(key(a) < key(b))) : list;

  function assignments(holder: OptionHolder): string[] {
    return sorted(writtenOptions(holder), ({ name }) => name).map(({ name, value }) => `${name} = ${value}`);
  }

  function optionLines(holder: OptionHolder): Lines {
    return assignments(holder).map((option) => `option ${option};`);
  }

  function reserved({ reservedRange, reservedName }: DescriptorProto | EnumDescriptorProto, past: number): Lines {
    return [
      ...sorted<{ start: number; end: number }>(reservedRange, ({ start }) => start).map(
        (one) => `reserved ${range(one, past)};`,
      ),
      ...sorted(reservedName, (name) => name).map((name) => `reserved ${isEdition ? name : quote(name)};`),
    ];
  }

  /** Prints the fields of one scope, and notes the messages that they declare: map entries and groups. */
  function fieldPrinter(scope: string, nested: readonly DescriptorProto[]) {
    const implied = new Set<DescriptorProto>();
    const byName = new Map(nested.map((one) => [one.name, one]));
    const lastDeclared = nested.findLastIndex((one) => !isMapEntry(one));
    // An entry before a declared message stays a message, or the indexes in records would shift.
    const entries = new Set(nested.slice(lastDeclared + 1));

    /** Java has other names for the entries of a schema that it has parsed itself. */
    const isEntryOf = ({ name }: FieldDescriptorProto, entry: DescriptorProto): boolean =>
      entry.name === mapEntryName(name) || (isSorted && !byName.has(mapEntryName(name)) && entry.field.length === 2);

    function print(field: FieldDescriptorProto): Statement {
      const local = byName.get(field.typeName.replace(`.${scope === "" ? "" : `${scope}.`}`, ""));
      const tail = `= ${field.number}${brackets([...pseudoOptions(field), ...assignments(field)])}`;
      if (local !== undefined && entries.has(local) && isEntryOf(field, local) && field.label === Label.REPEATED) {
        implied.add(local);
        const keyAndValue = local.field.toSorted((a, b) => a.number - b.number).map(typeText);
        return { lines: [`map<${keyAndValue.join(", ")}> ${field.name} ${tail};`] };
      }
      if (local === undefined || field.type !== FieldType.GROUP || file.syntax === "editions")
        return { lines: [`${label(field)}${typeText(field)} ${field.name} ${tail};`] };
      implied.add(local);
      return {
        lines: block(`${label(field)}group ${local.name} ${tail}`, body(local, scope)),
        index: nested.indexOf(local),
      };
    }

    return {
      implied,
      print: (fields: readonly FieldDescriptorProto[]) => sorted(fields, (one) => one.number).map(print),
    };
  }

  function label(field: FieldDescriptorProto): string {
    if (field.label === Label.REPEATED) return "repeated ";
    if (field.label === Label.REQUIRED) return "required ";
    const isProto2 = file.syntax !== "proto3" && !isEdition;
    return field.proto3Optional || (isProto2 && !isInOneof(field)) ? "optional " : "";
  }

  function extensions(
    fields: readonly FieldDescriptorProto[],
    print: (list: FieldDescriptorProto[]) => Statement[],
  ): Statement[] {
    return [...new Set(fields.map((one) => one.extendee))].flatMap((extendee) => {
      const all = print(fields.filter((one) => one.extendee === extendee));
      // Other messages may be declared between two groups.
      const parts = all.some(({ index }) => index !== undefined) ? all.map((one) => [one]) : [all];
      return parts.map((part) => enclosing(`extend ${extendee}`, [], part));
    });
  }

  function types(
    scope: string,
    messages: readonly DescriptorProto[],
    implied: ReadonlySet<DescriptorProto>,
    enums: readonly EnumDescriptorProto[],
  ): Statement[] {
    return [
      ...messages.flatMap((one, index) =>
        implied.has(one)
          ? []
          : { lines: block(`${VISIBILITY[one.visibility]}message ${one.name}`, body(one, scope)), index },
      ),
      ...enums.map((one) => ({ lines: enumeration(one) })),
    ];
  }

  function body(message: DescriptorProto, outer: string): Lines {
    const scope = join(outer, message.name);
    const { implied, print } = fieldPrinter(scope, message.nestedType);
    const oneofs = message.oneofDecl
      .map((oneof, index) => ({
        oneof,
        fields: message.field.filter((one) => isInOneof(one) && one.oneofIndex === index),
      }))
      .filter(({ fields }) => fields.length > 0);
    return sections(
      reserved(message, 1),
      optionLines(message),
      ...inIndexOrder(
        print(message.field.filter((one) => !isInOneof(one))),
        sorted(oneofs, ({ fields }) => minOf(fields.map((one) => one.number))).map(({ oneof, fields }) =>
          enclosing(`oneof ${oneof.name}`, optionLines(oneof), print(fields)),
        ),
        sorted(message.extensionRange, ({ start }) => start).map((one) => ({
          lines: [`extensions ${range(one, 1)};`],
        })),
        extensions(message.extension, print),
        types(scope, message.nestedType, implied, message.enumType),
      ),
    );
  }

  function enumeration(type: EnumDescriptorProto): Lines {
    // The first value is the default, so it stays first.
    const values = [...type.value.slice(0, 1), ...sorted(type.value.slice(1), (one) => one.number)];
    return block(`${VISIBILITY[type.visibility]}enum ${type.name}`, [
      ...reserved(type, 0),
      ...optionLines(type),
      ...values.map((value) => `${value.name} = ${value.number}${brackets(assignments(value))};`),
    ]);
  }

  function service(type: ServiceDescriptorProto): Lines {
    const methods = type.method.flatMap((method) => {
      const side = (isStream: boolean, name: string): string => `(${isStream ? "stream " : ""}${name})`;
      const head =
        `rpc ${method.name} ${side(method.clientStreaming, method.inputType)} ` +
        `returns ${side(method.serverStreaming, method.outputType)}`;
      return writtenOptions(method).length === 0 ? [`${head};`] : block(head, optionLines(method));
    });
    return block(`service ${type.name}`, sections(optionLines(type), methods));
  }

  const imports = file.dependency.map((name, index) => {
    const modifier = file.publicDependency.includes(index)
      ? "public "
      : file.weakDependency.includes(index)
        ? "weak "
        : "";
    return `import ${modifier}${quote(name)};`;
  });
  const top = fieldPrinter(file.package, file.messageType);
  const extended = extensions(file.extension, top.print);
  const lines = sections(
    [
      isEdition
        ? `edition = "${Edition[file.edition].replace("EDITION_", "")}";`
        : `syntax = ${quote(file.syntax || "proto2")};`,
      ...(file.package === "" ? [] : [`package ${file.package};`]),
    ],
    sorted(imports, (line) => line),
    optionLines(file),
    ...inIndexOrder(types(file.package, file.messageType, top.implied, file.enumType), extended),
    file.service.flatMap(service),
  );
  return `${lines.join("\n")}\n`;
}

/** The lines of each section. If that would change the messages' order, what declares one goes last instead. */
function inIndexOrder(...parts: (readonly Statement[])[]): Lines[] {
  const declaring = parts.flat().filter(({ index }) => index !== undefined);
  const ordered = declaring.toSorted((a, b) => (a.index ?? 0) - (b.index ?? 0));
  const arranged = ordered.every((one, at) => one === declaring[at])
    ? parts
    : [...parts.map((part) => part.filter(({ index }) => index === undefined)), ordered];
  return arranged.map((part) => part.flatMap(({ lines }) => lines));
}

function enclosing(head: string, options: Lines, fields: readonly Statement[]): Statement {
  return {
    lines: block(head, sections(options, ...inIndexOrder(fields))),
    index: fields.find(({ index }) => index !== undefined)?.index,
  };
}

function isInOneof(field: FieldDescriptorProto): boolean {
  return isFieldSet(field, FieldDescriptorProtoSchema.field.oneofIndex) && !field.proto3Optional;
}

function typeText({ type, typeName }: FieldDescriptorProto): string {
  return typeName === "" ? FieldType[type].toLowerCase() : typeName;
}

function pseudoOptions(field: FieldDescriptorProto): string[] {
  const { type, defaultValue, jsonName } = field;
  const literal =
    type === FieldType.STRING ? quote(defaultValue) : type === FieldType.BYTES ? `"${defaultValue}"` : defaultValue;
  return [
    ...(isFieldSet(field, FieldDescriptorProtoSchema.field.defaultValue) ? [`default = ${literal}`] : []),
    ...(jsonName === "" || jsonName === camelCase(field.name) ? [] : [`json_name = ${quote(jsonName)}`]),
  ];
}

function quote(text: string): string {
  return JSON.stringify(text).replace(/\\(?:u00(..)|.)/g, (escape, hex?: string) =>
    hex === undefined ? escape : `\\x${hex}`,
  );
}

function range({ start, end }: { start: number; end: number }, past: number): string {
  const last = end - past;
  if (start === last) return String(start);
  return `${start} to ${last >= (past === 1 ? FIELD_NUMBER_MAX : 2 ** 31 - 1) ? "max" : last}`;
}

function brackets(options: readonly string[]): string {
  return options.length === 0 ? "" : ` [${options.join(", ")}]`;
}

function block(head: string, lines: Lines): Lines {
  return lines.length === 0 ? [`${head} {}`] : [`${head} {`, ...lines.map((line) => line && `  ${line}`), "}"];
}

function sections(...parts: (readonly string[])[]): Lines {
  return parts.filter((part) => part.length > 0).flatMap((part, index) => (index === 0 ? part : ["", ...part]));
}
