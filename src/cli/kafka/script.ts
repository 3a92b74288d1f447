import { OperationalError } from "../../lib/error.ts";
import { multiline } from "../../lib/printable.ts";
import { hideAssignedSecrets } from "../../lib/secrets.ts";
import type { ToolIo } from "../tool-io.ts";
import { parseArguments, type GivenOptions, type OptionSpec } from "./jopt.ts";
import { VERSION_LINE } from "./version.ts";

/** Kafka's scripts have no separate exit code for usage errors. */
export const ScriptExit = { ok: 0, failed: 1 } as const;

/**
 * Parses a console script's arguments. Returns an exit code instead after printing help or the version. Throws
 * ERR_USAGE.
 */
export async function scriptOptions(
  tool: string,
  specs: readonly OptionSpec[],
  argv: readonly string[],
  { output, err }: ToolIo,
): Promise<GivenOptions | number> {
  const parsed = parseArguments(tool, specs, argv.length === 0 ? ["--help"] : argv);
  switch (parsed.kind) {
    case "options":
      for (const notice of parsed.notices) err(notice);
      return parsed.options;
    case "help":
      if (argv.length === 0) err(multiline(parsed.text.trimEnd()));
      else await output.write(Buffer.from(parsed.text));
      return argv.length === 0 ? ScriptExit.failed : ScriptExit.ok;
    case "version":
      await output.write(Buffer.from(`${VERSION_LINE}\n`));
      return ScriptExit.ok;
    case "invalid":
      throw usage(`${parsed.message}; run ${tool} --help to list the options`);
  }
}

export function usage(problem: string): OperationalError {
  return new OperationalError("ERR_USAGE", hideAssignedSecrets(problem));
}

/** The file named by an option, if given. */
export function fileOption(
  options: GivenOptions,
  name: string,
): { readonly option: string; readonly path: string } | undefined {
  const path = options.one(name);
  return path === undefined ? undefined : { option: `--${name}`, path };
}

/** The values of a repeatable `key=value` option. */
export function pairOption(
  options: GivenOptions,
  name: string,
): { readonly option: string; readonly values: readonly string[] } {
  return { option: `--${name}`, values: options.all(name) };
}
