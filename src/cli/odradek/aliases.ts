import type { Command } from "commander";

/** What people type from habit. Commander's own aliases would appear in every usage line. */
const ALIASES: ReadonlyMap<string, string> = new Map([
  ["topic", "topics"],
  ["group", "groups"],
  ["ls", "list"],
  ["start", "up"],
  ["stop", "down"],
]);

/** A command's own name comes before an alias, as with `fault start`. */
export function subcommandOf(parent: Command, word: string): Command | undefined {
  const named = (name: string | undefined): Command | undefined => parent.commands.find((one) => one.name() === name);
  return named(word) ?? named(ALIASES.get(word));
}

/** Replaces aliases among the leading words, which name the command. Its arguments stay as they are. */
export function withoutAliases(parent: Command, words: readonly string[]): string[] {
  const [word, ...rest] = words;
  if (word === undefined) return [];
  if (word === "help" && parent.commands.length > 0) return [word, ...withoutAliases(parent, rest)];
  const command = subcommandOf(parent, word);
  return command === undefined ? [...words] : [command.name(), ...withoutAliases(command, rest)];
}
