import {
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  parseDocument,
  visit,
  type Document,
  type YAMLError,
} from "yaml";
import type { z } from "zod";
import { lookalikeIn } from "./mistakes.ts";
import { ConfigError, nearest, type ConfigNote } from "./read.ts";
import { toError } from "../error.ts";
import { hideSecrets } from "../text/secrets.ts";

export type KeyPath = readonly PropertyKey[];

/** By the parser's error code. Its own messages can quote a secret, and name no remedy. */
const SYNTAX_ADVICE: Partial<Record<YAMLError["code"], string>> = {
  TAB_AS_INDENT: "a tab indents this line: use spaces",
  DUPLICATE_KEY: "this key is already set above: keep one of the two",
  BAD_INDENT: "this line is indented wrongly, or a bracket above it is not closed",
  BLOCK_AS_IMPLICIT_KEY: 'the next line is indented too far, or the value contains ": " and needs quotes',
  MULTILINE_IMPLICIT_KEY: 'expected "key: value", with a space after the colon',
  MISSING_CHAR: 'expected "key: value", or a quote or a bracket is not closed',
  BAD_DQ_ESCAPE: "a backslash is an escape between double quotes: use single quotes",
  MULTIPLE_DOCS: "a second document begins here: remove the --- line",
};

type KeyAdvice = (key: string, known: readonly string[]) => string;

export function unknownKeyAdvice(key: string, known: readonly string[]): string {
  const near = nearest(key, known);
  return near === undefined ? `the keys here are ${known.join(", ")}` : `did you mean ${near}?`;
}

/** How often an anchor may be used, counting the aliases within it. */
const ALIASES_MAX = 10_000;

/** A YAML file that knows the line of each key, and collects the problems that are found in it. */
export class YamlSource {
  readonly problems: ConfigNote[] = [];
  readonly #file: string;
  readonly #advise: KeyAdvice;
  readonly #lines = new LineCounter();
  readonly #document: Document.Parsed;

  constructor(original: string, file: string, advise: KeyAdvice = unknownKeyAdvice) {
    const text = original.replace(/\r\n?/g, "\n");
    this.#file = file;
    this.#advise = advise;
    // The failsafe schema keeps every value as it was written, so 2.70 and 9223372036854775807 are not rounded.
    this.#document = parseDocument(text, {
      schema: "failsafe",
      merge: true,
      lineCounter: this.#lines,
      prettyErrors: false,
    });
    // Later syntax errors are mostly consequences of the first.
    const error = this.#document.errors[0] ?? this.#document.warnings[0];
    const offset = error?.pos[0] ?? strayMark(this.#document);
    if (offset === undefined) return;
    // After a key without a value, the parser points to the end of that key's line.
    const gap = error?.code === "DUPLICATE_KEY" ? (/^(?:\s+|#.*)*/.exec(text.slice(offset))?.[0].length ?? 0) : 0;
    const { line } = this.#lines.linePos(offset + gap);
    const written = text.slice(this.#lines.lineStarts[line - 1], this.#lines.lineStarts[line]);
    const key = /^[\s-]*([\w.-]+):/.exec(written)?.[1];
    const advice = lookalikeIn(written) ?? (error && SYNTAX_ADVICE[error.code]);
    const message =
      advice ?? "this is not valid YAML: check the indentation, and quote a value with special characters";
    this.problems.push({ keys: [], message: `${file}:${line}: ${key === undefined ? "" : `${key}: `}${message}` });
  }

  /** The content, if it fits the schema. Otherwise throws a ConfigError that lists every problem. */
  read<Output>(schema: z.ZodType<Output>): Output {
    this.throwIfInvalid();
    const result = schema.safeParse(this.#content(), { reportInput: true });
    if (result.success) return result.data;
    for (const issue of result.error.issues) this.#addIssue(issue);
    throw new ConfigError(this.#file, this.problems);
  }

  /** The line of the key, or of the nearest enclosing key that the file has. */
  lineOf(path: KeyPath): number {
    return this.#lines.linePos(this.#locate(this.#document.contents, path, 0).offset).line;
  }

  /** Finds as much of the path as there is. One dotted key may stand for several of its steps. */
  #locate(start: unknown, path: KeyPath, offset: number): { offset: number; missing: number } {
    if (path.length === 0) return { offset, missing: 0 };
    const node = isAlias(start) ? start.resolve(this.#document) : start;
    const found = path.flatMap((step, index) => {
      const name = path.slice(0, index + 1).join(".");
      const pair = isMap(node) ? node.items.find(({ key }) => isScalar(key) && key.value === name) : undefined;
      const named: unknown = isSeq(node) && index === 0 ? node.items[Number(step)] : pair?.key;
      if (!isNode(named)) return [];
      return this.#locate(pair === undefined ? named : pair.value, path.slice(index + 1), named.range?.[0] ?? offset);
    });
    return found.toSorted((a, b) => a.missing - b.missing)[0] ?? { offset, missing: path.length };
  }

  addProblem(path: KeyPath, message: string): void {
    const key = path.filter((step) => typeof step === "string").join(".");
    const place = `${this.#file}:${this.lineOf(path)}`;
    this.problems.push({
      keys: [key],
      message: [place, ...(key === "" ? [] : [hideSecrets(key)]), message].join(": "),
    });
  }

  throwIfInvalid(): void {
    if (this.problems.length > 0) throw new ConfigError(this.#file, this.problems);
  }

  #content(): unknown {
    try {
      return withoutEmptyValues(this.#document.toJS({ maxAliasCount: ALIASES_MAX }), 0) ?? {};
    } catch (error) {
      const message = `${this.#file}: ${toError(error).message}`;
      throw new ConfigError(this.#file, [{ keys: [], message }]);
    }
  }

  #addIssue(issue: z.core.$ZodIssue): void {
    if (issue.code !== "unrecognized_keys") {
      const cause = typeof issue.input === "string" ? lookalikeIn(issue.input) : undefined;
      this.addProblem(issue.path, cause === undefined ? issue.message : `${issue.message}; ${cause}`);
      return;
    }
    // The schema's message is the list of the known keys.
    for (const key of issue.keys)
      this.addProblem([...issue.path, key], `unknown key: ${this.#advise(key, issue.message.split(", "))}`);
  }
}

/** The offset of a value such as *abc or &abc, which YAML takes for an alias or an anchor. */
function strayMark(document: Document): number | undefined {
  let offset: number | undefined;
  const anchors = new Set<string>();
  visit(document, (_key, node) => {
    if (isNode(node) && !isAlias(node) && node.anchor !== undefined) anchors.add(node.anchor);
    if (isAlias(node) && !anchors.has(node.source)) offset = node.range?.[0];
    if (isScalar(node) && node.anchor !== undefined && node.value === "") offset = node.range?.[0];
    return offset === undefined ? undefined : visit.BREAK;
  });
  return offset;
}

const DEPTH_MAX = 20;

/** A key with nothing behind it, as when all its lines are commented out, counts as not set. */
function withoutEmptyValues(value: unknown, depth: number): unknown {
  if (depth > DEPTH_MAX) throw new Error(`Values are nested more than ${DEPTH_MAX} deep, or an alias refers to itself`);
  // YAML tools rewrite an empty section as null.
  if (value === "" || value === null || (depth === 1 && (value === "null" || value === "~"))) return undefined;
  if (Array.isArray(value)) return value.map((item) => withoutEmptyValues(item, depth + 1));
  if (typeof value !== "object") return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withoutEmptyValues(item, depth + 1)]));
}
