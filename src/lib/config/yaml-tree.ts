import {
  Composer,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  Lexer,
  Parser,
  type CST,
  type LineCounter,
  type ParsedNode,
  type YAMLError,
  type YAMLMap,
} from "yaml";

/**
 * Reads YAML in linear time and bounded memory. The library's own ways to find duplicate keys and to resolve aliases are
 * quadratic, and it has no limit on nesting.
 */

const DEPTH_MAX = 20;
/** Each word, run of blanks, mark and line break is a token. */
const TOKENS_MAX = 600_000;
/** These begin a value, which takes far more memory than a token. */
const MARKS: ReadonlySet<string> = new Set([":", ",", "-", "?", "[", "{"]);
const MARKS_MAX = 130_000;
/** These two count what an alias stands for each time that it is used. */
const VALUES_MAX = 250_000;
const CHARACTERS_MAX = 16_000_000;
/** The library joins a text in double quotes, or of several lines, from tiny pieces. */
const JOINED_CHARACTERS_PER_TOKEN = 5;
/** The parser's stack also holds the document and a scalar. */
const STACK_MAX = DEPTH_MAX + 2;

/** yq writes each merge as `!!merge <<`. */
const MERGE_TAG = { tag: "tag:yaml.org,2002:merge", resolve: (text: string) => text };

const TOO_DEEP = `values are nested more than ${DEPTH_MAX} deep, or brackets are not closed`;
const TOO_LARGE = `the file has more than ${TOKENS_MAX} YAML tokens, or ${MARKS_MAX} of the marks : , - ? [ {. Split it`;

/** Where the file is wrong. Without `advice`, the parser's `code` is all that is known. */
export class YamlMistake extends Error {
  readonly offset: number;
  readonly code: YAMLError["code"] | undefined;
  readonly advice: string | undefined;

  constructor(offset: number, { code, advice }: { readonly code?: YAMLError["code"]; readonly advice?: string }) {
    super(advice ?? code);
    this.offset = offset;
    this.code = code;
    this.advice = advice;
  }
}

/** A value, with the offset of its key, or else its own. Aliases share their anchor's `value`. */
export interface YamlNode {
  readonly offset: number;
  readonly value: string | readonly YamlNode[] | ReadonlyMap<string, YamlNode>;
}

/** Every scalar stays as it was written, so 2.70 and 9223372036854775807 are not rounded. Throws a YamlMistake. */
export function parseYaml(text: string, lines: LineCounter): YamlNode {
  const composer = new Composer({
    schema: "failsafe",
    resolveKnownTags: false,
    customTags: [MERGE_TAG],
    uniqueKeys: false,
  });
  // Later errors are mostly consequences of the first, and the composer would keep a stack trace for each.
  let first: YamlMistake | undefined;
  const onError = (at: number | readonly [number] | { offset: number }, code: YAMLError["code"]): never => {
    first ??= new YamlMistake(typeof at === "number" ? at : "offset" in at ? at.offset : at[0], { code });
    throw first;
  };
  Object.assign(composer, { onError });
  const [document] = composer.compose(tokensOf(text, lines), true, text.length);
  const [error] = document?.errors ?? [];
  if (error !== undefined) throw new YamlMistake(error.pos[0], error);
  return new TreeBuilder().build(document?.contents ?? null, 0, 0);
}

function* tokensOf(text: string, lines: LineCounter): Generator<CST.Token> {
  let documents = 0;
  for (const token of limitedTokens(text, lines)) {
    if (token.type === "document" && ++documents > 1) throw new YamlMistake(token.offset, { code: "MULTIPLE_DOCS" });
    yield token;
    if (token.type === "error") throw new YamlMistake(token.offset, { code: "UNEXPECTED_TOKEN" });
  }
}

function* limitedTokens(text: string, lines: LineCounter): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  let [tokens, marks] = [0, 0];
  for (const lexeme of new Lexer().lex(text)) {
    const { offset } = parser;
    yield* parser.next(lexeme);
    const isJoined = lexeme.startsWith('"') || lexeme.includes("\n");
    // The lexer's own markers take no room in the text.
    if (parser.offset > offset) tokens += isJoined ? Math.ceil(lexeme.length / JOINED_CHARACTERS_PER_TOKEN) : 1;
    if (MARKS.has(lexeme)) marks++;
    if (parser.stack.length > STACK_MAX) throw new YamlMistake(offset, { advice: TOO_DEEP });
    if (tokens > TOKENS_MAX || marks > MARKS_MAX) throw new YamlMistake(offset, { advice: TOO_LARGE });
  }
  yield* parser.end();
}

