import type { Command } from "commander";
import { asLocalTime, lacksZone, parseTime } from "../../lib/text/time.ts";
import { durationText, lineIf } from "../../lib/text/wording.ts";
import { localTimeText, parseLocalTime } from "./local-time.ts";
import { fixedTime, timeOrAgo, zonedTimeOrAgo } from "./quantities.ts";

/** A time that another machine has just printed may be this far ahead. */
const CLOCK_SKEW_MS = 1000;

interface GivenTime {
  readonly option: string;
  readonly text: string;
  readonly ms: number;
}

/** Says how a time was read if the user may have meant another instant. */
export function timeNotices(given: GivenTime, nowMs: number): string[] {
  const { option, text, ms } = given;
  const aheadMs = ms - nowMs;
  const future = `warning: ${option} ${text} is ${durationText(aheadMs)} in the future`;
  return [...zoneNotices(given), ...lineIf(aheadMs > CLOCK_SKEW_MS, future)];
}

export function zoneNotices({ option, text, ms }: GivenTime): string[] {
  if (new Date(ms).getTimezoneOffset() === 0) return [];
  if (lacksZone(text))
    return [
      `${option} ${text} has no zone, so it is read as UTC. For this machine's local time, write ${localTimeText(asLocalTime(ms))}`,
    ];
  const isLocal = parseTime(text) === undefined && parseLocalTime(text) !== undefined;
  return lineIf(isLocal, `${option} ${text} is read in this machine's zone, as ${localTimeText(ms)}`);
}

/** Prints the notices for each option that takes a time. Call it after the commands are declared. */
export function addTimeNotices(command: Command, err: (line: string) => void): void {
  for (const option of command.options) {
    const parse = [fixedTime, timeOrAgo, zonedTimeOrAgo].find((one) => one === option.parseArg);
    if (parse === undefined) continue;
    command.on(`option:${option.name()}`, (text: string) => {
      for (const line of timeNotices({ option: `--${option.name()}`, text, ms: parse(text) }, Date.now())) err(line);
    });
  }
  for (const child of command.commands) addTimeNotices(child, err);
}
