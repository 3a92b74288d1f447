import type { Disk } from "../host/disk.ts";
import { ConfigError } from "../lib/config/read.ts";
import { isOperational, OperationalError, plainMessage, toError } from "../lib/error.ts";
import { decodeText } from "../lib/text/text-file.ts";
import type { Declared, DeclaredUser } from "./declared.ts";

const FILE_BYTES_MAX = 8 * 1024 * 1024;
const PASSWORD_BYTES_MAX = 4096;

export type Environment = Readonly<Record<string, string | undefined>>;

/** Throws ERR_CONFIG_FILE if the file can't be read, and a ConfigError that lists its mistakes with their lines. */
export async function loadDeclared(disk: Pick<Disk, "readFile">, file: string): Promise<Declared> {
  const bytes = await disk.readFile(file, FILE_BYTES_MAX).catch((cause: unknown) => {
    const problem = `${file} can't be read: ${plainMessage(toError(cause))}. odradek export writes such a file`;
    throw new OperationalError("ERR_CONFIG_FILE", problem, { cause });
  });
  const { parseDeclared } = await import("./file/text.ts");
  const parsed = parseDeclared(decodeText(bytes, file), file);
  if ("problems" in parsed) throw new ConfigError(file, parsed.problems);
  return parsed;
}

/** The password, or why there is none. */
export async function readPassword(
  disk: Pick<Disk, "readFile">,
  environment: Environment,
  { password: source }: DeclaredUser,
): Promise<string | { readonly problem: string }> {
  if (source === undefined) return { problem: "give passwordVariable or passwordFile" };
  const where = "file" in source ? source.file : `the variable ${source.variable}`;
  try {
    const text =
      "file" in source
        ? decodeText(await disk.readFile(source.file, PASSWORD_BYTES_MAX), source.file)
        : (environment[source.variable] ?? "");
    const password = text.replace(/\r?\n$/, "");
    if (password === "") return { problem: `${where} is empty or not set` };
    const isOneLine = !/[\r\n]/.test(password) && Buffer.byteLength(password) <= PASSWORD_BYTES_MAX;
    return isOneLine ? password : { problem: `${where} must have one line of at most ${PASSWORD_BYTES_MAX} bytes` };
  } catch (error) {
    if (!isOperational(error)) throw error;
    return { problem: `${where} can't be read: ${plainMessage(toError(error))}` };
  }
}
