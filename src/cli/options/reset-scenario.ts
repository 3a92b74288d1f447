import { parseDateTime, parseJavaDuration } from "../../admin/java-time.ts";
import type { ResetScenario } from "../../admin/reset-plan.ts";
import { UsageError } from "../../lib/error.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { parseLong } from "../../lib/text/long-text.ts";
import { lacksZone, parseTime } from "../../lib/text/time.ts";
import { parseLocalTime } from "./local-time.ts";
import { timeNotices } from "./time-notices.ts";

/** The mutually exclusive flags that select a group's new offsets, without dashes. */
export const SCENARIO_FLAGS = [
  "to-offset",
  "shift-by",
  "to-datetime",
  "by-duration",
  "to-earliest",
  "to-latest",
  "to-current",
] as const;

/**
 * Returns the selected scenario, or undefined if no flag is given. `argument` returns a flag's argument: "" if it takes
 * none, undefined if the flag is absent. Throws ERR_USAGE, ERR_DATE_TIME or ERR_DURATION.
 */
export function resetScenario(
  argument: (flag: (typeof SCENARIO_FLAGS)[number]) => string | undefined,
  nowMs: number,
  err: (line: string) => void,
): ResetScenario | undefined {
  const flag = SCENARIO_FLAGS.find((one) => argument(one) !== undefined);
  const value = flag === undefined ? "" : (argument(flag) ?? "");
  switch (flag) {
    case undefined:
      return undefined;
    case "to-offset":
      return { kind: flag, offset: wholeNumber(flag, value) };
    case "shift-by":
      return { kind: flag, by: wholeNumber(flag, value) };
    case "to-datetime": {
      const time = scriptTime(value);
      for (const line of timeNotices({ option: `--${flag}`, text: value, ms: time }, nowMs)) err(line);
      return { kind: "to-time", time };
    }
    case "by-duration":
      return { kind: "to-time", time: nowMs - parseJavaDuration(value) };
    case "to-earliest":
    case "to-latest":
    case "to-current":
      return { kind: flag };
  }
}

/** Kafka's form comes first. Any other must leave no doubt about its zone. */
function scriptTime(text: string): number {
  try {
    return parseDateTime(text);
  } catch (error) {
    const ms = lacksZone(text) ? undefined : (parseTime(text) ?? parseLocalTime(text));
    if (ms === undefined) throw error;
    return Math.max(0, ms);
  }
}

function wholeNumber(flag: string, text: string): Long {
  const value = parseLong(text);
  if (value === undefined) throw new UsageError(`--${flag}: "${text}" is not a 64-bit integer`);
  return value;
}
