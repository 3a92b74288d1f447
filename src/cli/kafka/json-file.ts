import { toError, UsageError } from "../../lib/error.ts";
import { textLines } from "../../lib/text/text-file.ts";
import type { AdminIo } from "../connection/admin-session.ts";
import { readUserText, type UserFile } from "../options/user-file.ts";

/**
 * Reads a JSON file as Apache's tools do: the last of two equal keys counts, and whatever follows the first object is
 * ignored. A backslash that starts no escape is literal, as in older releases of Kafka. Throws ERR_USAGE.
 */
export async function readJsonFile({ host, err }: AdminIo, file: UserFile): Promise<unknown> {
  const text = await readUserText(host.disk, file);
  const end = endOfFirstObject(text);
  let json: unknown;
  try {
    json = JSON.parse(
      text.slice(0, end).replace(/\\(["\\/bfnrt]|u[\da-fA-F]{4})?/g, (all, code) => (code ? all : "\\\\")),
    );
  } catch (error) {
    throw new UsageError(`${file.path} is not valid JSON: ${toError(error).message}`);
  }
  if (text.slice(end).trim() !== "")
    err(
      `Warning: ${file.path}: the JSON ends on line ${textLines(text.slice(0, end)).length}, and the rest is ignored`,
    );
  return json;
}

function endOfFirstObject(text: string): number {
  let [depth, isQuoted] = [0, false];
  for (let at = 0; at < text.length; at++) {
    const character = text[at];
    if (character === '"') isQuoted = !isQuoted;
    else if (isQuoted) at += character === "\\" ? 1 : 0;
    else if (character === "{" || character === "[") depth++;
    else if ((character === "}" || character === "]") && --depth === 0) return at + 1;
  }
  return text.length;
}
