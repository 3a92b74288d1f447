import { basename, dirname, join, resolve } from "node:path";
import type { Command } from "commander";
import type { Disk } from "../../host/disk.ts";
import { boundedThread } from "../../host/real/threads.ts";
import { errorCode, ignoreCodes, ignoreOperational, toError, UsageError } from "../../lib/error.ts";
import { sizeText } from "../../lib/text/wording.ts";
import type { TextFile } from "../../schemas/avro-files.ts";
import type { DataFormat, Formats } from "../../schemas/data-formats.ts";
import {
  AVRO_FRAMINGS,
  avroFramingNamed,
  isAvroFile,
  isPlainFormat,
  PLAIN_FORMATS,
} from "../../schemas/format-names.ts";
import { openSchemaFile } from "../../schemas/schema-file.ts";
import { SchemaWorker } from "../../schemas/worker.ts";
import { readUserText, type UserFile } from "../options/user-file.ts";

export interface FormatOptions {
  readonly keyFormat?: string;
  readonly valueFormat?: string;
}

const CHOICES = `${PLAIN_FORMATS.join(", ")}, FILE.avsc[:FRAMING] or FILE.proto[:MESSAGE]`;
const ALIASES = new Map([
  ["int", "integer"],
  ["string", "text"],
  ["latin-1", "latin1"],
  ["iso-8859-1", "latin1"],
]);
const SEARCHED_BYTES_MAX = 64 * 1024 ** 2;

export function addFormatOptions(command: Command): Command {
  return command
    .option("--value-format <format>", `how values are stored: ${CHOICES}`)
    .option("--key-format <format>", "how keys are stored, like --value-format");
}

/** Throws ERR_USAGE. */
export async function formatsOf({ keyFormat, valueFormat }: FormatOptions, disk: Disk): Promise<Formats> {
  return {
    key: await formatOf("--key-format", keyFormat, disk),
    value: await formatOf("--value-format", valueFormat, disk),
  };
}

async function formatOf(option: string, given: string | undefined, disk: Disk): Promise<DataFormat | undefined> {
  if (given === undefined) return undefined;
  const name = ALIASES.get(given.toLowerCase()) ?? given.toLowerCase();
  if (isPlainFormat(name)) return name;
  const [, path, suffix] = /^(.+\.(?:proto|avsc))(?::([\w.-]+))?$/is.exec(given) ?? [];
  if (path === undefined) throw new UsageError(`${option} ${given}: expected ${CHOICES}`);
  const [framingName, message] = isAvroFile(path) ? [suffix, undefined] : [undefined, suffix];
  const framing = avroFramingNamed(framingName?.toLowerCase());
  if (framingName !== undefined && framing === undefined)
    throw new UsageError(`${option} ${given}: the framing must be one of ${AVRO_FRAMINGS.join(", ")}`);

  /** An import is relative to the root of a source tree, which is the file's directory or one above it. */
  const readImport = async (imported: string): Promise<string | undefined> => {
    for (let directory = dirname(resolve(path)); ; directory = dirname(directory)) {
      const found = await readUserText(disk, { option, path: join(directory, imported) }).catch(
        ignoreCodes("ERR_USAGE"),
      );
      if (found !== undefined || directory === dirname(directory)) return found;
    }
  };
  const unreadable: string[] = [];
  const readOthers = (): Promise<TextFile[]> =>
    avroFilesBeside(disk, { option, path }, (problem) => unreadable.push(problem));
  const text = await readUserText(disk, { option, path });
  try {
    return await openSchemaFile(
      { name: basename(path), text, message, framing, readImport, readOthers },
      new SchemaWorker(boundedThread),
    );
  } catch (error) {
    if (errorCode(error) !== "ERR_SCHEMA") throw error;
    const leftOut = unreadable.length === 0 ? "" : `. A file beside it was left out: ${unreadable[0]}`;
    throw new UsageError(`${option}: ${toError(error).message}${leftOut}`);
  }
}

/** Leaves out what cannot be read, such as the dangling link that an editor uses as a lock. */
async function avroFilesBeside(
  disk: Disk,
  { option, path }: UserFile,
  onLeftOut: (problem: string) => void,
): Promise<TextFile[]> {
  const directory = dirname(path);
  const names = (await disk.readDirectory(directory)).map(({ name }) => name);
  const files: TextFile[] = [];
  let bytes = 0;
  for (const name of names.filter((one) => isAvroFile(one) && one !== basename(path)).toSorted()) {
    const text = await readUserText(disk, { option, path: join(directory, name) }).catch((error: unknown) => {
      if (errorCode(error) === "ERR_FILE") onLeftOut(toError(error).message);
      return ignoreOperational(error);
    });
    if (text === undefined) continue;
    bytes += Buffer.byteLength(text);
    if (bytes > SEARCHED_BYTES_MAX)
      throw new UsageError(
        `${option}: the .avsc files beside ${path} exceed ${sizeText(SEARCHED_BYTES_MAX)}. Move the unneeded ones away`,
      );
    files.push({ name, text });
  }
  return files;
}
