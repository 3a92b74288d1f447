import { OperationalError, UsageError } from "../../lib/error.ts";
import { pushAll } from "../../lib/collections/lists.ts";

/** A failed shell command. The shell prints the message and goes on. */
export class ShellError extends OperationalError {
  readonly exitCode: number;

  constructor(message: string, exitCode = 1) {
    super("ERR_SHELL", message);
    this.exitCode = exitCode;
  }
}

export interface ShellArguments {
  readonly connect: string;
  readonly sessionTimeoutMs: number;
  /** A properties file with Kafka's zookeeper.ssl.* keys. */
  readonly tlsConfigFile?: string | undefined;
  /** The one command to run; empty to read commands from standard input. */
  readonly words: readonly string[];
}

export const SESSION_TIMEOUT_MS = 30_000;

/** The arguments of zookeeper-shell.sh. zkCli.sh's `-server` may precede the address. Throws ERR_USAGE. */
export function parseShellArguments(argv: readonly string[]): ShellArguments {
  const rest = argv[0]?.startsWith("-") === true ? [...argv] : ["-server", ...argv];
  const values = new Map<string, string>();
  for (let option = rest[0]; option?.startsWith("-") === true; option = rest[0]) {
    rest.shift();
    // Apache ignores unknown options.
    if (!["-server", "-timeout", "-zk-tls-config-file"].includes(option)) continue;
    const value = rest.shift();
    if (value === undefined) throw new UsageError(`Error: no argument found for option ${option}`);
    values.set(option, value);
  }
  const connect = values.get("-server");
  if (connect === undefined) throw new UsageError("USAGE: zookeeper-shell.sh zookeeper_host:port[/path] [args...]");
  const timeout = values.get("-timeout") ?? String(SESSION_TIMEOUT_MS);
  if (!/^\+?0*[1-9]\d{0,8}$/.test(timeout))
    throw new UsageError(`-timeout ${timeout}: expected a positive number of milliseconds`);
  return { connect, sessionTimeoutMs: Number(timeout), tlsConfigFile: values.get("-zk-tls-config-file"), words: rest };
}

/** Splits a line at blanks. Quotes group words only from the start of a word, and there are no escapes. */
export function splitWords(line: string): string[] {
  return Array.from(line.matchAll(/"([^"]*)"|'([^']*)'|([^\s"']\S*)/g), ([, a, b, c]) => a ?? b ?? c ?? "");
}

export interface CommandLine {
  /** By name; a flag's value is empty. */
  readonly options: ReadonlyMap<string, string>;
  readonly operands: readonly string[];
}

/**
 * Parses a command's arguments as Commons CLI's PosixParser does: options anywhere, letters combined, `--` to end them.
 * A name in `known` ends in a colon if the option takes a value.
 */
export function parseCommandLine(words: readonly string[], known: readonly string[]): CommandLine {
  const options = new Map<string, string>();
  const operands: string[] = [];
  const rest = [...words];
  const isKnown = (name: string): boolean => known.includes(name) || known.includes(`${name}:`);
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (word === "--") pushAll(operands, rest.splice(0));
    else if (word === "-" || !word.startsWith("-")) operands.push(word);
    else {
      for (let letters = word.replace(/^--?/, ""); letters !== "";) {
        const name = isKnown(letters) ? letters : letters.charAt(0);
        if (!isKnown(name))
          throw new UsageError(`org.apache.commons.cli.UnrecognizedOptionException: Unrecognized option: ${word}`);
        letters = letters.slice(name.length);
        const value = known.includes(name) ? "" : letters === "" ? rest.shift() : letters;
        if (value === undefined)
          throw new UsageError(`org.apache.commons.cli.MissingArgumentException: Missing argument for option: ${name}`);
        if (!known.includes(name)) letters = "";
        options.set(name, value);
      }
    }
  }
  return { options, operands };
}

/** Throws unless `text` is a whole number of at most `bits` bits, with a sign. */
export function integer(text: string, what: string, bits: 32 | 64): bigint {
  if (/^[+-]?\d+$/.test(text) && BigInt.asIntN(bits, BigInt(text)) === BigInt(text)) return BigInt(text);
  throw new UsageError(`${what} must be ${bits === 64 ? "a long" : "an int"} value`);
}

/** Returns the path, or throws with the message of PathUtils.validatePath. */
export function validPath(path: string, { sequential = false } = {}): string {
  const full = sequential ? `${path}1` : path;
  if (full === "") throw new UsageError("Path length must be > 0");
  if (!full.startsWith("/")) throw new UsageError("Path must start with / character");
  if (full !== "/" && full.endsWith("/")) throw new UsageError("Path must not end with / character");
  const found = /(?<=\/)\/|(?<=\/\.?)\.(?=\/|$)|[^ -~\u00a0-\ud7ff\uf900-\uffef]/.exec(full);
  if (found === null) return path;
  const reasons: Readonly<Record<string, string>> = {
    "/": "empty node name specified",
    ".": "relative paths not allowed",
    "\0": "null character not allowed",
  };
  throw new UsageError(
    `Invalid path string "${full}" caused by ${reasons[found[0]] ?? "invalid character"} @${found.index}`,
  );
}
