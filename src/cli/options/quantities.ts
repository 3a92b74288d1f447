import { InvalidArgumentError } from "commander";
import { parsePrintedDuration } from "../../lib/text/duration.ts";
import { parseTime, parseTimeOrAgo } from "../../lib/text/time.ts";
import { parseLocalTime, zoneProblem } from "./local-time.ts";

/** Parsers for the options of `odradek` that take a duration or a time. */

export const TIME_EXAMPLES =
  "2026-11-22, 2026-11-22T14:05:00Z, 2026-11-22T22:05+08:00 or 1795356300000 (epoch milliseconds)";

/** Node's timers and Kafka's requests hold 31 bits of milliseconds. This leaves room for callers to add a margin. */
const WAIT_MS_MAX = 24 * 86_400_000;

/** A positive time to wait in milliseconds, which are also the unit of a bare number. */
export function duration(text: string): number {
  const ms = parsePrintedDuration(/^\d+$/.test(text) ? `${text}ms` : text);
  if (ms === undefined || ms < 1)
    throw new InvalidArgumentError(
      "expected a positive integer number of milliseconds, or a duration such as 30s or 5m.",
    );
  return Math.min(ms, WAIT_MS_MAX);
}

/** For a long duration, where a bare number would hardly be meant as milliseconds. */
export function durationWithUnit(text: string): number {
  const ms = parsePrintedDuration(text);
  if (ms === undefined || ms < 1) throw new InvalidArgumentError("expected a duration with a unit, such as 3h or 30d.");
  return ms;
}

/** Milliseconds since the epoch. For a command that changes data, and must get the same time when it is run again. */
export function fixedTime(text: string): number {
  const ms = parseTime(text) ?? parseLocalTime(text);
  if (ms === undefined) throw new InvalidArgumentError(`expected a date and time, such as ${TIME_EXAMPLES}.`);
  return withZone(text, ms);
}

/** `timeOrAgo` for a command that changes data. */
export function zonedTimeOrAgo(text: string): number {
  return withZone(text, timeOrAgo(text));
}

function withZone(text: string, ms: number): number {
  const problem = zoneProblem(text, ms);
  if (problem !== undefined) throw new InvalidArgumentError(`${problem}.`);
  return ms;
}

/** Milliseconds since the epoch. It is never negative, because ListOffsets gives such times other meanings. */
export function timeOrAgo(text: string): number {
  const ms = parseTimeOrAgo(text, Date.now()) ?? parseLocalTime(text);
  if (ms === undefined)
    throw new InvalidArgumentError(`expected a date and time, such as ${TIME_EXAMPLES}, or how long ago, such as 10m.`);
  return Math.max(0, ms);
}
