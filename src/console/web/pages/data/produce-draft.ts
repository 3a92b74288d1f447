import { isPlainFormat, type Part, type PlainFormat } from "../../../../schemas/format-names.ts";
import type { RawData } from "../../../views/record-encoding.ts";
import type { Payload, RecordView } from "../../../views/record-formats.ts";
import { bytesOf, contentOf, hexOf, indented } from "./payload.ts";

/** `schema` is the topic's subject, and `file` the schema file that was chosen for reading the topic. */
export type DraftFormat = PlainFormat | "schema" | "file" | "null";

export interface PartDraft {
  readonly format?: DraftFormat;
  readonly text?: string;
  readonly message?: string | undefined;
  /** That of the record from which the form was filled. */
  readonly schemaId?: number;
}

/** The contents of the Produce form. Whatever is missing has its default. */
export interface Draft {
  readonly key?: PartDraft;
  readonly value?: PartDraft;
  readonly headers?: string;
  readonly partition?: string;
  /** That of the record from which the form was filled, until its key is edited. Its producer may hash keys differently. */
  readonly keyPartition?: number | undefined;
}

interface Header {
  readonly name: string;
  readonly value: RawData;
}

/** By topic. Records may be confidential, so drafts stay out of the browser's storage. */
export const drafts = new Map<string, Draft>();

/** Undefined if the page has only a part of the record. */
export function draftOf(record: RecordView): Draft | undefined {
  const { key, value, headers, headerCount } = record;
  const isCut = [key, value, ...headers.map((header) => header.value)].some((payload) => payload?.truncated === true);
  const lacksHeaders = headerCount > headers.length || headers.some(({ isNameCut }) => isNameCut === true);
  if (isCut || lacksHeaders) return undefined;
  return {
    keyPartition: record.partition,
    key: partDraft(record, "key"),
    value: partDraft(record, "value"),
    headers: headers.map(headerLine).join("\n"),
  };
}

function partDraft(record: RecordView, part: Part): PartDraft {
  const payload = record[part];
  if (payload === null) return { format: "null", text: "" };
  const content = contentOf(payload);
  const hasIdInHeader = record.headers.some(({ name }) => name === `__${part}_schema_id`);
  if (content === undefined || content.isGuess || content.shown.truncated || hasIdInHeader) return rawDraft(payload);
  const { name, shown, message, unknownFields, nonUtf8Fields, framing, possibleFramings } = content;
  if (framing === "uuid16") return { format: framing, text: shown.data };
  const wouldLoseBytes = [unknownFields, nonUtf8Fields, framing, possibleFramings].some(
    (caveat) => caveat !== undefined,
  );
  if (wouldLoseBytes) return hexDraft(payload);
  if (isPlainFormat(name)) return isEditable(shown) ? { format: name, text: shown.data } : hexDraft(payload);
  if (payload.schema !== undefined)
    return { format: "schema", text: indented(shown.data), message, schemaId: Number(payload.schema.id) };
  // Encoding with the file would drop the schema id that a registry's serializer put first.
  const mayHaveSchemaId = bytesOf(payload).subarray(0, 2).join() === "0,0";
  return mayHaveSchemaId ? rawDraft(payload) : { format: "file", text: indented(shown.data) };
}

/** A text area drops carriage returns, and an empty key as text would be null. */
function isEditable({ encoding, data }: Payload): boolean {
  return encoding === "utf8" && /^[^\r]+$/.test(data);
}

function rawDraft(payload: Payload): PartDraft {
  return isEditable(payload) ? { format: "text", text: payload.data } : hexDraft(payload);
}

function hexDraft(payload: Payload): PartDraft {
  return { format: "hex", text: hexOf(bytesOf(payload)) };
}

/** A header that `name=value` cannot express is JSON, as in a download. */
function headerLine({ name, value }: RecordView["headers"][number]): string {
  if (value?.encoding !== "utf8") return JSON.stringify({ name, value: value && { base64: value.data } });
  const isSimple = /^[^\s=:{]+$/.test(name) && !/^\s|[\r\n]|\s$/.test(value.data);
  return isSimple ? `${name}=${value.data}` : JSON.stringify({ name, value: value.data });
}

/** Each line is `name=value`, `name:value`, or a header in JSON from a download or `consume --json`. */
export function parseHeaders(text: string, badLine: (line: number) => string): Header[] {
  return text.split(/\r?\n/).flatMap((line, index) => {
    if (line.trim() === "") return [];
    const header = line.startsWith('{"') ? jsonHeader(line) : pairHeader(line);
    if (header === undefined) throw new Error(badLine(index + 1));
    return [header];
  });
}

/** The names that are taken from lines such as `a:b=c`, which can be split in two ways. */
export function ambiguousNames(text: string): string[] {
  return (text.match(/^(?!\{")[^:=\n]+:.*=.*/gm) ?? []).flatMap((line) => pairHeader(line)?.name ?? []);
}

/** In `sig:YWJj==` and `url:http://a/?b=1` the equals sign belongs to the value, but in `app:id=7` it ends the name. */
const NAME_AND_EQUALS = /^(?:[^:=]*=|[\w.:-]+ *=(?!=?$))/;

function pairHeader(line: string): Header | undefined {
  const at = line.indexOf(NAME_AND_EQUALS.test(line) ? "=" : ":");
  return at < 1 ? undefined : { name: line.slice(0, at).trim(), value: line.slice(at + 1).trim() };
}

/** The server checks the value. */
function jsonHeader(line: string): Header | undefined {
  try {
    const { key, name = key, value } = JSON.parse(line) as { key?: unknown; name?: unknown; value?: RawData };
    return typeof name === "string" && value !== undefined ? { name, value } : undefined;
  } catch {
    return undefined;
  }
}
