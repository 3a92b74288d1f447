import { shellWord } from "../../../lib/text/shell-word.ts";

/** Text for bash whose values are all quoted. Only `bash` and `lines` make one. */
class Script {
  readonly #text: string;

  constructor(text: string) {
    this.#text = text;
  }

  toString(): string {
    return this.#text;
  }
}
export type { Script };

type Value = string | number | Script | readonly (string | number)[];

/**
 * A template tag that makes each string one word, and each array a list of words. Backslashes are literal, except for
 * the one that keeps a parameter expansion of bash from being a placeholder.
 */
export function bash(template: TemplateStringsArray, ...values: readonly Value[]): Script {
  const quoted = values.map((value) =>
    value instanceof Script
      ? value.toString()
      : [value]
          .flat()
          .map((word) => shellWord(String(word)))
          .join(" "),
  );
  const raw = template.raw.map((text) => text.replaceAll("\\${", "${"));
  return new Script(String.raw({ raw }, ...quoted));
}

export function lines(scripts: readonly (Script | false)[]): Script {
  return new Script(scripts.filter((script) => script !== false).join("\n"));
}
