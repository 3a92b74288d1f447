import type { Caveats } from "../../../../schemas/types.ts";
import type { Payload } from "../../../views/record-formats.ts";

/** Turns keys and values into text. Nothing here produces markup. */

export function bytesOf({ encoding, data }: Payload): Uint8Array {
  return encoding === "utf8"
    ? new TextEncoder().encode(data)
    : Uint8Array.from(atob(data), (char) => char.charCodeAt(0));
}

export function isBinary({ encoding, isText }: Payload): boolean {
  return encoding === "base64" && isText !== true;
}

interface Content extends Readonly<Caveats> {
  /** The chosen format, or the type of the schema. */
  readonly name: string;
  readonly shown: Payload;
  readonly isGuess: boolean;
  readonly message?: string;
}

/** Undefined unless the data was decoded. */
export function contentOf({ schema, format }: Payload): Content | undefined {
  const decoded = format ?? schema;
  if (decoded === undefined || "problem" in decoded) return undefined;
  const name = "name" in decoded ? decoded.name : decoded.type.toLowerCase();
  return { ...decoded, name, shown: decoded.display ?? decoded.json, isGuess: "isGuess" in decoded };
}

/** Invalid UTF-8 becomes U+FFFD, and characters that are invisible or reorder their neighbours become escapes. */
export function textOf(payload: Payload): string {
  return visible(payload.encoding === "utf8" ? payload.data : new TextDecoder().decode(bytesOf(payload)));
}

export function visible(text: string): string {
  return text.replace(
    /[^\P{Cc}\t\n\r]|\p{Bidi_Control}/gu,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}

export function hexOf(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

const HEX_ROW_BYTES = 16;

export function hexDump(bytes: Uint8Array): string {
  const rows: string[] = [];
  for (let at = 0; at < bytes.length; at += HEX_ROW_BYTES) {
    const row = bytes.subarray(at, at + HEX_ROW_BYTES);
    const ascii = Array.from(row, (byte) => (byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ".")).join("");
    rows.push(`${at.toString(16).padStart(5, "0")}  ${hexOf(row).padEnd(3 * HEX_ROW_BYTES)} ${ascii}`);
  }
  return rows.join("\n");
}

/** Undefined unless the text is pairs of hex digits, with any white space between them. */
export function hexToBase64(text: string): string | undefined {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) return undefined;
  return btoa(digits.replace(/../g, (pair) => String.fromCharCode(Number.parseInt(pair, 16))));
}

export interface JsonToken {
  readonly kind: "name" | "string" | "literal" | "layout";
  readonly text: string;
}

const INDENT_DEPTH_MAX = 20;

/**
 * Indents JSON by rearranging its tokens rather than its parsed value, which keeps big numbers, repeated names and the
 * order of names as they were written. Undefined if the text is not JSON.
 */
export function jsonTokens(text: string): JsonToken[] | undefined {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  const words = text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g) ?? [];
  let depth = 0;
  const newLine = (): string => `\n${"  ".repeat(Math.min(depth, INDENT_DEPTH_MAX))}`;
  return words.map((word, index): JsonToken => {
    if (word.startsWith('"')) return { kind: words[index + 1] === ":" ? "name" : "string", text: visible(word) };
    if (word === "{" || word === "[") {
      depth++;
      return { kind: "layout", text: word + newLine() };
    }
    if (word === "}" || word === "]") {
      depth--;
      return { kind: "layout", text: newLine() + word };
    }
    if (word === "," || word === ":") return { kind: "layout", text: word === "," ? `,${newLine()}` : ": " };
    return { kind: /^[{[]/.test(word) ? "layout" : "literal", text: word.replace(/\s/g, "") };
  });
}

export function indented(json: string): string {
  return (
    jsonTokens(json)
      ?.map(({ text }) => text)
      .join("") ?? json
  );
}
