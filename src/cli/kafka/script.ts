import { errorText, OperationalError, toError, UsageError } from "../../lib/error.ts";
import { multiline } from "../../lib/text/printable.ts";
import { hideAssignedSecrets } from "../../lib/text/secrets.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import type { ToolIo } from "../io/tool-io.ts";
import { fromArgparse } from "./argparse.ts";
import { parseArguments, type GivenOptions, type OptionSpec } from "./jopt.ts";
import { VERSION_LINE } from "./version.ts";

/** Kafka's scripts have no separate exit code for usage errors. */
export const ScriptExit = { ok: 0, failed: 1 } as const;

/** The declaration of one of Kafka's scripts. */
export interface Script<Io = AdminIo> {
  /** The script's file name, for messages. */
  readonly name: string;
  readonly specs: readonly OptionSpec[];
  /** The parser of Apache's script; jopt by default. */
  readonly syntax?: "jopt" | "argparse";
  /** Validates the combination of options. Returns an error message, or undefined if it is valid. */
  readonly check?: ((options: GivenOptions) => string | undefined) | undefined;
  /** Reports a failure other than a usage error, and returns the exit code. By default: to stderr, with 1. */
  readonly onFailure?: (error: Error, io: Io) => number;
}

/** Runs a script, prints any error, and resolves with the exit code. */
export type ScriptRun<Io> = (argv: readonly string[], io: Io) => Promise<number>;

/** Resolves with the exit code. */
type Work<Io> = (options: GivenOptions, io: Io) => Promise<number>;

/** What differs between the scripts that print lines and those that stream bytes. */
interface Style<Io> {
  print(text: string, io: Io): Promise<unknown> | void;
  /** Reports arguments that the parser or `check` rejects. */
  invalid(name: string, problem: string, io: Io): void;
  /** Whether an error that the script's work throws is reported by `misused`. */
  isMisuse(error: Error): boolean;
  misused(name: string, problem: string, io: Io): void;
}

const ADMIN: Style<AdminIo> = {
  print: (text, { out }) => out(multiline(text)),
  invalid: reportUsage,
  isMisuse: (error) =>
    error instanceof OperationalError && ["ERR_USAGE", "ERR_PROPERTIES", "ERR_CONFIG"].includes(error.code),
  misused: reportUsage,
};

const STREAMING: Style<ToolIo> = {
  print: (text, { output }) => output.write(Buffer.from(`${text}\n`)),
  invalid: (name, problem, { err }) => err(hideAssignedSecrets(`${problem}; run ${name} --help to list the options`)),
  isMisuse: (error) => error instanceof UsageError,
  misused: (_name, problem, { err }) => err(hideAssignedSecrets(problem)),
};

/** A script that prints lines. */
export function adminScript(script: Script, work: Work<AdminIo>): ScriptRun<AdminIo> {
  return (argv, io) => run(ADMIN, script, work, argv, io);
}

/** A script that streams bytes and can be interrupted. */
export function streamingScript(script: Script<ToolIo>, work: Work<ToolIo>): ScriptRun<ToolIo> {
  return (argv, io) => run(STREAMING, script, work, argv, io);
}

export function reportUsage(name: string, problem: string, { err }: AdminIo): void {
  err(`${name}: ${hideAssignedSecrets(problem)}`);
  err(`Run ${name} --help to list the options`);
}

async function run<Io extends AdminIo | ToolIo>(
  style: Style<Io>,
  { name, specs, syntax = "jopt", check, onFailure }: Script<Io>,
  work: Work<Io>,
  argv: readonly string[],
  io: Io,
): Promise<number> {
  const words = syntax === "argparse" ? fromArgparse(specs, argv) : argv;
  const parsed = parseArguments(name, specs, words.length === 0 ? ["--help"] : words);
  if (parsed.kind === "help" && words.length === 0 && syntax === "jopt") {
    io.err(multiline(parsed.text.trimEnd()));
    return ScriptExit.failed;
  }
  if (parsed.kind === "help" || parsed.kind === "version") {
    await style.print(parsed.kind === "help" ? parsed.text.trimEnd() : VERSION_LINE, io);
    return ScriptExit.ok;
  }
  const refuse = (problem: string): number => {
    style.invalid(name, problem, io);
    return ScriptExit.failed;
  };
  if (parsed.kind === "invalid") return refuse(parsed.message);
  try {
    const problem = check?.(parsed.options);
    if (problem !== undefined) return refuse(problem);
    for (const notice of parsed.notices) io.err(notice);
    return await work(parsed.options, io);
  } catch (thrown) {
    const error = toError(thrown);
    if (style.isMisuse(error)) style.misused(name, error.message, io);
    else if (onFailure !== undefined) return onFailure(error, io);
    else io.err(errorText(error));
    return ScriptExit.failed;
  }
}
