import process from "node:process";
import { OperationalError, UsageError } from "../../lib/error.ts";
import { decodeText } from "../../lib/text/text-file.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { readUserFile } from "./user-file.ts";

const PASSWORD_BYTES_MAX = 4096;

/**
 * Reads a password from the file, the terminal or standard input, but never from an argument, which other users can
 * see. Throws ERR_USAGE.
 */
export async function readNewPassword(
  { host: { disk }, err }: Pick<AdminIo, "host" | "err">,
  path: string | undefined,
  option = "--password-file",
): Promise<string> {
  if (path === undefined && process.stdin.isTTY) return ask();
  const bytes = path === undefined ? await readInput() : await readUserFile(disk, { option, path }, PASSWORD_BYTES_MAX);
  const password = decodeText(bytes, path ?? "standard input").replace(/\r?\n$/, "");
  if (password === "" || /[\r\n]/.test(password))
    throw new UsageError(`${path ?? "standard input"}: expected one line with the password`);
  if (password !== password.trim())
    err(
      `warning: the password in ${path ?? "the standard input"} ${password === password.trimEnd() ? "begins" : "ends"} with a blank, ` +
        "which counts as a part of it. If that is a mistake, remove the blank and set the password again",
    );
  return password;
}

async function readInput(): Promise<Buffer> {
  let input = Buffer.alloc(0);
  for await (const chunk of process.stdin as AsyncIterable<Buffer>) {
    input = Buffer.concat([input, chunk]);
    if (input.length > PASSWORD_BYTES_MAX)
      throw new UsageError(`standard input: a password has at most ${PASSWORD_BYTES_MAX} bytes`);
  }
  return input;
}

async function ask(): Promise<string> {
  const prompts = await import("@clack/prompts");
  const prompt = async (message: string, validate: (text?: string) => string | undefined): Promise<string> => {
    const answer = await prompts.password({ message, validate, output: process.stderr });
    if (typeof answer !== "string") throw new OperationalError("ERR_CANCELLED", "nothing was changed");
    return answer;
  };
  const password = await prompt("Password", (text = "") =>
    text === "" || Buffer.byteLength(text) > PASSWORD_BYTES_MAX
      ? `Expected 1 to ${PASSWORD_BYTES_MAX} bytes`
      : undefined,
  );
  return prompt("The same password again", (text) => (text === password ? undefined : "The passwords differ"));
}