interface Anchor {
  readonly value: YamlNode["value"];
  readonly values: number;
  readonly characters: number;
  readonly height: number;
}

class TreeBuilder {
  readonly #anchors = new Map<string, Anchor | "unfinished">();
  #values = 0;
  #characters = 0;
  /** Within the node that is being built. */
  #deepest = 0;

  build(node: ParsedNode | null, offset: number, depth: number): YamlNode {
    const own = node?.range[0] ?? offset;
    if (isAlias(node)) {
      const anchor = this.#anchors.get(node.source);
      // It may be a value such as *abc that lacks its quotes.
      if (anchor === undefined) throw new YamlMistake(own, { code: "BAD_ALIAS" });
      if (anchor === "unfinished")
        throw new YamlMistake(own, { advice: "this alias refers to a value that contains it" });
      this.#count(own, anchor.values, anchor.characters, depth + anchor.height);
      return { offset, value: anchor.value };
    }
    const [values, characters, deepest] = [this.#values, this.#characters, this.#deepest];
    this.#deepest = 0;
    if (node?.anchor !== undefined) this.#anchors.set(node.anchor, "unfinished");
    const text = isScalar(node) && typeof node.value === "string" ? node.value : "";
    this.#count(own, 1, text.length, depth);
    let value: YamlNode["value"] = text;
    if (isMap(node)) value = this.#entries(node, depth + 1);
    if (isSeq(node)) value = node.items.map((item) => this.build(item, item.range[0], depth + 1));
    if (node?.anchor !== undefined) {
      // This is a value such as &abc that lacks its quotes.
      if (value === "") throw new YamlMistake(own, { code: "BAD_ALIAS" });
      const size = { values: this.#values - values, characters: this.#characters - characters };
      // An anchor of the same name within this value stands later in the file, and so is the one that counts.
      if (this.#anchors.get(node.anchor) === "unfinished")
        this.#anchors.set(node.anchor, { value, ...size, height: this.#deepest - depth });
    }
    this.#deepest = Math.max(deepest, this.#deepest);
    return { offset, value };
  }

  #entries({ items, range }: YAMLMap.Parsed, depth: number): Map<string, YamlNode> {
    const entries = new Map<string, YamlNode>();
    const ownNames = new Set<string>();
    for (const { key, value } of items) {
      const offset = key?.range[0] ?? range[0];
      const name = this.build(key, offset, depth).value;
      if (typeof name !== "string") throw new YamlMistake(offset, { code: "NON_STRING_KEY" });
      if (name === "<<" && isScalar(key) && key.type === "PLAIN") {
        mergeInto(entries, this.build(value, offset, depth - 1));
        continue;
      }
      if (ownNames.has(name)) throw new YamlMistake(offset, { code: "DUPLICATE_KEY" });
      ownNames.add(name);
      entries.set(name, this.build(value, offset, depth));
    }
    return entries;
  }

  #count(offset: number, values: number, characters: number, depth: number): void {
    this.#values += values;
    this.#characters += characters;
    this.#deepest = Math.max(this.#deepest, depth);
    if (depth > DEPTH_MAX) throw new YamlMistake(offset, { advice: TOO_DEEP });
    if (this.#values > VALUES_MAX || this.#characters > CHARACTERS_MAX)
      throw new YamlMistake(offset, {
        advice:
          `the file has more than ${VALUES_MAX} keys and values, or ${CHARACTERS_MAX} characters in them, ` +
          "counting what its aliases stand for. Split it",
      });
  }
}

function mergeInto(entries: Map<string, YamlNode>, merged: YamlNode): void {
  for (const { offset, value } of isList(merged.value) ? merged.value : [merged]) {
    if (typeof value === "string" || isList(value))
      throw new YamlMistake(offset, { advice: "<< takes the alias of a section with keys, or a list of them" });
    for (const [name, entry] of value) if (!entries.has(name)) entries.set(name, entry);
  }
}

export function isList(value: YamlNode["value"]): value is readonly YamlNode[] {
  return Array.isArray(value);
}
