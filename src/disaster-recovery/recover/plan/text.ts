import { shellWord } from "../../../lib/text/shell-word.ts";
import { counted } from "../../../lib/text/wording.ts";
import type { Backup, PlanText } from "../orders.ts";

/** A line of a plan that names every one of them, or no line if there is none. */
export function listing(text: string, noun: string, names: readonly (string | number)[]): string[] {
  return names.length === 0 ? [] : [`${text} (${counted(names.length, noun)}): ${names.join(", ")}.`];
}

export function joinTexts(parts: readonly Partial<PlanText>[]): PlanText {
  return {
    steps: parts.flatMap(({ steps = [] }) => steps),
    losses: parts.flatMap(({ losses = [] }) => losses),
    advice: parts.flatMap(({ advice = [] }) => advice),
  };
}

/** A scheduled backup may have run since the settings were lost. */
export function earlierVersionsAdvice(backup: Backup): string {
  return (
    `If settings are missing, an earlier version in the backup may have them. "odradek backup ${shellWord(backup.directory)} ` +
    `--versions" lists the versions, and ${restoreCommand(backup, "--metadata-only --until TIME")} brings one back.`
  );
}

/** In quotes, for a line of a plan. */
export function restoreCommand(backup: Backup | undefined, options: string): string {
  return `"odradek restore ${backup === undefined ? "DIRECTORY" : shellWord(backup.directory)} ${options}"`;
}
