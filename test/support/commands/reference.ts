import { Help, type Command, type Option } from "commander";
import { pathOf } from "../../../src/cli/odradek/completion/candidates.ts";
import { examplesOf } from "../../../src/cli/odradek/examples.ts";
import { CONNECTION_HEADING } from "../../../src/cli/odradek/help-groups.ts";
import { readPage } from "../harness/docs-blocks.ts";
import { MANUAL_PAGES } from "./manual-pages.ts";

/** Writes the command reference in Markdown, from what the commands declare. */

/** An option stands under "Shared options" if this many top-level commands have it, with the same meaning. */
const SHARED_BY_MIN = 4;
/** A command that has all the options of such a set links to it, instead of naming them. */
const SETS: Readonly<Record<string, readonly string[]>> = {
  "Connection options": ["--profile", "--bootstrap", "--bootstrap-server", "--dir", "--command-config"],
  "SSH options": ["--file", "--ssh-option", "--sudo-password-file"],
};
const LINKS_IN_LINE_MAX = 3;
const OPTIONS_HEADING = "Option:";
const help = new Help();

const subcommandsOf = (parent: Command): Command[] =>
  help.visibleCommands(parent).filter((command) => command.name() !== "help");

export const commandsBelow = (parent: Command): Command[] =>
  subcommandsOf(parent).flatMap((command) => [command, ...commandsBelow(command)]);

const optionsOf = (command: Command): Option[] => help.visibleOptions(command).filter(({ long }) => long !== "--help");

