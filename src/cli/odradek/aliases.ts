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
export function meaningsOf(word: string): string[] {
  return [word, ALIASES.get(word) ?? word];
}

export function subcommandOf(parent: Command, word: string): Command | undefined {
  return meaningsOf(word).flatMap((name) => parent.commands.filter((one) => one.name() === name))[0];
}

/** Replaces aliases among the leading words, which name the command. Its arguments stay as they are. */
export function withoutAliases(parent: Command, words: readonly string[]): string[] {
  const [word, ...rest] = words;
  if (word === undefined) return [];
  if (word === "help" && parent.commands.length > 0) return [word, ...withoutAliases(parent, rest)];
  const command = subcommandOf(parent, word);
  return command === undefined ? [...words] : [command.name(), ...withoutAliases(command, rest)];
}

/** In `logs`, -f means --follow unless a cluster file's name follows it. */
export function withLogsFile(argv: readonly string[]): string[] {
  const namesFile = (word = ""): boolean => !word.startsWith("-") && /\.ya?ml$|\//i.test(word);
  return argv.map((word, index) =>
    argv[2] === "logs" && word === "-f" && namesFile(argv[index + 1]) ? "--file" : word,
  );
}
