import { clone, toBinary, type DescFile, type FileRegistry } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { must } from "../../lib/assert.ts";
import type { Incompatibility, ParsedSchema, SchemaSource, Strictness } from "../types.ts";
import { protobufReasons } from "./compatibility.ts";
import { Linker, type ProtoFile } from "./link.ts";
import { interpretOptions } from "./options.ts";
import { printProto } from "./print.ts";
import { decodeProtobuf, encodeProtobuf } from "./records.ts";

/** A registry does not know a schema's file name. This is what Confluent's puts into descriptors. */
const FILE_NAME = "default";

export class ProtobufSchema implements ParsedSchema {
  readonly #proto: ProtoFile;
  readonly #registry: FileRegistry;
  readonly #file: DescFile;

  constructor({ text, dependencies, skipsMapEntries }: SchemaSource, strictness: Strictness) {
    const linker = new Linker(dependencies);
    this.#proto = linker.read(FILE_NAME, text, strictness !== "stored", skipsMapEntries);
    this.#registry = linker.registry(this.#proto.linked);
    this.#file = must(this.#registry.getFile(FILE_NAME), "the schema's file");
  }

  canonical(): string {
    return printProto(this.#proto.written, false);
  }

  normalized(): string {
    return printProto(this.#proto.qualified, true);
  }

  serialized(): string {
    const file = clone(FileDescriptorProtoSchema, this.#proto.qualified);
    interpretOptions(file, this.#registry, false);
    return Buffer.from(toBinary(FileDescriptorProtoSchema, file)).toString("base64");
  }

  reasons(writer: this): Incompatibility[] {
    return protobufReasons(this.#file, writer.#file);
  }

  decode(payload: Buffer): string {
    return decodeProtobuf(this.#file, this.#registry, payload);
  }

  encode(json: string, message?: string): Buffer {
    return encodeProtobuf(this.#file, this.#registry, json, message);
  }
}
