import { clone, create, createFileRegistry, fromBinary, type FileRegistry } from "@bufbuild/protobuf";
import {
  FieldDescriptorProto_Type as FieldType,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
  type FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";
import { OperationalError, toError } from "../../lib/error.ts";
import { inDependency, invalidSchema, type SchemaDependency } from "../types.ts";
import { BUILT_IN, WELL_KNOWN } from "./built-in.ts";
import { camelCase, candidates, join, scopes } from "./descriptors.ts";
import { interpretOptions, isMapEntry, writeOptions } from "./options.ts";
import { printProto } from "./print.ts";
import { readText } from "./read-text.ts";
import { validateProto } from "./validate.ts";

export interface ProtoFile {
  readonly written: FileDescriptorProto;
  /** Like `written`, with full type names. */
  readonly qualified: FileDescriptorProto;
  /** Like `qualified`, with Protobuf's own options interpreted. */
  readonly linked: FileDescriptorProto;
}

/** Reads a schema and whatever it imports, which must be among its references or built in. */
export class Linker {
  readonly #dependencies: ReadonlyMap<string, SchemaDependency>;
  /** Each after its imports. */
  readonly #loaded = new Map<string, FileDescriptorProto>();
  readonly #loading = new Set<string>();

  constructor(dependencies: readonly SchemaDependency[]) {
    this.#dependencies = new Map(dependencies.map((one) => [one.name, one]));
  }

  /** `text` is a .proto file, or a file descriptor in base64. */
  read(name: string, text: string, isNew: boolean, skipsMapEntries = false): ProtoFile {
    const isDescriptor = /^[\w+/\n]+={0,2}$/.test(text.trim());
    const written = readText(isDescriptor ? this.#textOfDescriptor(text) : text);
    // The clients that send a descriptor take their indexes from it, with or without normalization.
    if (skipsMapEntries && !isDescriptor)
      for (const message of scopes(written).flatMap(({ messages }) => messages))
        message.nestedType.sort((a, b) => Number(isMapEntry(a)) - Number(isMapEntry(b)));
    if (isNew) validateProto(written);
    const qualified = clone(FileDescriptorProtoSchema, written);
    qualified.name = name;
    for (const imported of written.dependency) this.#load(imported);
    this.#qualify(qualified, isNew);
    const linked = clone(FileDescriptorProtoSchema, qualified);
    interpretOptions(linked, undefined, isNew);
    return { written, qualified, linked };
  }

  registry(file: FileDescriptorProto): FileRegistry {
    try {
      return createFileRegistry(create(FileDescriptorSetSchema, { file: [...this.#loaded.values(), file] }));
    } catch (error) {
      throw invalidSchema("", toError(error).message.slice(0, 300));
    }
  }

  #textOfDescriptor(base64: string): string {
    try {
      const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, "base64"));
      if (file.name + file.package + file.syntax === "" && file.messageType.length === 0)
        throw new Error("it is empty");
      for (const imported of file.dependency) this.#load(imported);
      writeOptions(file, this.registry(file));
      return printProto(file, false);
    } catch (error) {
      if (error instanceof OperationalError) throw error;
      throw invalidSchema("", `neither a .proto file nor a file descriptor in base64: ${toError(error).message}`);
    }
  }

  #load(name: string): void {
    if (this.#loaded.has(name)) return;
    if (this.#loading.has(name))
      throw invalidSchema(`import "${name}"`, `the imports form a cycle: ${[...this.#loading, name].join(" -> ")}`);
    this.#loading.add(name);
    const known = WELL_KNOWN.get(name);
    for (const imported of known?.dependency ?? []) this.#load(imported);
    this.#loaded.set(name, known ?? this.#readImport(name));
    this.#loading.delete(name);
  }

  #readImport(name: string): FileDescriptorProto {
    const text = this.#dependencies.get(name)?.text ?? BUILT_IN.get(name);
    if (text === undefined) throw invalidSchema(`import "${name.slice(0, 200)}"`, "no reference has this name");
    return inDependency({ name, text }, () => this.read(name, text, false).linked);
  }

  /** The files whose types `file` may use: its imports, and what those import publicly. */
  #visible(file: FileDescriptorProto): FileDescriptorProto[] {
    const names = new Set(file.dependency);
    for (const name of names) {
      const { dependency = [], publicDependency = [] } = this.#loaded.get(name) ?? {};
      for (const index of publicDependency) names.add(dependency[index] ?? name);
    }
    return [...names].flatMap((name) => this.#loaded.get(name) ?? []);
  }

  #qualify(file: FileDescriptorProto, isNew: boolean): void {
    const kinds = new Map<string, FieldType>();
    for (const { name: scope, messages, enums } of [
      ...(isNew ? this.#visible(file) : this.#loaded.values()),
      file,
    ].flatMap(scopes)) {
      for (const { name } of messages) kinds.set(join(scope, name), FieldType.MESSAGE);
      for (const { name } of enums) kinds.set(join(scope, name), FieldType.ENUM);
    }
    const resolve = (name: string, scope: string, place: string): string => {
      const found = candidates(name, scope).find((one) => kinds.has(one));
      if (found === undefined) throw invalidSchema(place, `unknown type ${name}. Define it, or import its file`);
      return `.${found}`;
    };
    for (const { name: scope, fields } of scopes(file))
      for (const field of fields) {
        const place = `field ${join(scope, field.name)}`;
        field.jsonName ||= camelCase(field.name);
        if (field.extendee !== "") field.extendee = resolve(field.extendee, scope, place);
        if (field.typeName === "") continue;
        field.typeName = resolve(field.typeName, scope, place);
        if (field.type !== FieldType.GROUP) field.type = kinds.get(field.typeName.slice(1)) ?? FieldType.MESSAGE;
      }
    for (const method of file.service.flatMap((service) => service.method)) {
      method.inputType = resolve(method.inputType, file.package, `rpc ${method.name}`);
      method.outputType = resolve(method.outputType, file.package, `rpc ${method.name}`);
    }
  }
}
