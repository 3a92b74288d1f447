import { createReadStream } from "node:fs";
import process from "node:process";
import { buffer } from "node:stream/consumers";
import { password } from "@clack/prompts";
import { SudoPasswordError, type SudoPassword } from "../../run/deploy/remote/sudo.ts";
import { toError, UsageError } from "../../lib/error.ts";
import { decodeText, textLines } from "../../lib/text/text-file.ts";

const VARIABLE = "ODRADEK_SUDO_PASSWORD";
/** sudo cuts off what is longer. */
const PASSWORD_BYTES_MAX = 255;
const FILE_BYTES_READ = 4096;

/** From the file's first line, from the environment, or asked once when a server needs it. Throws ERR_USAGE. */
export async function sudoPasswordFrom(file: string | undefined): Promise<SudoPassword> {
  const inherited = process.env[VARIABLE] || undefined;
  // ssh and the other programs that are started must not inherit it.
  Reflect.deleteProperty(process.env, VARIABLE);
  const given = file === undefined ? inherited : await firstLine(file);
  const fault = given === undefined ? undefined : faultOf(given);
  if (fault !== undefined) throw new UsageError(`the sudo password in ${file ?? VARIABLE} ${fault}`);
  let answer: Promise<string | undefined> | undefined;
  return () => (answer ??= given === undefined ? ask() : Promise.resolve(given));
}

function faultOf(text = ""): string | undefined {
  if (text === "") return "is empty";
  if (/[\0\r\n]/.test(text)) return "has a line break or a NUL character";
  return Buffer.byteLength(text) > PASSWORD_BYTES_MAX ? `is longer than ${PASSWORD_BYTES_MAX} bytes` : undefined;
}

async function firstLine(file: string): Promise<string> {
  const bytes = await buffer(createReadStream(file, { end: FILE_BYTES_READ - 1 })).catch((error: unknown) => {
    throw new UsageError(`--sudo-password-file can't be read: ${toError(error).message}`);
  });
  return textLines(decodeText(bytes, file))[0] ?? "";
}

async function ask(): Promise<string | undefined> {
  if (!process.stdin.isTTY || !process.stderr.isTTY) return undefined;
  const validate = (text: string | undefined): string | undefined => faultOf(text)?.replace(/^/, "The password ");
  const answer = await password({ message: "Password for sudo on the servers", validate, output: process.stderr });
  if (typeof answer !== "string") throw new SudoPasswordError("ERR_CANCELLED", "no password for sudo was entered");
  return answer;
}
