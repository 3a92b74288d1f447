/**
 * Keeps text from acting on a terminal or a log. Outputs pass all they write through `printable`, which trusts no
 * string. Only `Formatted` text can carry line breaks and tabs.
 */

/** Control characters, line and paragraph separators, and bidirectional controls. */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
/** Those and unpaired surrogates, which take four times as long to search for. */
const UNPRINTABLE = new RegExp(String.raw`${CONTROLS.source}|\p{Cs}`, "gu");
const SHORT_ESCAPES: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };

/** Text whose line breaks and tabs are the program's own, and whose values are already escaped. */
class Formatted {
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
  }

  toString(): string {
    return this.#text;
  }
}
export type { Formatted };

export type Printable = string | Formatted;

/**
 * Replaces each unprintable character of a string with its JSON escape, so that a line of JSON keeps its values.
 * Backslashes are left alone: ordinary text is unchanged, and escaping twice is harmless.
 */
export function printable(text: Printable): string {
  return typeof text === "string" ? text.replace(UNPRINTABLE, escape) : text.toString();
}

/** One line of printable JSON. JSON.stringify escapes unpaired surrogates itself. */
export function printableJson(value: object): string {
  return JSON.stringify(value).replace(CONTROLS, escape);
}

function escape(char: string): string {
  return SHORT_ESCAPES[char] ?? `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
}

/** A template tag that keeps the template's line breaks and tabs, and escapes the values. */
export function formatted(template: TemplateStringsArray, ...values: readonly (Printable | number)[]): Formatted {
  const texts = values.map((value) => (typeof value === "number" ? String(value) : printable(value)));
  return new Formatted(template.map((literal, index) => literal + (texts[index] ?? "")).join(""));
}

/** Escapes the parts but not the separator. */
export function joined(parts: readonly Printable[], separator: string): Formatted {
  return new Formatted(parts.map(printable).join(separator));
}

/** Escapes the text but not what `style` adds to it. */
export function styled(text: string, style: (escaped: string) => string): Formatted {
  return new Formatted(style(printable(text)));
}

/** Keeps line breaks and tabs and escapes the rest, for text that is already laid out, such as help. */
export function multiline(text: string): Formatted {
  return new Formatted(
    text.replace(UNPRINTABLE, (char, at: number) =>
      char === "\n" || char === "\t" || text.startsWith("\r\n", at) ? char : escape(char),
    ),
  );
}
