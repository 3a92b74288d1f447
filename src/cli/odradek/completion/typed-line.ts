import type { Command, Option } from "commander";
import { subcommandOf } from "../aliases.ts";

/** An unfinished command line. */
export interface TypedLine {
  readonly command: Command;
  readonly argumentCount: number;
  /** The values of the options that are complete, by their long flags. */
  readonly values: ReadonlyMap<string, string>;
  /** The option whose value is being typed. */
  readonly option: Option | undefined;
  /** `--flag=`, if the last word begins with that. */
  readonly prefix: string;
  /** The rest of the last word. */
  readonly current: string;
}

export function parseTypedLine(program: Command, words: readonly string[]): TypedLine {
  const values = new Map<string, string>();
  let [command, argumentCount] = [program, 0];
  let option: Option | undefined;
  for (const word of rejoined(words.slice(0, -1))) {
    if (option !== undefined) {
      values.set(option.long ?? option.flags, unquoted(word));
      option = undefined;
    } else if (word.startsWith("-")) {
      const { assigned, value } = splitAssignment(command, word);
      if (assigned !== undefined) values.set(assigned.long ?? assigned.flags, unquoted(value));
      else option = valuedOption(command, word);
    } else if (word !== "help" || command.commands.length === 0) {
      const subcommand = subcommandOf(command, word);
      if (subcommand === undefined) argumentCount++;
      else command = subcommand;
    }
  }
  const last = words.at(-1) ?? "";
  const { assigned, value } = splitAssignment(command, last);
  const prefix = last.slice(0, last.length - value.length);
  return { command, argumentCount, values, option: option ?? assigned, prefix, current: value };
}

function valuedOption(command: Command, flag: string): Option | undefined {
  return command.options.find(({ required, long, short }) => required && [long, short].includes(flag));
}

function splitAssignment(command: Command, word: string): { assigned: Option | undefined; value: string } {
  const at = word.indexOf("=");
  const assigned = at < 0 ? undefined : valuedOption(command, word.slice(0, at));
  return { assigned, value: assigned === undefined ? word : word.slice(at + 1) };
}

/** Bash makes three words of `--flag=value`, and of `host:port`. */
function rejoined(words: readonly string[]): string[] {
  const isBreak = (word = ""): boolean => /^[:=]+$/.test(word);
  const whole: string[] = [];
  for (const [at, word] of words.entries()) {
    // The value of a flag is a word of its own, because it may be the one that is being typed.
    if (word === "=" && words[at - 1]?.startsWith("--") === true) continue;
    const followsFlag = words[at - 1] === "=" && words[at - 2]?.startsWith("--") === true;
    const continues = !followsFlag && (isBreak(word) || isBreak(words[at - 1]));
    whole.push(continues ? `${whole.pop() ?? ""}${word}` : word);
  }
  return whole;
}

function unquoted(word: string): string {
  return word.replace(/^(["'])(.*)\1$/, "$2");
}
