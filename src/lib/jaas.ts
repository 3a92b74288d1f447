import { OperationalError } from "./error.ts";

/**
 * Parses Java's login configuration (JAAS). Any word of it may be a password, so an error gives the place and never the
 * text. Source: javax.security.auth.login.Configuration, Kafka's JaasConfig.java.
 */

export interface LoginModule {
  /** The Java class, such as org.apache.kafka.common.security.plain.PlainLoginModule. */
  readonly className: string;
  readonly options: ReadonlyMap<string, string>;
}

/** A file's login modules, by the name of their section, such as KafkaServer. */
export type JaasSections = ReadonlyMap<string, readonly LoginModule[]>;

export const JAAS_CHARACTERS_MAX = 4 * 1024 * 1024;

const FLAGS = new Set(["required", "requisite", "sufficient", "optional"]);
const ESCAPES: Readonly<Record<string, string>> = { a: "\u0007", b: "\b", f: "\f", n: "\n", r: "\r", t: "\t", v: "\v" };

/** Parses the value of sasl.jaas.config: one login module. Throws ERR_JAAS, whose message starts with `origin`. */
export function parseLoginModule(text: string, origin: string): LoginModule {
  const tokens = new Tokens(text, origin);
  const module = readModule(tokens, (value) => value);
  if (!tokens.atEnd) throw tokens.error("expected nothing after the login module's semicolon");
  return module;
}

/** Parses a JAAS file. `${name}` in a value stands for that system property. Throws ERR_JAAS. */
export function parseJaasFile(
  text: string,
  origin: string,
  systemProperties: ReadonlyMap<string, string> = new Map(),
): JaasSections {
  const tokens = new Tokens(text, origin);
  const expand = (value: string): string =>
    value.replace(/\$\{([^${}]+)\}/g, (_match, name: string) => {
      const expanded = name === "/" ? "/" : systemProperties.get(name);
      if (expanded === undefined)
        throw tokens.error("the value before this names a system property that no -D option sets");
      return expanded;
    });
  const sections = new Map<string, LoginModule[]>();
  while (!tokens.atEnd) {
    const name = tokens.text("a section name, such as KafkaServer");
    if (sections.has(name)) throw tokens.error("an earlier section has the same name; merge the two");
    tokens.expect("{", "{ after the section name");
    const modules: LoginModule[] = [];
    while (!tokens.skip("}")) modules.push(readModule(tokens, expand));
    tokens.expect(";", "a semicolon after the section's }");
    sections.set(name, modules);
  }
  return sections;
}

/** Writes a login module as the value of sasl.jaas.config. */
export function formatLoginModule({ className, options }: LoginModule): string {
  const pairs = [...options].map(
    ([key, value]) => ` ${/^[a-z][\w.-]*$/i.test(key) ? key : quote(key)}=${quote(value)}`,
  );
  return `${className} required${pairs.join("")};`;
}

function quote(text: string): string {
  return `"${text.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n").replaceAll("\r", "\\r")}"`;
}

function readModule(tokens: Tokens, expand: (value: string) => string): LoginModule {
  const className = tokens.text("the class name of a login module");
  const flags = "required, requisite, sufficient or optional after the login module's class name";
  if (!FLAGS.has(tokens.peekText()?.toLowerCase() ?? "")) throw tokens.error(`expected ${flags}`);
  tokens.text(flags);
  const options = new Map<string, string>();
  while (!tokens.skip(";")) {
    const key = tokens.text('an option such as username="…", or the semicolon that ends the login module');
    tokens.expect("=", "= after an option's name; put values in double quotes");
    options.set(key, expand(tokens.text("an option's value in double quotes")));
  }
  return { className, options };
}

interface Token {
  readonly kind: "text" | "symbol" | "end";
  readonly value: string;
  readonly at: number;
}

/** Splits the input as java.io.StreamTokenizer does, except that a word may start with a digit. */
class Tokens {
  readonly #input: string;
  readonly #origin: string;
  #at = 0;
  #next: Token;

  constructor(input: string, origin: string) {
    if (input.length > JAAS_CHARACTERS_MAX)
      throw new OperationalError("ERR_JAAS", `${origin} is longer than ${JAAS_CHARACTERS_MAX} characters`);
    this.#input = input;
    this.#origin = origin;
    this.#next = this.#read();
  }

  get atEnd(): boolean {
    return this.#next.kind === "end";
  }

  peekText(): string | undefined {
    return this.#next.kind === "text" ? this.#next.value : undefined;
  }

  text(expected: string): string {
    const value = this.peekText();
    if (value === undefined) throw this.error(`expected ${expected}`);
    this.#next = this.#read();
    return value;
  }

  skip(symbol: string): boolean {
    if (this.#next.kind !== "symbol" || this.#next.value !== symbol) return false;
    this.#next = this.#read();
    return true;
  }

  expect(symbol: string, expected: string): void {
    if (!this.skip(symbol)) throw this.error(`expected ${expected}`);
  }

  error(problem: string, at = this.#next.at): OperationalError {
    const lines = this.#input.slice(0, at).split(/\r\n|\r|\n/);
    const place = `line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
    return new OperationalError("ERR_JAAS", `${this.#origin}: invalid JAAS syntax at ${place}: ${problem}`);
  }

  #read(): Token {
    // oxlint-disable-next-line no-control-regex -- Java treats every control character as white space
    while (this.#match(/[\u0000- ]+|\/\/[^\r\n]*/y) !== undefined || this.#skipBlockComment());
    const at = this.#at;
    const first = this.#input[at];
    if (first === undefined) return { kind: "end", value: "", at };
    if (first === '"' || first === "'") return { kind: "text", value: this.#readQuoted(first), at };
    const word = this.#match(/[\w$*.\u00a0-\uffff-]+/y);
    if (word !== undefined) return { kind: "text", value: word, at };
    this.#at++;
    return { kind: "symbol", value: first, at };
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
      if (char === mark) return value;
      if (char === undefined || char === "\n" || char === "\r")
        throw this.error("this quote is not closed on its line", start);
      value += char === "\\" ? this.#readEscape() : char;
    }
  }

  #readEscape(): string {
    const octal = this.#match(/[0-3][0-7]{0,2}|[4-7][0-7]?/y);
    if (octal !== undefined) return String.fromCharCode(Number.parseInt(octal, 8));
    const char = this.#input[this.#at++] ?? "";
    return ESCAPES[char] ?? char;
  }

  #match(pattern: RegExp): string | undefined {
    pattern.lastIndex = this.#at;
    const found = pattern.exec(this.#input)?.[0];
    if (found !== undefined) this.#at += found.length;
    return found;
  }
}
