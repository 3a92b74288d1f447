import { Command, CommanderError } from "commander";
import { must } from "../../lib/assert.ts";
import { parseLong } from "../../lib/text/long-text.ts";
import { hideAssignedSecrets, hideSecrets, mentionsSecret } from "../../lib/text/secrets.ts";

/** An option of one of Kafka's scripts, named without dashes. `--help` and `--version` are added to every script. */
export interface OptionSpec {
  readonly name: string;
  readonly arg: "none" | "required" | "optional";
  readonly help: string;
  /** The argument's type: `int` is a 32-bit integer, `long` a 64-bit integer. */
  readonly type?: "int" | "long";
  /** May be given several times. */
  readonly list?: boolean;
  /** Each argument is a comma-separated list. */
  readonly split?: boolean;
  /** Valid only together with one of these options. */
  readonly onlyWith?: readonly string[];
  /** Ignored, with a notice, unless one of these options is given. */
  readonly usedWith?: readonly string[];
  /** Required, unless one of these options is given. */
  readonly requiredUnless?: readonly string[];
  /**
   * Accepted but ignored, with a notice. "silently" omits the notice, for options that have no effect in Kafka either.
   */
  readonly ignored?: true | "silently";
  /** The reason why this option is recognised but rejected. */
  readonly refused?: string;
}

/** One occurrence of an option. `value` is undefined if it had no argument. */
export interface GivenOption {
  readonly name: string;
  readonly value: string | undefined;
}

export type ParsedArguments =
  | {
      readonly kind: "options";
      readonly options: GivenOptions;
      /** Lines to print to stderr. */ readonly notices: readonly string[];
    }
  | { readonly kind: "help"; readonly text: string }
  | { readonly kind: "version" }
  | { readonly kind: "invalid"; readonly message: string };

/** The validated options of a command line. */
export class GivenOptions {
  /** In command-line order. */
  readonly inOrder: readonly GivenOption[];

  constructor(inOrder: readonly GivenOption[]) {
    this.inOrder = inOrder;
  }

  has(name: string): boolean {
    return this.inOrder.some((given) => given.name === name);
  }

  /** The option's argument; undefined if the option is absent or has none. */
  one(name: string): string | undefined {
    return this.inOrder.find((given) => given.name === name)?.value;
  }

  all(name: string): readonly string[] {
    return this.inOrder.flatMap((given) => (given.name === name && given.value !== undefined ? [given.value] : []));
  }

  number(name: string): number | undefined {
    const text = this.one(name);
    return text === undefined ? undefined : Number(text);
  }
}

const COMMON: readonly OptionSpec[] = [
  { name: "help", arg: "none", help: "Print this text." },
  { name: "version", arg: "none", help: "Print the version." },
];

const INT_MAX = 0x7fff_ffff;

/**
 * Parses arguments as the scripts of Kafka 2.7.1 do (jopt-simple 5 without abbreviations). Also accepts `-topic t` and
 * `--topic=t`, and ignores positional arguments and an argument attached to a flag. Prints nothing.
 */
