import { errorCode, toError } from "../lib/error.ts";
import { sizeText } from "../lib/text/wording.ts";
import { excerpt } from "./exact-json.ts";
import { invalidSchema, SCHEMA_LIMITS, type AvroNames } from "./types.ts";
import type { SchemaWorker } from "./worker.ts";

/** Avro has no imports, so a type that a file lacks is looked for in the files beside it. */

export interface TextFile {
  readonly name: string;
  readonly text: string;
}

interface AvroFile extends TextFile, AvroNames {
  /** Why it cannot be parsed, which matters only if a type is not found. */
  readonly problem?: string;
}

async function withNames(files: readonly TextFile[], worker: SchemaWorker): Promise<AvroFile[]> {
  const all: AvroFile[] = [];
  for (const file of files) {
    try {
      all.push({ ...file, ...(await worker.avroNames(file.text)) });
    } catch (error) {
      if (errorCode(error) !== "ERR_SCHEMA") throw error;
      all.push({ ...file, defined: [], missing: [], problem: toError(error).message });
    }
  }
  return all;
}

/** The files that a schema needs, directly or not. None is read if it needs none. */
export async function neededAvroFiles(
  text: string,
  readOthers: () => readonly TextFile[] | Promise<readonly TextFile[]>,
  worker: SchemaWorker,
): Promise<TextFile[]> {
  const root = await worker.avroNames(text);
  if (root.missing.length === 0) return [];
  const others = await withNames(await readOthers(), worker);
  const defined = new Set(root.defined);
  const needed: AvroFile[] = [];
  const wanted = [...root.missing];
  for (const meanings of wanted) {
    if (meanings.some((name) => defined.has(name))) continue;
    for (const file of definersOf(meanings, others)) {
      needed.push(file);
      for (const further of file.missing) wanted.push(further);
      for (const name of file.defined) defined.add(name);
    }
  }
  const { dependencies, dependencyBytes } = SCHEMA_LIMITS;
  const bytes = needed.reduce((sum, file) => sum + Buffer.byteLength(file.text), 0);
  if (needed.length > dependencies || bytes > dependencyBytes)
    throw invalidSchema("", `a schema may need ${dependencies} other files, of ${sizeText(dependencyBytes)} together`);
  return needed.map((file) => ({ name: file.name, text: file.text }));
}

/** A type's own file counts before those that have it written out. All equals are taken, so that linking finds a conflict. */
function definersOf(meanings: readonly string[], files: readonly AvroFile[]): AvroFile[] {
  for (const name of meanings) {
    const all = files.filter(({ defined }) => defined.includes(name));
    const own = all.filter(({ defined }) => defined[0] === name);
    if (all.length > 0) return own.length > 0 ? own : all;
  }
  const broken = files.find(({ problem }) => problem !== undefined);
  throw invalidSchema(
    "",
    `unknown type ${excerpt(meanings[0])}. Define it, or provide its .avsc file beside this one` +
      (broken === undefined ? "" : `. ${broken.name} cannot be read: ${broken.problem}`),
  );
}

/** The names of the files whose outermost type is `type` or, without one, whose types no other file needs. */
export async function outermostAvroFiles(
  given: readonly TextFile[],
  type: string | undefined,
  worker: SchemaWorker,
): Promise<string[]> {
  const files = await withNames(given, worker);
  for (const { name, problem } of files) if (problem !== undefined) throw invalidSchema(name, problem);
  const needed = new Set(files.flatMap(({ missing }) => missing.flat()));
  const isOutermost = ({ defined }: AvroFile): boolean =>
    type === undefined ? !defined.some((name) => needed.has(name)) : `.${defined[0]}`.endsWith(`.${type}`);
  return files.filter(isOutermost).map(({ name }) => name);
}
