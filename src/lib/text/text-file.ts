import { isUtf8 } from "node:buffer";

/** Decodes the files that users write, whichever editor or spreadsheet saved them. */

export type WideEncoding = "UTF-16LE" | "UTF-16BE" | "UTF-32LE" | "UTF-32BE";

export interface TextLayout {
  /** Undefined for UTF-8 and the legacy encodings, in which ASCII characters take one byte. */
  readonly wide: WideEncoding | undefined;
  /** The length of the byte order mark; 0 if there is none. */
  readonly markBytes: number;
}

/** Longer marks first, since that of UTF-32LE begins with that of UTF-16LE. */
const MARKS: readonly (readonly [hex: string, wide: WideEncoding | undefined])[] = [
  ["fffe0000", "UTF-32LE"],
  ["0000feff", "UTF-32BE"],
  ["efbbbf", undefined],
  ["fffe", "UTF-16LE"],
  ["feff", "UTF-16BE"],
];
const SAMPLE_BYTES = 4096;

export function textLayout(bytes: Buffer): TextLayout {
  const start = bytes.toString("hex", 0, 4);
  const mark = MARKS.find(([hex]) => start.startsWith(hex));
  if (mark !== undefined) return { wide: mark[1], markBytes: mark[0].length / 2 };
  // Without a mark, UTF-16 shows by the zero byte beside each ASCII character.
  const sample = bytes.subarray(0, SAMPLE_BYTES);
  let [little, big] = [0, 0];
  for (let at = 0; at + 1 < sample.length; at += 2) {
    if (sample[at] !== 0 && sample[at + 1] === 0) little++;
    if (sample[at] === 0 && sample[at + 1] !== 0) big++;
  }
  const wide = Math.max(little, big) * 4 > sample.length ? (little > big ? "UTF-16LE" : "UTF-16BE") : undefined;
  return { wide, markBytes: 0 };
}

/**
 * The text without its byte order mark. Unless it is UTF-16 or UTF-32, each line is UTF-8 if it is valid as such, GBK
 * if it looks like Chinese, and otherwise ISO 8859-1: a file that was edited on two systems has lines of both.
 */
export function decodeText(bytes: Buffer): string {
  const { wide, markBytes } = textLayout(bytes);
  const body = bytes.subarray(markBytes);
  if (wide !== undefined) return decodeWide(body, wide);
  if (isUtf8(body)) return body.toString("utf8");
  return body.toString("latin1").replace(/[^\r\n]+/g, decodeLine);
}

/** Splits at the line ends of Unix, Windows and the old Mac OS. */
export function textLines(text: string): string[] {
  return text.split(/\r\n|\r|\n/);
}

export function decodeWide(bytes: Buffer, encoding: WideEncoding): string {
  if (encoding === "UTF-16LE" || encoding === "UTF-16BE") return new TextDecoder(encoding).decode(bytes);
  return Array.from({ length: Math.floor(bytes.length / 4) }, (_, index) => {
    const code = encoding === "UTF-32LE" ? bytes.readUInt32LE(index * 4) : bytes.readUInt32BE(index * 4);
    return code > 0x10_ffff ? "\ufffd" : String.fromCodePoint(code);
  }).join("");
}

/** Decodes one line of a file that is not UTF-16 or UTF-32. `line` has one character per byte. */
export function decodeLine(line: string): string {
  const bytes = Buffer.from(line, "latin1");
  if (isUtf8(bytes)) return bytes.toString("utf8");
  // Common Chinese characters are two bytes above 0xA0. In Western text such a pair is rare, and is inside a word.
  if (!/[\xa1-\xfe]{4}|(?<![a-z])[\xa1-\xfe]{2}|[\xa1-\xfe]{2}(?![a-z])/i.test(line)) return line;
  try {
    return new TextDecoder("gb18030", { fatal: true }).decode(bytes);
  } catch {
    return line;
  }
}
