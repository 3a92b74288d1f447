import type { ConsumedRecord } from "../../kafka/client/consumer/consumer.ts";
import { UsageError } from "../../lib/error.ts";
import type { Part } from "../../schemas/format-names.ts";
import type { FieldFormatter } from "../print/records.ts";

/** The output template of `consume`, which prints what `kcat -f` prints. */

type Piece = (record: ConsumedRecord, show: FieldFormatter) => Buffer;

export interface Template {
  /** The parts whose contents it prints. */
  readonly parts: readonly Part[];
  readonly hasHeaders: boolean;
  readonly format: (record: ConsumedRecord, show: FieldFormatter) => Buffer[];
}

const TEMPLATE_LENGTH_MAX = 10_000;
const NOTHING = Buffer.alloc(0);
const TOKEN = /%.?|\\x[\da-fA-F]{1,3}|\\.?|[^%\\]+/gsu;
const ESCAPES = new Map([
  ["\\n", "\n"],
  ["\\r", "\r"],
  ["\\t", "\t"],
]);

const textOf = (value: string | number | bigint): Buffer => Buffer.from(String(value));

const PLACEHOLDERS = new Map<string, Piece>([
  ["%t", ({ topic }) => textOf(topic)],
  ["%p", ({ partition }) => textOf(partition)],
  ["%o", ({ offset }) => textOf(offset)],
  ["%T", ({ timestamp }) => textOf(timestamp)],
  ["%k", ({ key }, show) => (key === null ? NOTHING : show(key))],
  ["%s", ({ value }, show) => (value === null ? NOTHING : show(value))],
  ["%K", ({ key }) => textOf(key?.length ?? -1)],
  ["%S", ({ value }) => textOf(value?.length ?? -1)],
  ["%R", binaryLength],
  ["%h", headerList],
  ["%%", () => textOf("%")],
]);

/** Throws ERR_USAGE. */
export function parseTemplate(text: string): Template {
  if (text === "" || text.length > TEMPLATE_LENGTH_MAX)
    throw new UsageError(`--template must have 1 to ${TEMPLATE_LENGTH_MAX} characters`);
  const tokens: string[] = text.match(TOKEN) ?? [];
  const pieces = tokens.map(pieceOf);
  const parts: Part[] = [];
  if (tokens.includes("%k")) parts.push("key");
  if (tokens.includes("%s")) parts.push("value");
  return {
    parts,
    hasHeaders: tokens.includes("%h"),
    format: (record, show) => pieces.map((piece) => piece(record, show)),
  };
}

function pieceOf(token: string): Piece {
  if (!token.startsWith("%")) {
    const bytes = literalOf(token);
    return () => bytes;
  }
  const piece = PLACEHOLDERS.get(token);
  if (piece !== undefined) return piece;
  throw new UsageError(`--template: unknown placeholder ${token}: expected ${[...PLACEHOLDERS.keys()].join(" ")}`);
}

function literalOf(token: string): Buffer {
  if (token === "\\x") throw new UsageError("--template: expected hex digits after \\x");
  if (token.startsWith("\\x")) return Buffer.of(Number.parseInt(token.slice(2), 16));
  return textOf(ESCAPES.get(token) ?? token.replace(/^\\(?=.)/s, ""));
}

function binaryLength({ value }: ConsumedRecord): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value?.length ?? -1);
  return bytes;
}

function headerList({ headers }: ConsumedRecord): Buffer {
  return Buffer.concat(
    headers.flatMap(({ key, value }, index) => [textOf(`${index === 0 ? "" : ","}${key}=`), value ?? textOf("NULL")]),
  );
}
