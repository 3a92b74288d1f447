import type { Command } from "commander";
import { API_NAMES, ERROR_CODES } from "../../../run/local-cluster/faults/injection-names.ts";
import type { ListNames, NameKind } from "./cluster-names.ts";
import { parseTypedLine, type TypedLine } from "./typed-line.ts";

type Candidate = readonly [word: string, description?: string];

/** By the name of an argument or an option. */
const KINDS: Readonly<Record<string, NameKind>> = {
  topic: "topics",
  topics: "topics",
  group: "groups",
  "share-group": "groups",
};
const INJECTION_NAMES: Readonly<Record<string, readonly string[]>> = { api: API_NAMES, error: [...ERROR_CODES.keys()] };

/** The names that these commands take are new, or those of a backup. */
const WITH_OTHER_NAMES = ["topics create", "registry", "restore", "set-aside restore"];

/** The candidates for the last of `words`, one on each line, with any description after a tab. */
export async function complete(program: Command, words: readonly string[], listNames: ListNames): Promise<string[]> {
  const line = parseTypedLine(program, words);
  return (await candidatesOf(line, listNames))
    .filter(([word]) => word.startsWith(line.current))
    .map((candidate) => `${line.prefix}${candidate.join("\t")}\n`);
}

async function candidatesOf(line: TypedLine, listNames: ListNames): Promise<Candidate[]> {
  const { command, option, current, argumentCount } = line;
  const help = command.createHelp();
  if (option === undefined && current.startsWith("-"))
    return help.visibleOptions(command).map(({ long, flags, description }) => [long ?? flags, description]);
  if (command.commands.length > 0) return help.visibleCommands(command).map((one) => [one.name(), one.description()]);
  const argument = command.registeredArguments.find(({ variadic }, at) => at === argumentCount || variadic);
  const wanted = option ?? argument;
  if (wanted === undefined) return [];
  return (wanted.argChoices ?? (await namesFor(wanted.name(), line, listNames))).map((name) => [name]);
}

async function namesFor(wanted: string, { command, values }: TypedLine, list: ListNames): Promise<readonly string[]> {
  const path = pathOf(command);
  if (path === "fault inject") return INJECTION_NAMES[wanted] ?? [];
  const kind = wanted === "name" && path.startsWith("topics ") ? "topics" : KINDS[wanted];
  // A cluster file leads to the cluster through ssh, which is too slow and may ask for a password.
  const isListable = command.options.some(({ long }) => long === "--bootstrap") && !values.has("--file");
  return kind !== undefined && isListable && !WITH_OTHER_NAMES.includes(path) ? list(kind, values) : [];
}

/** The words after `odradek`. */
export function pathOf(command: Command): string {
  return command.parent?.parent ? `${pathOf(command.parent)} ${command.name()}` : command.name();
}
