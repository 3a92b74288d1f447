import { Help, type Command, type Option } from "commander";
import { pathOf } from "../../../src/cli/odradek/completion/candidates.ts";
import { examplesOf } from "../../../src/cli/odradek/examples.ts";
import { CONNECTION_HEADING } from "../../../src/cli/odradek/help-groups.ts";
import { readPage } from "../harness/docs-blocks.ts";
import { MANUAL_PAGES } from "./manual-pages.ts";

/** Writes the command reference in Markdown, from what the commands declare. */

/** A connection option stands once if this many commands have it, with the same meaning. */
const SHARED_BY_MIN = 10;
const LINKS_IN_LINE_MAX = 3;
const OPTIONS_HEADING = "Options:";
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

function sharedRows(program: Command): string[] {
  const rows = commandsBelow(program)
    .flatMap(optionsOf)
    .filter((option) => option.helpGroupHeading === CONNECTION_HEADING)
    .map(optionRow);
  const isShared = (one: string): boolean => rows.filter((other) => other === one).length >= SHARED_BY_MIN;
  return [...new Set(rows)].filter(isShared).toSorted();
}

/** One table for each group in the command's help, and then the names of its shared options. */
function optionBlocks(command: Command, shared: readonly string[]): string[] {
  const isShared = (option: Option): boolean => shared.includes(optionRow(option));
  const own = optionsOf(command).filter((option) => !isShared(option));
  const groups = command.createHelp().groupItems(own, own, (option) => option.helpGroupHeading ?? OPTIONS_HEADING);
  const tables = [...groups].flatMap(([heading, options]) => table(heading.replace(/:$/, ""), options.map(optionRow)));
  const names = optionsOf(command)
    .filter(isShared)
    .map(({ long }) => `\`${long}\``);
  return names.length === 0 ? tables : [...tables, `[Connection options](#connection-options): ${names.join(", ")}`];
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

export function manualLinks(command: Command): string[] {
  const path = pathOf(command);
  const hasDetails = readPage("docs/reference/cli.md").includes(`\n### odradek ${path}\n`);
  const details = hasDetails ? [`[details of \`${path}\`](cli.md#odradek-${path.replace(" ", "-")})`] : [];
  const inherited = command.parent?.parent ? manualLinks(command.parent) : [];
  return [...(MANUAL_PAGES[path] ?? []), ...details, ...inherited];
}

function manualBlock(links: readonly string[]): string {
  if (links.length <= LINKS_IN_LINE_MAX) return `In the manual: ${links.join("; ")}.`;
  return ["In the manual:", "", ...links.map((link) => `- ${link}`)].join("\n");
}

function section(command: Command, shared: readonly string[]): string[] {
  const path = pathOf(command);
  const subcommands = subcommandsOf(command);
  const opening = [
    `${command.parent?.parent ? "###" : "##"} odradek ${path}`,
    sentence(command.description()),
    `Usage: \`odradek ${path} ${command.usage()}\``,
    manualBlock(manualLinks(command)),
  ];
  if (subcommands.length > 0) return [...opening, ...commandTable("Command", subcommands), ...helpNotes(command)];
  return [
    ...opening,
    fenced("sh", examplesOf(path).join("\n")),
    ...argumentTable(command),
    ...optionBlocks(command, shared),
    ...helpNotes(command),
  ];
}

export function commandReference(program: Command): string {
  const shared = sharedRows(program);
  const commands = subcommandsOf(program);
  const byTask = help.groupItems(commands, commands, (command) => command.helpGroup());
  const blocks = [
    ...[...byTask].flatMap(([task, members]) => commandTable(task.replace(/:$/, ""), members)),
    "## Connection options",
    "Many commands share these options. If you give several, see [which one wins](cli.md#choosing-a-cluster).",
    ...table("Option", shared),
    "## Without a command",
    ...table("Option", help.visibleOptions(program).map(optionRow)),
    ...commandsBelow(program).flatMap((command) => section(command, shared)),
  ];
  return `${blocks.join("\n\n")}\n`;
}
