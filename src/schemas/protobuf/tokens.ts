import { lineAndColumn } from "../exact-json.ts";
import { invalidSchema, SCHEMA_LIMITS } from "../types.ts";

export interface Token {
  readonly text: string;
  readonly start: number;
}

/** An option as it was written. */
export interface WrittenOption {
  readonly name: string;
  readonly value: string;
}

const TOKEN = /\/\/[^\n]*|\/\*[^]*?(?:\*\/|$)|"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'|[-+\w.]+|\S/g;
const CLOSING: Readonly<Record<string, string>> = { "{": "}", "[": "]", "(": ")", "<": ">" };

/** Without comments. Brackets are checked here, so whatever walks the tokens finds them balanced. */
export function tokenize(source: string): Token[] {
  const tokens: Token[] = [];
  const open: (Token & { fields?: number })[] = [];
  const fail = (start: number, problem: string): Error => invalidSchema(lineAndColumn(source, start), problem);
  for (const { 0: text, index: start } of source.matchAll(TOKEN)) {
    if (text.startsWith("/*") && !text.endsWith("*/")) throw fail(start, "the comment is not closed");
    if (text.startsWith("//") || text.startsWith("/*")) continue;
    if (text === '"' || text === "'") throw fail(start, "the string is not closed");
    if (
      Object.hasOwn(CLOSING, text) &&
      open.push({ text, start, ...(tokens.at(-2)?.text === "message" && { fields: 0 }) }) > SCHEMA_LIMITS.depth
    )
      throw fail(start, `nested more than ${SCHEMA_LIMITS.depth} levels deep`);
    if (isClosing(text) && CLOSING[open.pop()?.text ?? ""] !== text) throw fail(start, `unexpected ${text}`);
    // protobufjs drops this name silently, and takes quadratic time for a message's fields.
    if (text === "__proto__") throw fail(start, "the name __proto__ is not supported");
    const block = open.at(-1);
    if (text === "=" && block?.fields !== undefined && ++block.fields > SCHEMA_LIMITS.protobufFields)
      throw fail(block.start, `the message has more than ${SCHEMA_LIMITS.protobufFields} fields`);
    tokens.push({ text, start });
  }
  const unclosed = open.pop();
  if (unclosed !== undefined) throw fail(unclosed.start, `${unclosed.text} is not closed`);
  return tokens;
}

function isClosing(text: string): boolean {
  return text.length === 1 && "}])>".includes(text);
}

/** The index after the token at `from`, or after the brackets that it opens. */
export function skip(tokens: readonly Token[], from: number): number {
  let at = from;
  let depth = 0;
  do {
    const text = tokens[at++]?.text ?? "";
    if (Object.hasOwn(CLOSING, text)) depth++;
    else if (isClosing(text)) depth--;
  } while (depth > 0 && at < tokens.length);
  return at;
}

/** An option's value on one line, without the choices of punctuation that the text format leaves. */
export function valueText(tokens: readonly Token[]): string {
  const open: string[] = [];
  let result = "";
  let previous = "[";
  for (const { text } of tokens) {
    if ((text === "," || text === ";") && open.at(-1) !== "[") continue;
    if (text === "{" && ![":", "[", ","].includes(previous)) result += ":";
    if (Object.hasOwn(CLOSING, text)) open.push(text);
    else if (isClosing(text)) open.pop();
    const isJoined = ["[", "-", "/"].includes(previous) || [":", ",", "]", "/"].includes(text);
    result += isJoined ? text : ` ${text}`;
    previous = text;
  }
  return result;
}

export interface Lifted {
  /** The source with `oN = 0` in the place of option N, and with its lines where they were. */
  readonly source: string;
  readonly options: readonly WrittenOption[];
  /** The value of `syntax` or `edition`. */
  readonly syntax: string;
  readonly imports: readonly { readonly name: string; readonly modifier: string }[];
}

/**
 * Takes out what protobufjs would not give back exactly. It rounds 64-bit numbers in options, makes no difference
 * between a string and an enum value, and forgets which imports are public.
 */
export function liftOptions(text: string): Lifted {
  const tokens = tokenize(text);
  const options: WrittenOption[] = [];
  const imports: { name: string; modifier: string }[] = [];
  let syntax = "proto2";
  let source = "";
  let copied = 0;
  const word = (at: number): string => tokens[at]?.text ?? "";
  const emit = (at: number, replacement = word(at)): void => {
    const start = tokens[at]?.start ?? text.length;
    const gap = text.slice(copied, start);
    source += (gap.replace(/[^\n]+/g, "") || (gap === "" ? "" : " ")) + replacement;
    copied = start + word(at).length;
  };

  /** Returns the index of the token that ends the option. */
  function lift(from: number): number {
    let end = from;
    while (end < tokens.length && ![",", ";", "]", "}"].includes(word(end))) end = skip(tokens, end);
    const all = tokens.slice(from, end);
    const equals = all.findIndex((token) => token.text === "=");
    const name = all
      .slice(0, equals)
      .map((token) => token.text)
      .join("");
    const value = all.slice(equals + 1);
    const isOneValue = skip(value, value[0]?.text === "-" ? 1 : 0) === value.length || value.every(isString);
    if (equals < 1 || value.length === 0 || !isOneValue || !/^(?:[\w.]|\([\w.]+\))+$/.test(name))
      throw invalidSchema(
        lineAndColumn(text, tokens[from]?.start ?? text.length),
        "expected an option as name = value;",
      );
    const index = options.push({ name, value: valueText(value) }) - 1;
    // protobufjs needs this one to accept an enum's aliases.
    emit(from, name === "allow_alias" ? `allow_alias = ${valueText(value)}; option o${index} = 0` : `o${index} = 0`);
    return end;
  }

  for (let at = 0; at < tokens.length;) {
    const startsStatement = ["", ";", "{", "}"].includes(word(at - 1));
    emit(at);
    if (word(at) === "[") {
      for (at = lift(at + 1); word(at) === ","; at = lift(at + 1)) emit(at);
    } else if (startsStatement && word(at) === "option") at = lift(at + 1);
    else {
      if (startsStatement && ["syntax", "edition"].includes(word(at)) && word(at + 1) === "=")
        syntax = word(at + 2).slice(1, -1);
      const name = startsStatement && word(at) === "import" ? tokens.slice(at + 1, at + 3).find(isString) : undefined;
      if (name !== undefined) imports.push({ name: name.text.slice(1, -1), modifier: word(at + 1) });
      at++;
    }
  }
  return { source, options, syntax, imports };
}

function isString({ text }: Token): boolean {
  return /^["']/.test(text);
}
