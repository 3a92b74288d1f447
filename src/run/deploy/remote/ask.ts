import { bash, lines, type Script } from "./script.ts";
import type { RunOptions, Ssh } from "./ssh.ts";

/**
 * `say KEY COMMAND...` prints the command's output if it succeeds. A login's own output is told apart by the "@". A
 * failure prints an empty line, which shows that the server still responds.
 */
const SAY = bash`
  say() {
    local key=$1 text; shift
    if text=$("$@" 2>/dev/null | base64 -w0); then echo "@$key $text"; else echo; fi
  }`;

export type Answers = ReadonlyMap<string, Buffer>;

/** Runs a script that reports with `say`. */
export async function ask(ssh: Ssh, script: Script, options?: RunOptions): Promise<Answers> {
  const output = await ssh.run(lines([SAY, script]), options);
  return new Map(
    Array.from(output.matchAll(/^@(\S+) (\S*)$/gm), ([, key = "", text = ""]) => [key, Buffer.from(text, "base64")]),
  );
}

export function textOf(answers: Answers, key: string): string | undefined {
  return answers.get(key)?.toString().trim();
}
