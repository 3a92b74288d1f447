import { pushAll } from "../../lib/collections/lists.ts";
import type { OptionSpec } from "./jopt.ts";

/**
 * Rewrites the arguments of a tool that Apache parses with argparse4j into the form that `parseArguments` takes. That
 * parser accepts `-h` and unambiguous abbreviations, gives a list option all words up to the next option, and keeps the
 * last value of any other option that is repeated.
 */
export function fromArgparse(specs: readonly OptionSpec[], argv: readonly string[]): string[] {
  const groups = new Map<string | number, string[]>();
  let list: { readonly flag: string; readonly words: string[] } | undefined;
  for (let index = 0; index < argv.length; index++) {
    const word = argv[index] ?? "";
    if (list !== undefined && !word.startsWith("-")) {
      list.words.push(list.flag, word);
      continue;
    }
    list = undefined;
    const [, name = "", attached] = /^--([^=]+)(?:=(.*))?$/s.exec(word) ?? [];
    const spec = specNamed(specs, name);
    if (spec === undefined) {
      groups.set(index, [word === "-h" ? "--help" : word]);
      continue;
    }
    const flag = `--${spec.name}`;
    const value = attached ?? (spec.arg === "none" ? undefined : argv[++index]);
    const words = spec.list === true ? (groups.get(flag) ?? []) : [];
    pushAll(words, [flag, ...(value === undefined ? [] : [value])]);
    groups.delete(flag);
    groups.set(flag, words);
    if (spec.list === true) list = { flag, words };
  }
  return [...groups.values()].flat();
}

function specNamed(specs: readonly OptionSpec[], name: string): OptionSpec | undefined {
  const candidates = specs.filter((spec) => name !== "" && spec.name.startsWith(name));
  return candidates.length === 1 ? candidates[0] : candidates.find((spec) => spec.name === name);
}