export function parseArguments(tool: string, specs: readonly OptionSpec[], argv: readonly string[]): ParsedArguments {
  const known = new Map([...specs, ...COMMON].map((spec) => [spec.name, spec]));
  const given: GivenOption[] = [];
  const command = new Command(tool)
    .exitOverride()
    .helpOption(false)
    .configureOutput({ writeErr: () => undefined, writeOut: () => undefined })
    .allowExcessArguments(true);
  for (const { name, arg, help } of known.values()) {
    command.option(`--${name}${ARGUMENT[arg]}`, help);
    command.on(`option:${name}`, (value: string | null | undefined) => given.push({ name, value: value ?? undefined }));
  }
  try {
    command.parse(normalized(argv, known), { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError)
      return {
        kind: "invalid",
        message: commanderMessage(error, argv),
      };
    throw error;
  }
  const unused = specs.filter(
    ({ name, usedWith }) =>
      given.some((option) => option.name === name) &&
      usedWith !== undefined &&
      !given.some((option) => usedWith.includes(option.name)),
  );
  const options = new GivenOptions(
    given.filter(({ name }) => !unused.some((spec) => spec.name === name)).flatMap((option) => split(option, known)),
  );
  if (options.has("help")) return { kind: "help", text: command.helpInformation() };
  if (options.has("version")) return { kind: "version" };
  const [wrong] = usageErrors(specs, options, given);
  if (wrong !== undefined) return { kind: "invalid", message: hideAssignedSecrets(wrong) };
  const ignored = specs
    .filter((spec) => spec.ignored === true && options.has(spec.name))
    .map(({ name }) => `--${name} has no effect`);
  return {
    kind: "options",
    options,
    notices: [
      ...ignored,
      ...unused.map(({ name, usedWith = [] }) => `--${name} has no effect without --${usedWith.join(" or --")}`),
      ...(command.args.length > 0 ? [`ignored: ${hideSecrets(command.args.join(" "), argv)}`] : []),
    ],
  };
}

/** The shell splits an unquoted secret into words, so an unknown option that follows one may be part of it. */
function commanderMessage({ code, message }: CommanderError, argv: readonly string[]): string {
  // oxlint-disable-next-line odradek/no-message-matching -- commander names the option only in its text
  const before = argv[argv.findIndex((word) => message.includes(`'${word}'`)) - 1] ?? "";
  if (code === "commander.unknownOption" && mentionsSecret(before) && before.includes("="))
    return "unknown option after a secret: put quotes around a value that contains spaces";
  return hideSecrets(message.replace(/^error: /, "").replace("\n(Did you mean", " (Did you mean"));
}

const ARGUMENT: Readonly<Record<OptionSpec["arg"], string>> = { none: "", required: " <value>", optional: " [value]" };

/** Rewrites what commander would reject: a long option with one dash, and a flag with an attached argument. */
function normalized(argv: readonly string[], known: ReadonlyMap<string, OptionSpec>): string[] {
  const words: string[] = [];
  for (let index = 0; index < argv.length; index++) {
    const word = must(argv[index], "word");
    if (word === "--") return [...words, ...argv.slice(index)];
    const match = /^--?([^-=][^=]*)(=.*)?$/s.exec(word);
    const spec = known.get(match?.[1] ?? "");
    // A single letter after one dash is a short option, so leave it alone.
    if (match === null || spec === undefined || (!word.startsWith("--") && spec.name.length === 1)) {
      words.push(word);
      continue;
    }
    const argument = match[2];
    words.push(`--${spec.name}${spec.arg === "none" ? "" : (argument ?? "")}`);
    // The next word is the argument, even if it looks like an option.
    const next = argv[index + 1];
    if (spec.arg === "required" && argument === undefined && next !== undefined) {
      words.push(next);
      index++;
    }
  }
  return words;
}

function split({ name, value }: GivenOption, known: ReadonlyMap<string, OptionSpec>): GivenOption[] {
  if (value === undefined || known.get(name)?.split !== true) return [{ name, value }];
  const parts = value.split(",").filter((part) => part !== "");
  return parts.length === 0 ? [{ name, value: undefined }] : parts.map((part) => ({ name, value: part }));
}

function* usageErrors(
  specs: readonly OptionSpec[],
  options: GivenOptions,
  given: readonly GivenOption[],
): Generator<string> {
  for (const spec of specs) {
    const { name, arg, type, list = false, split: splits = false, onlyWith, requiredUnless, refused } = spec;
    if (!options.has(name)) {
      if (requiredUnless !== undefined && !requiredUnless.some((other) => options.has(other)))
        yield `--${[name, ...requiredUnless].join(" or --")} is required`;
      continue;
    }
    if (refused !== undefined) yield `--${name}: ${refused}`;
    if (onlyWith !== undefined && !onlyWith.some((other) => options.has(other)))
      yield `--${name} can only be used with --${onlyWith.join(" or --")}`;
    if (arg !== "none" && !list && !splits && given.filter((option) => option.name === name).length > 1)
      yield `--${name} can only be given once`;
    if (type === undefined) continue;
    const bad = options.all(name).find((value) => !isNumber(value, type));
    if (bad !== undefined) yield `--${name}: "${bad}" is not a ${type === "int" ? 32 : 64}-bit integer`;
  }
}

function isNumber(text: string, type: "int" | "long"): boolean {
  const value = parseLong(text);
  if (value === undefined) return false;
  return type === "long" || (value <= INT_MAX && value >= -INT_MAX - 1);
}
