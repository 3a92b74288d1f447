import { errorCode, toError } from "../lib/error.ts";
import { neededAvroFiles, type TextFile } from "./avro-files.ts";
import { isAvroFile, type AvroFraming } from "./format-names.ts";
import { resolveReferences } from "./references.ts";
import { invalidSchema, type SchemaReference, type SchemaSource } from "./types.ts";
import type { SchemaWorker } from "./worker.ts";

/** A user's .proto or .avsc file, for data that is written without a registry. */
export interface SchemaFile {
  readonly name: string;
  readonly source: SchemaSource;
  /** A Protobuf message, by default the file's first. */
  readonly message: string | undefined;
  readonly example: string;
  readonly worker: SchemaWorker;
}

interface GivenFile {
  readonly name: string;
  readonly text: string;
  readonly message: string | undefined;
  readonly framing?: AvroFraming | undefined;
  /** Undefined if there is no such file. */
  readonly readImport: (path: string) => string | undefined | Promise<string | undefined>;
  /** The other .avsc files beside it. */
  readonly readOthers: () => readonly TextFile[] | Promise<readonly TextFile[]>;
}

/** Rejects with ERR_SCHEMA, and the file's name, if the schema cannot be used or lacks the message. */
export async function openSchemaFile(file: GivenFile, worker: SchemaWorker): Promise<SchemaFile> {
  const { name, message } = file;
  try {
    const source = await sourceOf(file, worker);
    return { name, source, message, worker, example: await worker.example(source, message) };
  } catch (error) {
    if (errorCode(error) !== "ERR_SCHEMA") throw error;
    throw invalidSchema(name, toError(error).message);
  }
}

async function sourceOf(
  { name, text, message, framing, readImport, readOthers }: GivenFile,
  worker: SchemaWorker,
): Promise<SchemaSource> {
  if (isAvroFile(name)) {
    if (message !== undefined) throw invalidSchema("", "only a .proto file has messages to choose from");
    return {
      type: "AVRO",
      text,
      dependencies: await neededAvroFiles(text, readOthers, worker),
      isLocal: true,
      framing,
    };
  }
  if (!/\.proto$/i.test(name)) throw invalidSchema("", "expected a .proto or .avsc file");
  if (framing !== undefined) throw invalidSchema("", "only an .avsc file has framings to choose from");
  const importsOf = async (proto: string): Promise<SchemaReference[]> =>
    (await worker.imports(proto)).map((path) => ({ name: path, subject: path, version: 1 }));
  const dependencies = await resolveReferences("PROTOBUF", await importsOf(text), async ({ name: path }) => {
    const imported = await readImport(path);
    if (imported === undefined)
      throw invalidSchema("", `the imported file ${path} is missing. Provide it beside this one`);
    return { text: imported, references: await importsOf(imported) };
  });
  return { type: "PROTOBUF", text, dependencies, isLocal: true };
}
