import { createHash } from "node:crypto";
import { posix } from "node:path";
import { must } from "../../lib/assert.ts";
import { decoderFor, type DataFormat } from "../../schemas/data-formats.ts";
import { isPlainFormat } from "../../schemas/format-names.ts";
import type { Decoder } from "../../schemas/record-decoder.ts";
import { openSchemaFile, type SchemaFile } from "../../schemas/schema-file.ts";
import type { ConsoleContext } from "../server/context.ts";
import { HttpError } from "../server/errors.ts";
import { recordDecoder, schemaWorker } from "./schemas.ts";

/**
 * The formats that a browser chooses. It sends the contents of schema files, and their names are only labels: nothing
 * here reads the disk. A schema is too long for the URL of a tail or a download, so it is kept under its digest.
 */

export interface UploadedFile {
  readonly name: string;
  readonly text: string;
}

export interface FormatNames {
  readonly keyFormat?: string | undefined;
  readonly valueFormat?: string | undefined;
}

const SCHEMAS_KEPT = 32;

/** For `context.shared`. The least recently sent comes first. */
const schemaFiles = (): Map<string, SchemaFile> => new Map();

/** `files` are a schema and its imports, in any order. */
export async function keepSchemaFiles(
  context: ConsoleContext,
  files: readonly UploadedFile[],
  message: string | undefined,
): Promise<{ format: string; name: string; example: string }> {
  const worker = context.shared(schemaWorker);
  const find = (path: string): UploadedFile | undefined => files.find(({ name }) => name === posix.basename(path));
  const imported = new Set<UploadedFile | undefined>();
  for (const { text } of files.length > 1 ? files.filter(({ name }) => /\.proto$/i.test(name)) : [])
    for (const path of await worker.imports(text)) imported.add(find(path));
  const roots = files.filter((file) => !imported.has(file));
  if (roots.length !== 1)
    throw new HttpError(422, "ERR_SCHEMA", "choose one .avsc file, or one .proto file and the files that it imports");
  const given = { ...must(roots[0], "schema file"), message, readImport: (path: string) => find(path)?.text };
  const file = await openSchemaFile(given, worker);

  const format = `file:${createHash("sha256")
    .update(JSON.stringify([files, message]))
    .digest("hex")}`;
  const kept = context.shared(schemaFiles);
  kept.delete(format);
  kept.set(format, file);
  for (const old of [...kept.keys()].slice(0, -SCHEMAS_KEPT)) kept.delete(old);
  return { format, name: file.name, example: file.example };
}

export function formatNamed(context: ConsoleContext, name: string): DataFormat {
  const format = isPlainFormat(name) ? name : context.shared(schemaFiles).get(name);
  if (format !== undefined) return format;
  throw new HttpError(
    404,
    "ERR_SCHEMA",
    "the console no longer has this schema file: reload the page to send it again",
  );
}

export function decoderOf({ keyFormat, valueFormat }: FormatNames, context: ConsoleContext): Decoder | undefined {
  const [key, value] = [keyFormat, valueFormat].map((name) =>
    name === undefined ? undefined : formatNamed(context, name),
  );
  return decoderFor({ key, value }, context.shared(recordDecoder));
}
