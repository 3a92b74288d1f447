import { errorText, isOperational, toError } from "../../lib/error.ts";
import type { AdminIo } from "../admin-session.ts";
import { adminOptions, isUsageError, usageError, type Script } from "./admin-script.ts";
import { GivenOptions } from "./jopt.ts";
import { ScriptExit } from "./script.ts";

/** Parses the arguments and runs `work`, which returns the exit code. Its operational errors are printed. */
export async function withOptions(
  script: Script,
  argv: readonly string[],
  io: AdminIo,
  work: (options: GivenOptions) => Promise<number>,
): Promise<number> {
  const options = adminOptions(script, argv, io);
  if (typeof options === "number") return options;
  try {
    return await work(options);
  } catch (thrown) {
    if (!isOperational(thrown)) throw thrown;
    const error = toError(thrown);
    if (isUsageError(error)) return usageError(script.name, error.message, io.err);
    io.err(errorText(error));
    return ScriptExit.failed;
  }
}

/** Treats the option `from` as `to`, unless `to` is given too. */
export function withAlias(options: GivenOptions, from: string, to: string): GivenOptions {
  const value = options.one(from);
  return value === undefined ? options : new GivenOptions([...options.inOrder, { name: to, value }]);
}

/** The items of a comma-separated list. Empty ones are dropped. */
export function commaList(text: string | undefined): string[] {
  return (text ?? "")
    .split(",")
    .map((item) => item.trim())
    .filter((item) => item !== "");
}
