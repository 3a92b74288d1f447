import { OperationalError } from "../error.ts";
import { escapeNonAscii, findCharacters } from "./properties.ts";
import { REPLACEMENT, SAVE_AS_UTF8 } from "../text/text-file.ts";

const JAAS_CHARACTERS_MAX = 4 * 1024 * 1024;
const SLIPS_MAX = 10;

const ESCAPES: Readonly<Record<string, string>> = { a: "\u0007", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

/** What web pages and input methods put in the place of JAAS's own punctuation. Java takes it for letters. */
const LOOKALIKES: readonly (readonly [RegExp, string])[] = [
  [
    /[\u00ab\u00bb\u2018-\u201f\u2033\uff02\uff07]/,
    'a typographic (curly) quote, which becomes part of the text: type "',
  ],
  [
    /[\u00a0\u2000-\u200f\u202f\u2060\u3000\ufeff]/,
    "a no-break or invisible space, which becomes part of the word: type a space",
  ],
  [/[\u2010-\u2015\uff1b\uff1d\uff5b\uff5d]/, "a character that only looks like ASCII: type it again"],
];

const NOT_UTF8 = `this text is not UTF-8, so some of its characters are lost: ${SAVE_AS_UTF8}`;

export interface Token {
  readonly kind: "word" | "quoted" | "symbol" | "end";
  readonly value: string;
  readonly at: number;
  readonly end: number;
}

/** Splits the input as java.io.StreamTokenizer does, except that a word may start with a digit. */
export class Tokens {
  readonly #input: string;
  readonly #origin: string;
  /** Text that parses, but not as its writer meant. */
  #slips: { readonly at: number; readonly text: string }[] = [];
  #slipCount = 0;
  #at = 0;
  #previous: Token | undefined;
  #next: Token;

  constructor(input: string, origin: string) {
    if (input.length > JAAS_CHARACTERS_MAX)
      throw new OperationalError("ERR_JAAS", `${origin} is longer than ${JAAS_CHARACTERS_MAX} characters`);
    this.#input = input;
    this.#origin = origin;
    this.#next = this.#read();
  }

  get previous(): Token | undefined {
    return this.#previous;
  }

  get next(): Token {
    return this.#next;
  }

  atEnd(): boolean {
    return this.#next.kind === "end";
  }

  isAt(symbol: string): boolean {
    return this.#next.kind === "symbol" && this.#next.value === symbol;
  }

  take(): Token {
    this.#previous = this.#next;
    this.#next = this.#read();
    return this.#previous;
  }

  skip(symbol: string): boolean {
    const isThere = this.isAt(symbol);
    if (isThere) this.take();
    return isThere;
  }

  /** A lookalike on the same line is the likely cause, so it is named too. */
  error(problem: string, at = this.#next.at): OperationalError {
    const line = this.#linesTo(at).length;
    const slip = this.#slips.find((one) => this.#linesTo(one.at).length >= line - 1);
    const cause = slip === undefined ? "" : `; ${this.#place(slip.at)}: ${slip.text}`;
    return new OperationalError(
      "ERR_JAAS",
      `${this.#origin}: invalid JAAS syntax at ${this.#place(at)}: ${problem}${cause}`,
    );
  }

  lineOf(at: number): number {
    return this.#linesTo(at).length;
  }

  addSlip(at: number, text: string): void {
    if (++this.#slipCount <= SLIPS_MAX) this.#slips.push({ at, text });
  }

  /** The messages about the tokens that were taken since the last call. */
  takeSlips(): string[] {
    const taken = this.#slips.filter(({ at }) => at < this.#next.at);
    this.#slips = this.#slips.filter(({ at }) => at >= this.#next.at);
    return taken.map(({ at, text }) => `${this.#origin}: ${this.#place(at)}: ${text}`);
  }

  /** Takes tokens up to the first that had invalid bytes, and returns the message about it. */
  findInvalidText(): string | undefined {
    while (!this.atEnd() && !this.#next.value.includes(REPLACEMENT)) this.take();
    return this.atEnd() ? undefined : `${this.#origin}: ${this.#place(this.#next.at)}: ${NOT_UTF8}`;
  }

  #linesTo(at: number): string[] {
    return this.#input.slice(0, at).split(/\r\n|\r|\n/);
  }

  #place(at: number): string {
    const lines = this.#linesTo(at);
    return `line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
  }

  #read(): Token {
    // oxlint-disable-next-line no-control-regex -- Java treats every control character as white space
    while (this.#match(/[\u0000- ]+|\/\/[^\r\n]*/y) !== undefined || this.#skipBlockComment());
    const at = this.#at;
    const token = (kind: Token["kind"], value: string): Token => ({ kind, value, at, end: this.#at });
    const first = this.#input[at];
    if (first === undefined) return token("end", "");
    if (first === '"' || first === "'") return this.#checked(token("quoted", this.#readQuoted(first)));
    const word = this.#match(/[\w$*.\u00a0-\uffff-]+/y);
    if (word === undefined) {
      this.#at++;
      return token("symbol", first);
    }
    // In a properties file a character arrives as its UTF-8 bytes, some of which end the word.
    this.#noteLookalike(at, word + (/^[\u0080-\u00bf]*/.exec(this.#input.slice(this.#at, this.#at + 2))?.[0] ?? ""));
    return this.#checked(token("word", word));
  }

  #checked(token: Token): Token {
    if (token.value.includes(REPLACEMENT)) this.addSlip(token.at, NOT_UTF8);
    return token;
  }

  #noteLookalike(at: number, text: string): void {
    if (!/\P{ASCII}/u.test(text)) return;
    for (const [pattern, what] of LOOKALIKES) {
      const char = findCharacters(pattern, text);
      if (char !== undefined) return this.addSlip(at, `${escapeNonAscii(char).replace("\\u", "U+")} is ${what}`);
    }
  }

  #skipBlockComment(): boolean {
    if (!this.#input.startsWith("/*", this.#at)) return false;
    const end = this.#input.indexOf("*/", this.#at + 2);
    if (end === -1) throw this.error("this comment has no closing */", this.#at);
    this.#at = end + 2;
    return true;
  }

  #readQuoted(mark: string): string {
    const start = this.#at++;
    let value = "";
    for (;;) {
      const char = this.#input[this.#at++];
      if (char === mark) break;
      if (char === undefined || char === "\n" || char === "\r") {
        if (findCharacters(/[\u2018-\u201f]/, value) !== undefined) this.#noteLookalike(start, value);
        throw this.error("this quote is not closed on its line", start);
      }
      value += char === "\\" ? this.#readEscape(start) : char;
    }
    // A curly quote that was meant to close the value makes it run on to the next option's quote.
    if (findCharacters(/[\u2019\u201d]\s+[\w.-]+\s*=/, value) !== undefined) this.#noteLookalike(start, value);
    return value;
  }

  #readEscape(start: number): string {
    const octal = this.#match(/[0-3][0-7]{0,2}|[4-7][0-7]?/y);
    if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal, 8));
    const char = this.#input[this.#at++] ?? "";
    if (ESCAPES[char] === undefined && !/["'\\]/.test(char))
      this.addSlip(start, "a backslash between quotes is dropped: write two, or four in a properties file");
    return ESCAPES[char] ?? char;
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#input)?.[0];
    if (found !== undefined) this.#at += found.length;
    return found;
  }
}
