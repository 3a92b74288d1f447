import { Option } from "commander";

export interface DryRunOptions {
  readonly dryRun?: boolean | undefined;
}

export const DRY_RUN_NOTE = "dry run: nothing was changed";

/** For every command that deletes or moves data. */
export function dryRunOption(): Option {
  return new Option("--dry-run", "only print what would be done");
}

/** Marks a JSON result that would otherwise claim a change. */
export function withDryRun<T extends object>(result: T, { dryRun }: DryRunOptions): T & DryRunOptions {
  return dryRun === true ? { ...result, dryRun } : result;
}

/** For a command that has `--plan`. */
export function dryRunAsPlan(): Option {
  return new Option("--dry-run", "same as --plan").implies({ plan: true });
}

/** For a command that needs `--execute` or `--yes`. `--dry-run` wins, so that it can be added to any command line. */
export function isConfirmed({
  execute,
  yes,
  dryRun,
}: DryRunOptions & { readonly execute?: boolean; readonly yes?: boolean }): boolean {
  return (execute ?? yes) === true && dryRun !== true;
}
