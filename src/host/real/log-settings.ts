import { fstatSync } from "node:fs";
import { isatty } from "node:tty";
import { UsageError } from "../../lib/error.ts";

const LEVELS = ["debug", "info", "warn", "error"] as const;
const FORMATS = ["text", "json"] as const;

export interface LogStyle {
  readonly format: (typeof FORMATS)[number];
  /** Lines start with their priority. Text lines have no time, because the journal adds it. */
  readonly journal: boolean;
}

/** Throws ERR_USAGE if ODRADEK_LOG_LEVEL is invalid. */
export function logLevelOf(env: NodeJS.ProcessEnv): (typeof LEVELS)[number] {
  return choice(env, "ODRADEK_LOG_LEVEL", LEVELS) ?? "info";
}

/** Text for the journal and terminals, JSON elsewhere. Throws ERR_USAGE if ODRADEK_LOG_FORMAT is invalid. */
export function logStyleOf(env: NodeJS.ProcessEnv, descriptor: number): LogStyle {
  const journal = isJournal(env, descriptor);
  return {
    format: choice(env, "ODRADEK_LOG_FORMAT", FORMATS) ?? (journal || isatty(descriptor) ? "text" : "json"),
    journal,
  };
}

/** JOURNAL_STREAM is inherited by processes whose output goes elsewhere, so it must match. Source: systemd.exec(5). */
export function isJournal(env: NodeJS.ProcessEnv, descriptor: number): boolean {
  const stream = env["JOURNAL_STREAM"];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return stream === `${dev}:${ino}`;
}

function choice<T extends string>(env: NodeJS.ProcessEnv, name: string, choices: readonly T[]): T | undefined {
  const value = env[name]?.trim() ?? "";
  const chosen = choices.find((each) => each === value.toLowerCase());
  if (chosen !== undefined || value === "") return chosen;
  throw new UsageError(`${name}=${value}: expected one of ${choices.join(", ")}`);
}