/** Sets options, variables and names with underscores as code, and escapes what else Markdown would interpret. */
function prose(text: string): string {
  return text
    .split(/((?<![\w-])--?[a-z][\w-]*|\b\w*_\w+)/)
    .map((part, index) => (index % 2 === 1 ? `\`${part}\`` : part.replaceAll(/[\\`*_<[~&]/g, "\\$&")))
    .join("");
}

const sentence = (text: string): string => `${prose(text.charAt(0).toUpperCase() + text.slice(1))}.`;
const fenced = (language: string, text: string): string => `\`\`\`${language}\n${text}\n\`\`\``;
const row = (...cells: string[]): string => `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
const optionRow = (option: Option): string => row(`\`${option.flags}\``, prose(help.optionDescription(option)));
const linkTo = (command: Command): string => `[\`${pathOf(command)}\`](#odradek-${pathOf(command).replace(" ", "-")})`;

function table(heading: string, rows: readonly string[], second = "Meaning"): string[] {
  return rows.length === 0 ? [] : [[row(heading, second), "|---|---|", ...rows].join("\n")];
}

function commandTable(heading: string, commands: readonly Command[]): string[] {
  const rows = commands.map((command) => row(linkTo(command), sentence(command.description())));
  return table(heading, rows, "What it does");
}

const isAmong = (options: readonly Option[], option: Option): boolean =>
  options.some((other) => other.flags === option.flags && optionRow(other) === optionRow(option));
const isConnection = (option: Option): boolean => option.helpGroupHeading === CONNECTION_HEADING;
const familyOf = (command: Command): Command[] => [command, ...commandsBelow(command)];

/** Of an option with several meanings, only the most frequent one is shared, so that its name identifies it. */
function sharedOptions(program: Command): Option[] {
  const families = subcommandsOf(program).map((command) => familyOf(command).flatMap(optionsOf));
  const rowsByFamily = families.map((options) => new Set(options.map(optionRow)));
  const counted = families.flat().map((option) => {
    const text = optionRow(option);
    return { option, uses: rowsByFamily.filter((rows) => rows.has(text)).length };
  });
  const frequent = counted.filter(({ uses }) => uses >= SHARED_BY_MIN).toSorted((a, b) => b.uses - a.uses);
  return Array.from(Map.groupBy(frequent, ({ option }) => option.long).values(), ([first]) => first.option);
}

function sharedSections(shared: readonly Option[]): string[] {
  const inSets = Object.values(SETS).flat();
  const rowsOf = (isWanted: (long: string) => boolean): string[] =>
    shared
      .filter(({ long }) => isWanted(long))
      .toSorted((a, b) => (a.long < b.long ? -1 : 1))
      .map(optionRow);
  return [
    "## Shared options",
    "Each command names those of these options that it takes. If several name a cluster, see [which one wins](cli.md#choosing-a-cluster).",
    ...table(
      "Option",
      rowsOf((long) => !inSets.includes(long)),
    ),
    ...Object.entries(SETS).flatMap(([heading, names]) => [
      `### ${heading}`,
      ...table(
        "Option",
        rowsOf((long) => names.includes(long)),
      ),
    ]),
  ];
}

/** Names the shared options, such as "`--json`, [connection options](#connection-options)". */
function sharedNames(options: readonly Option[]): string {
  const longs = options.map(({ long }) => long);
  const sets = Object.entries(SETS).filter(([, names]) => names.every((name) => longs.includes(name)));
  const single = options.filter(({ long }) => !sets.some(([, names]) => names.includes(long)));
  return [
    ...single.map(({ flags }) => `\`${flags.replace(/ [<[].*/, "")}\``),
    ...sets.map(([heading]) => `[${heading}](#${heading.toLowerCase().replace(" ", "-")})`),
  ].join(", ");
}

/** One table for each group in the command's help, and then the names of the shared options. */
function optionBlocks(command: Command, options: readonly Option[], shared: readonly Option[]): string[] {
  const own = options.filter((option) => !isAmong(shared, option));
  const headingOf = ({ helpGroupHeading: heading }: Option): string =>
    [undefined, "Options:", CONNECTION_HEADING].includes(heading) ? OPTIONS_HEADING : heading;
  const sorted = own.toSorted((a, b) => Number(isConnection(a)) - Number(isConnection(b)));
  const groups = [...command.createHelp().groupItems(sorted, sorted, headingOf)];
  const tables = groups
    .toSorted(([a], [b]) => Number(a === OPTIONS_HEADING) - Number(b === OPTIONS_HEADING))
    .flatMap(([heading, members]) => table(heading.replace(/:$/, ""), members.map(optionRow)));
  const names = sharedNames(options.filter((option) => isAmong(shared, option)));
  return names === "" ? tables : [...tables, `[Shared options](#shared-options): ${names}`];
}

/** What every subcommand has. It stands once, in the section of their parent. */
function commonTo<T>(parent: Command, partsOf: (command: Command) => T[], textOf: (part: T) => string): T[] {
  const [first = [], ...others] = subcommandsOf(parent).map(partsOf);
  if (others.length === 0) return [];
  return first.filter((part) => others.every((parts) => parts.map(textOf).includes(textOf(part))));
}

function argumentTable(command: Command): string[] {
  const described = command.registeredArguments.filter(({ description }) => description !== "");
  return table(
    "Argument",
    described.map((argument) => row(`\`${argument.name()}\``, prose(help.argumentDescription(argument)))),
  );
}

/** What the command's help prints between its options and its examples. */
function helpNotes(command: Command): string[] {
  const texts: string[] = [];
  (command as unknown as NodeJS.EventEmitter).emit("afterHelp", { command, write: (text: string) => texts.push(text) });
  return texts
    .map((text) => text.trim())
    .filter((text) => !text.startsWith("Examples:"))
    .map((text) => fenced("text", text));
}

/** The command's own links. Those of its parent apply too. */
export function manualLinks(command: Command): string[] {
  const path = pathOf(command);
  const hasDetails = readPage("docs/reference/cli.md").includes(`\n### odradek ${path}\n`);
  const details = hasDetails ? [`[details](cli.md#odradek-${path.replace(" ", "-")})`] : [];
  return [...(MANUAL_PAGES[path] ?? []), ...details];
}

function manualBlock(links: readonly string[]): string[] {
  if (links.length === 0) return [];
  if (links.length <= LINKS_IN_LINE_MAX) return [`In the manual: ${links.join("; ")}.`];
  return [["In the manual:", "", ...links.map((link) => `- ${link}`)].join("\n")];
}

function opening(command: Command): string[] {
  const path = pathOf(command);
  const usage = `Usage: \`odradek ${path} ${command.usage().replace("[options] ", "")}\``;
  return [
    `${command.parent?.parent ? "###" : "##"} odradek ${path}`,
    sentence(command.description()),
    ...(command.registeredArguments.length === 0 ? [] : [usage]),
    ...manualBlock(manualLinks(command)),
  ];
}

function section(command: Command, options: readonly Option[], notes: string[], shared: readonly Option[]): string[] {
  const examples = examplesOf(pathOf(command)).join("\n");
  const repeatsHeading = examples === `odradek ${pathOf(command)}`;
  return [
    ...opening(command),
    ...(repeatsHeading ? [] : [fenced("sh", examples)]),
    ...argumentTable(command),
    ...optionBlocks(command, options, shared),
    ...notes,
  ];
}

/** The sections of a top-level command and of its subcommands. */
function sections(command: Command, shared: readonly Option[]): string[] {
  const subcommands = subcommandsOf(command);
  if (subcommands.length === 0) return section(command, optionsOf(command), helpNotes(command), shared);
  const commonOptions = commonTo(command, optionsOf, optionRow);
  const commonNotes = commonTo(command, helpNotes, String);
  return [
    ...opening(command),
    ...(commonOptions.length === 0 ? [] : ["Every subcommand takes these options:"]),
    ...optionBlocks(command, commonOptions, shared),
    ...helpNotes(command),
    ...commonNotes,
    ...subcommands.flatMap((subcommand) => {
      const options = optionsOf(subcommand).filter((option) => !isAmong(commonOptions, option));
      const notes = helpNotes(subcommand).filter((note) => !commonNotes.includes(note));
      return section(subcommand, options, notes, shared);
    }),
  ];
}

export function commandReference(program: Command): string {
  const shared = sharedOptions(program);
  const commands = subcommandsOf(program);
  const byTask = help.groupItems(commands, commands, (command) => command.helpGroup());
  const blocks = [
    ...[...byTask].flatMap(([task, members]) => commandTable(task.replace(/:$/, ""), members)),
    ...sharedSections(shared),
    "## Without a command",
    ...table("Option", help.visibleOptions(program).map(optionRow)),
    ...commands.flatMap((command) => sections(command, shared)),
  ];
  return `${blocks.join("\n\n")}\n`;
}
