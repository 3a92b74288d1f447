import { realpath } from "node:fs/promises";
import { resolve } from "node:path";
import process from "node:process";

export const IS_WINDOWS: boolean = process.platform === "win32";

/**
 * Like `resolve`, but with forward slashes on Windows too, as in `C:/data`. Paths are joined and split at `/`
 * everywhere, and a properties file would read a backslash as an escape.
 */
export function absolutePath(...parts: readonly string[]): string {
  const path = resolve(...parts);
  return IS_WINDOWS ? path.replaceAll("\\", "/") : path;
}

/** Follows symbolic links, and returns the same form as `absolutePath`. */
export async function realPath(path: string): Promise<string> {
  return absolutePath(await realpath(path));
}
