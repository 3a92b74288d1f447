import { counted } from "../../../lib/text/wording.ts";

const MINUTE_MS = 60_000;
const MONTHS_MAX = 120;

/** Undefined unless the duration looks like a number of months. `name` is the option or key that has it. */
export function keepWarning(name: string, keepMs: number): string | undefined {
  const minutes = keepMs / MINUTE_MS;
  const mayMeanMonths = Number.isInteger(minutes) && minutes < MONTHS_MAX && minutes !== 60;
  if (!mayMeanMonths) return undefined;
  return (
    `${name} is ${counted(minutes, "minute")}, so the backup soon loses what is deleted by mistake. ` +
    `For ${counted(minutes, "month")}, write ${30 * minutes}d.`
  );
}
