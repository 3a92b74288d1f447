import { LineCounter, type YAMLError } from "yaml";
import type { z } from "zod";
import { lookalikeIn } from "./mistakes.ts";
import { ConfigError, nearest, type ConfigNote } from "./read.ts";
import { isList, parseYaml, YamlMistake, type YamlNode } from "./yaml-tree.ts";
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

/** A file that is wrong throughout would otherwise fill the memory with messages. */
const PROBLEMS_MAX = 100;
const MESSAGE_LENGTH_MAX = 2000;

/** A YAML file that knows the line of each key, and collects the problems that are found in it. */
export class YamlSource {
  readonly problems: ConfigNote[] = [];
  readonly #file: string;
  readonly #advise: KeyAdvice;
  readonly #lines = new LineCounter();
  readonly #root: YamlNode = { offset: 0, value: "" };

  constructor(original: string, file: string, advise: KeyAdvice = unknownKeyAdvice) {
    const text = original.replace(/\r\n?/g, "\n");
    this.#file = file;
    this.#advise = advise;
    try {
      this.#root = parseYaml(text, this.#lines);
    } catch (error) {
      if (!(error instanceof YamlMistake)) throw error;
      this.#addMistake(text, error);
    }
  }

  #addMistake(text: string, { offset, code, advice }: YamlMistake): void {
    const { line, col } = this.#lines.linePos(offset);
    const start = offset - col + 1;
    const [written = ""] = text.slice(start, start + MESSAGE_LENGTH_MAX).split("\n");
    const key = /^[\s-]*([\w.][\w.-]*):/.exec(written)?.[1];
    const message =
      advice ??
      lookalikeIn(written) ??
      (code && SYNTAX_ADVICE[code]) ??
      "this is not valid YAML: check the indentation, and quote a value with special characters";
    const place = `${this.#file}:${line}`;
    this.problems.push({ keys: [], message: `${place}: ${key === undefined ? "" : `${key}: `}${message}` });
  }

  /** The content, if it fits the schema. Otherwise throws a ConfigError that lists every problem. */
  read<Output>(schema: z.ZodType<Output>): Output {
    this.throwIfInvalid();
    const result = schema.safeParse(plainValue(this.#root, 0) ?? {}, { reportInput: true });
    if (result.success) return result.data;
    for (const issue of result.error.issues) this.#addIssue(issue);
    throw new ConfigError(this.#file, this.problems);
  }

  /** The line of the key, or of the nearest enclosing key that the file has. */
  lineOf(path: KeyPath): number {
    return this.#lines.linePos(locate(this.#root, path, 0).offset).line;
  }

  /** Throws a ConfigError once there are too many. */
  addProblem(path: KeyPath, message: string): void {
    if (this.problems.length >= PROBLEMS_MAX) {
      const last = { keys: [], message: `${this.#file} has more problems: correct these first` };
      throw new ConfigError(this.#file, [...this.problems, last]);
    }
    const key = path.filter((step) => typeof step === "string").join(".");
    const place = `${this.#file}:${this.lineOf(path)}`;
    this.problems.push({
      keys: [key],
      message: [place, ...(key === "" ? [] : [hideSecrets(key)]), message].join(": ").slice(0, MESSAGE_LENGTH_MAX),
    });
  }

  throwIfInvalid(): void {
    if (this.problems.length > 0) throw new ConfigError(this.#file, this.problems);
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

/** Finds as much of the path as there is. One dotted key may stand for several of its steps. */
function locate({ value }: YamlNode, path: KeyPath, offset: number): { offset: number; missing: number } {
  const found = path.flatMap((step, index) => {
    if (typeof value === "string" || (isList(value) && index > 0)) return [];
    const child = isList(value) ? value[Number(step)] : value.get(path.slice(0, index + 1).join("."));
    return child === undefined ? [] : locate(child, path.slice(index + 1), child.offset);
  });
  return found.toSorted((a, b) => a.missing - b.missing)[0] ?? { offset, missing: path.length };
}

/** A key with nothing behind it, as when all its lines are commented out, counts as not set. */
function plainValue({ value }: YamlNode, depth: number): unknown {
  // YAML tools rewrite an empty section as null.
  if (value === "" || (depth === 1 && (value === "null" || value === "~"))) return undefined;
  if (typeof value === "string") return value;
  if (isList(value)) return value.map((item) => plainValue(item, depth + 1));
  return Object.fromEntries(Array.from(value, ([key, item]) => [key, plainValue(item, depth + 1)]));
}
