import { createHash } from "node:crypto";
import { posix } from "node:path";
import { must } from "../../lib/assert.ts";
import { outermostAvroFiles, type TextFile } from "../../schemas/avro-files.ts";
import { decoderFor, type DataFormat } from "../../schemas/data-formats.ts";
import { isAvroFile, isPlainFormat, type AvroFraming } from "../../schemas/format-names.ts";
import type { Decoder } from "../../schemas/record-decoder.ts";
import { openSchemaFile, type SchemaFile } from "../../schemas/schema-file.ts";
import type { ConsoleContext } from "../server/context.ts";
import { HttpError } from "../server/errors.ts";
import { recordDecoder, schemaWorker } from "./schemas.ts";

/**
 * The formats that a browser chooses. It sends the contents of schema files, and their names are only labels: nothing
 * here reads the disk. A schema is too long for the URL of a tail or a download, so it is kept under its digest.
 */

export interface FormatNames {
  readonly keyFormat?: string | undefined;
  readonly valueFormat?: string | undefined;
}

const SCHEMAS_KEPT = 32;

/** For `context.shared`. The least recently sent comes first. */
const schemaFiles = (): Map<string, SchemaFile> => new Map();

/** `files` are a schema and the files that it needs, in any order. `message` may also name the type of an Avro file. */
export async function keepSchemaFiles(
  context: ConsoleContext,
  files: readonly TextFile[],
  message: string | undefined,
  framing: AvroFraming | undefined,
): Promise<{ format: string; name: string; example: string }> {
  const worker = context.shared(schemaWorker);
  const find = (path: string): TextFile | undefined => files.find(({ name }) => name === posix.basename(path));
  const imported = new Set<TextFile | undefined>();
  for (const { text } of files.length > 1 ? files.filter(({ name }) => /\.proto$/i.test(name)) : [])
    for (const path of await worker.imports(text)) imported.add(find(path));
  const isAvro = files.every(({ name }) => isAvroFile(name));
  const outermost = isAvro ? await outermostAvroFiles(files, message, worker) : undefined;
  const roots = files.filter((file) => outermost?.includes(file.name) ?? !imported.has(file));
  if (roots.length !== 1) {
    const advice = isAvro ? ", or name the Avro type of one of the files" : "";
    throw new HttpError(422, "ERR_SCHEMA", `choose one .avsc or .proto file and the files that it needs${advice}`);
  }
  const root = must(roots[0], "schema file");
  const given = {
    ...root,
    message: isAvro ? undefined : message,
    framing,
    readImport: (path: string) => find(path)?.text,
    readOthers: () => files.filter((other) => other !== root),
  };
  const file = await openSchemaFile(given, worker);

  const format = `file:${createHash("sha256")
    .update(JSON.stringify(framing === undefined ? [files, message] : [files, message, framing]))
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
