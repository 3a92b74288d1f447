import { errorCode, OperationalError } from "../error.ts";

/** Decodes the files that users write. A file is UTF-8, unless a byte order mark names another encoding. */

export type WideEncoding = "UTF-16LE" | "UTF-16BE" | "UTF-32LE" | "UTF-32BE";
type Encoding = WideEncoding | "UTF-8";

export interface TextLayout {
  /** Undefined unless a byte order mark names one. */
  readonly wide: WideEncoding | undefined;
  /** The length of the byte order mark; 0 if there is none. */
  readonly markBytes: number;
}

/** What stands for invalid bytes in the result of `decodeLeniently`. */
export const REPLACEMENT = "\ufffd";
export const SAVE_AS_UTF8 = "save the file as UTF-8, or convert it with iconv -f ENCODING -t UTF-8";

/** Longer marks first, since that of UTF-32LE begins with that of UTF-16LE. */
const MARKS: readonly (readonly [hex: string, wide: WideEncoding | undefined])[] = [
  ["fffe0000", "UTF-32LE"],
  ["0000feff", "UTF-32BE"],
  ["efbbbf", undefined],
  ["fffe", "UTF-16LE"],
  ["feff", "UTF-16BE"],
];

export function textLayout(bytes: Buffer): TextLayout {
  const start = bytes.toString("hex", 0, 4);
  const [hex = "", wide] = MARKS.find(([mark]) => start.startsWith(mark)) ?? [];
  return { wide, markBytes: hex.length / 2 };
}

/** The text without its byte order mark. Throws ERR_FILE, with `origin` and the line, for invalid bytes. */
export function decodeText(bytes: Buffer, origin: string): string {
  const { wide, markBytes } = textLayout(bytes);
  const text = decodeStrictly(bytes.subarray(markBytes), wide);
  if (text === undefined) {
    const line = textLines(decodeLeniently(bytes)).findIndex((one) => one.includes(REPLACEMENT)) + 1;
    throw encodingError(`${origin}:${line}`, wide);
  }
  if (isUnmarkedUtf16(text)) throw unmarkedUtf16Error(origin);
  return text;
}

/** For text that is checked after its comments are dropped, or whose damage something else reports. */
export function decodeLeniently(bytes: Buffer): string {
  const { wide, markBytes } = textLayout(bytes);
  return decodeWith(bytes.subarray(markBytes), wide ?? "UTF-8", { fatal: false });
}

/** Decodes bytes that follow the byte order mark. Returns undefined if they are invalid. */
export function decodeStrictly(bytes: Buffer, encoding: Encoding = "UTF-8"): string | undefined {
  try {
    return decodeWith(bytes, encoding, { fatal: true });
  } catch (error) {
    if (error instanceof RangeError || errorCode(error) === "ERR_ENCODING_INVALID_ENCODED_DATA") return undefined;
    throw error;
  }
}

export function encodingError(place: string, encoding: Encoding = "UTF-8"): OperationalError {
  return new OperationalError("ERR_FILE", `${place}: this line is not ${encoding} text: ${SAVE_AS_UTF8}`);
}

/** Such bytes are valid in UTF-8 and ISO 8859-1, so no decoder refuses them. */
export function isUnmarkedUtf16(text: string): boolean {
  return /^\0?(?:[^\0]\0){2}|(?:\w\0){4}/.test(text);
}

export function unmarkedUtf16Error(place: string): OperationalError {
  return new OperationalError(
    "ERR_FILE",
    `${place} has NUL bytes, like UTF-16 without a byte order mark: ${SAVE_AS_UTF8}`,
  );
}

/** Splits at the line ends of Unix, Windows and the old Mac OS. */
export function textLines(text: string): string[] {
  return text.split(/\r\n|\r|\n/);
}

export function decodeWith(bytes: Buffer, encoding: Encoding, { fatal }: { readonly fatal: boolean }): string {
  if (!encoding.startsWith("UTF-32")) return new TextDecoder(encoding, { fatal, ignoreBOM: true }).decode(bytes);
  // TextDecoder has no UTF-32.
  let text = "";
  for (let at = 0; at < bytes.length; at += 4) {
    const code = at + 4 > bytes.length ? -1 : encoding === "UTF-32LE" ? bytes.readInt32LE(at) : bytes.readInt32BE(at);
    const isCharacter = (code >= 0 && code < 0xd8_00) || (code >= 0xe0_00 && code <= 0x10_ffff);
    if (fatal && !isCharacter) throw new RangeError(`invalid ${encoding}`);
    text += isCharacter ? String.fromCodePoint(code) : REPLACEMENT;
  }
  return text;
}
