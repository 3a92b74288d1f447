import { constants } from "node:buffer";
import { textLayout } from "../../lib/text/text-file.ts";
import { asUtf8, lineGroups } from "../io/lines.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { parseLine, type LineRecord, type LineRules, type NumberedRecord } from "./record-line.ts";

/** Converts the first records, and at least one. Rejects with ERR_LINE if that one does not fit. */
export type LineEncoder = (records: readonly NumberedRecord[]) => Promise<NumberedRecord[]>;

export interface InputRules {
  readonly rules: LineRules;
  /** Replaces `parseLine`. */
  readonly parse?: (line: Buffer, number: number) => LineRecord;
  readonly encode?: LineEncoder | undefined;
  /** The input is text in any Unicode encoding, and blank lines are skipped. */
  readonly isText?: boolean;
  /** A longer line ends the input. */
  readonly lineBytesMax: number;
}

/** Just below the default of socket.request.max.bytes, above which a broker closes the connection without an error. */
export const RECORD_BYTES_MAX = 104_000_000;

/**
 * A line that only exceeds a lower limit on records fails alone, as in Kafka's script. Hex and base64 take up to two
 * characters for a byte.
 */
export function lineBytesMaxFor(recordBytesMax: number, isEncoded = false): number {
  return Math.min(Math.max(recordBytesMax, RECORD_BYTES_MAX) * (isEncoded ? 2 : 1), constants.MAX_STRING_LENGTH);
}

/** Keeps a job far below the schema worker's time limit. */
const GROUP_RECORDS_MAX = 500;
const BLANKS = [0x09, 0x1a, 0x20];

/**
 * Yields the records of the input's lines in groups, none of which waits for more input. A bad line throws after all
 * records before it were yielded.
 */
export async function* inputRecords(
  input: AsyncIterable<Buffer>,
  { rules, parse, encode, isText = false, lineBytesMax }: InputRules,
  stop: AbortSignal,
  err: ToolIo["err"],
): AsyncGenerator<readonly NumberedRecord[], void> {
  let number = 0;
  for await (const lines of lineGroups(isText ? asUtf8(input) : input, lineBytesMax)) {
    // The input was cut off, perhaps within this line.
    if (stop.aborted) return;
    const records: NumberedRecord[] = [];
    let failure: { readonly error: unknown } | undefined;
    try {
      for (const line of lines) {
        if (++number === 1) warnOfWideText(line, err);
        if (isText && isBlank(line, rules)) continue;
        records.push({ record: parse?.(line, number) ?? parseLine(line, number, rules), number });
      }
    } catch (error) {
      failure = { error };
    }
    for (let done = 0; done < records.length;) {
      const group = encode === undefined ? records : await encode(records.slice(done, done + GROUP_RECORDS_MAX));
      done += group.length;
      yield group;
    }
    if (failure !== undefined) throw failure.error;
  }
}

function isBlank(line: Buffer, { nullMarker }: LineRules): boolean {
  return line.every((byte) => BLANKS.includes(byte)) && line.toString() !== nullMarker;
}

function warnOfWideText(firstLine: Buffer, err: ToolIo["err"]): void {
  const { wide } = textLayout(firstLine);
  if (wide !== undefined)
    err(`the input seems to be ${wide}, whose lines can't be told apart byte by byte: convert it with iconv -t UTF-8`);
}
