import type { OperationalError } from "../error.ts";
import { Tokens, type Token } from "./jaas-tokens.ts";

/**
 * Parses Java's login configuration (JAAS). Any word of it may be a password, so an error gives the place and never the
 * text. Source: javax.security.auth.login.Configuration, Kafka's JaasConfig.java.
 */

export interface LoginModule {
  /** The Java class, such as org.apache.kafka.common.security.plain.PlainLoginModule. */
  readonly className: string;
  readonly options: ReadonlyMap<string, string>;
  /** Warnings about text that Java reads too, but not as its writer meant. Each gives the place. */
  readonly slips?: readonly string[];
  /** The line of its file on which a Kerberos module begins. */
  readonly line?: number;
}

export function isKerberosModule({ className }: Pick<LoginModule, "className">): boolean {
  return className.endsWith("Krb5LoginModule");
}

/** Adds a module's line, if it has one, to the place of its section. */
export function originOf(module: LoginModule | undefined, section: string): string {
  return module?.line === undefined ? section : `${section}, line ${module.line}`;
}

/** A file's login modules, by the name of their section, such as KafkaServer. */
export type JaasSections = ReadonlyMap<string, readonly LoginModule[]>;

const FLAGS = new Set(["required", "requisite", "sufficient", "optional"]);

/** Parses the value of sasl.jaas.config: one login module. Throws ERR_JAAS, whose message starts with `origin`. */
export function parseLoginModule(text: string, origin: string): LoginModule {
  const reader = { tokens: new Tokens(text, origin), isInline: true, expand: (value: string) => value };
  const { tokens } = reader;
  const module = readModule(reader);
  if (tokens.atEnd()) return module;
  const [semicolon, { at }] = [tokens.previous, tokens.next];
  const problem = "expected nothing after the login module's semicolon";
  if (!isText(tokens.next)) throw unexpected(reader, problem);
  tokens.take();
  if (tokens.isAt("=")) throw tokens.error(EARLY_SEMICOLON, semicolon?.at);
  throw tokens.error(`${problem}; give each mechanism a config of its own`, at);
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
  const reader = { tokens, isInline: false, expand };
  const sections = new Map<string, LoginModule[]>();
  while (!tokens.atEnd()) {
    const name = readText(reader, "a section name, such as KafkaServer");
    if (sections.has(name)) throw tokens.error("an earlier section has the same name; merge the two");
    if (isFlag(tokens.next) || tokens.isAt("="))
      throw tokens.error(
        "a JAAS file has sections: write the login module as KafkaServer { CLASS required OPTIONS; };",
      );
    if (!tokens.skip("{")) throw unexpected(reader, "expected { after the section name");
    const modules: LoginModule[] = [];
    while (!tokens.skip("}")) {
      if (tokens.atEnd()) throw tokens.error("expected }; to close the section");
      modules.push(readModule(reader));
    }
    if (!tokens.skip(";")) throw unexpected(reader, "expected a semicolon after the section's }", tokens.previous?.end);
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

interface Reader {
  readonly tokens: Tokens;
  /** Whether the text is the value of a property rather than a file. */
  readonly isInline: boolean;
  readonly expand: (value: string) => string;
}

const EARLY_SEMICOLON =
  "this semicolon ends the login module, but options follow: keep only the one after the last option";

function readModule(reader: Reader): LoginModule {
  const { tokens, isInline } = reader;
  const [before, first] = [tokens.previous, tokens.next];
  const className = readText(reader, "the class name of a login module");
  if (!isFlag(tokens.next)) {
    if (tokens.isAt("=") && before?.value === ";") throw tokens.error(EARLY_SEMICOLON, before.at);
    if (tokens.isAt("=")) throw tokens.error("expected the class name of a login module before the options", first.at);
    if (tokens.isAt("{"))
      throw isInline
        ? tokens.error("only a JAAS file has sections: keep just the login module, without the name and braces")
        : tokens.error("expected }; to close the section before this one", first.at);
    if (first.kind === "quoted" && /\s/.test(className))
      throw tokens.error("quotes around the whole value are part of it: remove them", first.at);
    throw unexpected(
      reader,
      "expected required, requisite, sufficient or optional after the login module's class name",
    );
  }
  tokens.take();
  const options = new Map<string, string>();
  while (!tokens.skip(";")) {
    const [last, { at }] = [tokens.previous, tokens.next];
    if (tokens.isAt("}")) throw tokens.error("expected a semicolon after the login module's last option", last?.end);
    const key = readText(reader, 'an option such as username="…", or the semicolon that ends the login module');
    if (isFlag(tokens.next)) throw tokens.error("expected a semicolon before the next login module", last?.end);
    if (!tokens.skip("=")) throw unexpected(reader, "expected = after an option's name; put values in double quotes");
    if (options.has(key)) tokens.addSlip(at, "this option is set twice, and only this value counts: remove one");
    options.set(key, reader.expand(readText(reader, "an option's value in double quotes")));
  }
  const slips = tokens.takeSlips();
  const hasLine = !isInline && isKerberosModule({ className });
  return { className, options, ...(slips.length > 0 && { slips }), ...(hasLine && { line: tokens.lineOf(first.at) }) };
}

function isText({ kind }: Token): boolean {
  return kind === "word" || kind === "quoted";
}

function isFlag(token: Token): boolean {
  return isText(token) && FLAGS.has(token.value.toLowerCase());
}

function readText(reader: Reader, expected: string): string {
  if (!isText(reader.tokens.next)) throw unexpected(reader, `expected ${expected}`);
  return reader.tokens.take().value;
}

function unexpected(reader: Reader, problem: string, at?: number): OperationalError {
  const cause = likelyCause(reader);
  return reader.tokens.error(
    cause === undefined ? problem : `${problem}; ${cause}`,
    cause === undefined ? at : undefined,
  );
}

/** A symbol that touches an unquoted value may be part of a password, so it is not named. */
function likelyCause({ tokens: { previous, next }, isInline }: Reader): string | undefined {
  if (next.kind === "end")
    return isInline && previous !== undefined
      ? "if the value continues on the next line, end each line but the last with a backslash and nothing after it, or write it on one line"
      : undefined;
  if (next.kind !== "symbol") return undefined;
  const isTouching = previous?.end === next.at;
  if (isTouching && previous.kind === "word" && next.value !== ";")
    return "a value with punctuation needs double quotes";
  if (isTouching && previous.kind === "symbol" && previous.value === "=" && next.value !== "\\") return undefined;
  switch (next.value) {
    case "#":
      return `# does not start a comment here: ${isInline ? "move the comment to a line of its own" : "use //"}`;
    case ",":
      return "separate options with spaces, not with commas";
    case "\\":
      return "remove the backslash: JAAS needs none before a quote or at the end of a line";
    case ";":
      return previous?.kind === "symbol" && previous.value !== "=" ? "remove the extra semicolon" : undefined;
    default:
      return undefined;
  }
}
