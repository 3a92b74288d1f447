import { posix } from "node:path";
import { clone, create, createFileRegistry, fromBinary, type FileRegistry } from "@bufbuild/protobuf";
import {
  FieldDescriptorProto_Type as FieldType,
  FileDescriptorProtoSchema,
  FileDescriptorSetSchema,
  type FileDescriptorProto,
} from "@bufbuild/protobuf/wkt";
import { OperationalError, toError } from "../../lib/error.ts";
import { inDependency, invalidSchema, type SchemaDependency, type Strictness } from "../types.ts";
import { BUILT_IN, WELL_KNOWN } from "./built-in.ts";
import { camelCase, candidates, FILE_NAME, join, optionHolders, scopes } from "./descriptors.ts";
import { moveEntriesLast, replacePlaceholders } from "./map-entries.ts";
import { interpretOptions, isCustom, writeOptions, writtenOptions } from "./options.ts";
import { printProto } from "./print.ts";
import { readText } from "./read-text.ts";
import { requireDeclarations, validateProto } from "./validate.ts";

export interface ProtoFile {
  readonly written: FileDescriptorProto;
  /** Like `written`, with full type names. */
  readonly qualified: FileDescriptorProto;
  /** Like `qualified`, with Protobuf's own options interpreted, and without the imports that nothing provides. */
  readonly linked: FileDescriptorProto;
  /** Whether it was given as a file descriptor. */
  readonly isDescriptor: boolean;
}

export function keepImports(file: FileDescriptorProto, kept: readonly string[]): void {
  const renumbered = (indexes: readonly number[]): number[] =>
    indexes.map((index) => kept.indexOf(file.dependency[index] ?? "")).filter((index) => index >= 0);
  file.publicDependency = renumbered(file.publicDependency);
  file.weakDependency = renumbered(file.weakDependency);
  file.dependency = [...kept];
}

/** Reads a schema and whatever it imports from its references and the built-in files. */
export class Linker {
  readonly #dependencies: ReadonlyMap<string, SchemaDependency>;
  /** Each after its imports. */
  readonly #loaded = new Map<string, FileDescriptorProto>();
  readonly #loading = new Set<string>();

  constructor(dependencies: readonly SchemaDependency[]) {
    this.#dependencies = new Map(dependencies.map((one) => [one.name, one]));
  }

  /** `text` is a .proto file, or a file descriptor in base64. */
  read(name: string, text: string, strictness: Strictness, skipsMapEntries = false): ProtoFile {
    const isNew = strictness !== "stored";
    const isDescriptor = /^[\w+/\n]+={0,2}$/.test(text.trim());
    const descriptor = isDescriptor ? this.#readDescriptor(text) : undefined;
    const written = readText(descriptor?.text ?? text);
    written.dependency = written.dependency.map((path) => this.#referenceName(path));
    // Other clients than Java's take their indexes from the descriptor that they send, with or without normalization.
    if (skipsMapEntries && (descriptor === undefined || descriptor.name === FILE_NAME)) moveEntriesLast(written);
    replacePlaceholders(written);
    if (isNew) requireDeclarations(written, text);
    if (isNew) validateProto(written);
    const qualified = clone(FileDescriptorProtoSchema, written);
    qualified.name = name;
    for (const imported of written.dependency) this.#load(imported);
    const missing = written.dependency.find((imported) => !this.#loaded.has(imported));
    // Confluent's registry needs no reference for a file that only declares options.
    const mayBeForOptions = optionHolders(written).some(({ holder }) => writtenOptions(holder).some(isCustom));
    const checksImports = isNew && strictness !== "lenient";
    if (missing !== undefined && checksImports && !mayBeForOptions) throw missingImport(missing);
    this.#qualify(qualified, checksImports, missing);
    const linked = this.#withKnownImports(qualified);
    interpretOptions(linked, undefined, isNew);
    return { written, qualified, linked, isDescriptor };
  }

  registry(file: FileDescriptorProto): FileRegistry {
    try {
      return createFileRegistry(create(FileDescriptorSetSchema, { file: [...this.#loaded.values(), file] }));
    } catch (error) {
      throw invalidSchema("", toError(error).message.slice(0, 300));
    }
  }

  #readDescriptor(base64: string): { name: string; text: string } {
    try {
      const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(base64, "base64"));
      if (file.name + file.package + file.syntax === "" && file.messageType.length === 0)
        throw new Error("it is empty");
      for (const imported of file.dependency) this.#load(imported);
      // Java leaves type names as the .proto file has them.
      const linked = this.#withKnownImports(file);
      this.#qualify(
        linked,
        false,
        file.dependency.find((imported) => !this.#loaded.has(imported)),
      );
      writeOptions(file, this.registry(linked));
      return { name: file.name, text: printProto(file, false) };
    } catch (error) {
      if (error instanceof OperationalError) throw error;
      throw invalidSchema("", `neither a .proto file nor a file descriptor in base64: ${toError(error).message}`);
    }
  }

  #withKnownImports(file: FileDescriptorProto): FileDescriptorProto {
    const copy = clone(FileDescriptorProtoSchema, file);
    keepImports(
      copy,
      file.dependency.filter((name) => this.#loaded.has(name)),
    );
    return copy;
  }

  #load(name: string): void {
    if (this.#loaded.has(name)) return;
    if (this.#loading.has(name))
      throw invalidSchema(`import "${name}"`, `the imports form a cycle: ${[...this.#loading, name].join(" -> ")}`);
    this.#loading.add(name);
    const known = WELL_KNOWN.get(name);
    for (const imported of known?.dependency ?? []) this.#load(imported);
    const file = known ?? this.#readImport(name);
    if (file !== undefined) this.#loaded.set(name, file);
    this.#loading.delete(name);
  }

  #readImport(name: string): FileDescriptorProto | undefined {
    const text = this.#dependencies.get(name)?.text ?? BUILT_IN.get(name);
    if (text === undefined) return undefined;
    return inDependency({ name, text }, () => this.read(name, text, "stored").linked);
  }

  /** Clients find an import's reference by its exact name. */
  #referenceName(path: string): string {
    if (this.#dependencies.has(path)) return path;
    return [...this.#dependencies.keys()].find((name) => posix.normalize(name) === posix.normalize(path)) ?? path;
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

  #qualify(file: FileDescriptorProto, checksImports: boolean, missing: string | undefined): void {
    const visible = typesOf([...this.#visible(file), file]);
    const kinds = checksImports ? visible : typesOf([...this.#loaded.values(), file]);
    const resolve = (name: string, scope: string, place: string): string => {
      const meanings = candidates(name, scope);
      const found = meanings.find((one) => visible.has(one)) ?? meanings.find((one) => kinds.has(one));
      if (found !== undefined) return `.${found}`;
      throw missing === undefined
        ? invalidSchema(place, `unknown type ${name}. Define it, or import its file`)
        : missingImport(missing);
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

function typesOf(files: readonly FileDescriptorProto[]): Map<string, FieldType> {
  const kinds = new Map<string, FieldType>();
  for (const { name: scope, messages, enums } of files.flatMap(scopes)) {
    for (const { name } of messages) kinds.set(join(scope, name), FieldType.MESSAGE);
    for (const { name } of enums) kinds.set(join(scope, name), FieldType.ENUM);
  }
  return kinds;
}

function missingImport(name: string): Error {
  return invalidSchema(`import "${name.slice(0, 200)}"`, "no reference has this name");
}
