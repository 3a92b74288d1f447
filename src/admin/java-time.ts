import { OperationalError } from "../lib/error.ts";
import { parseIsoDuration } from "../lib/text/duration.ts";
import { zoneOffsetMs } from "../lib/text/time.ts";

const DATE_TIME = /^(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)\.(\d+)(?:(Z|[+-]\d{2}(?::?\d{2})?)(?:\[[^\]]*\])?)?$/;

/**
 * Parses `yyyy-MM-ddTHH:mm:ss.SSS` to milliseconds since the epoch. The optional zone is `Z`, `+08`, `+0800` or
 * `+08:00` and defaults to UTC. Fields may have fewer digits and may overflow, as in Java's lenient calendar. The
 * digits after the dot are a number of milliseconds, except that six or nine are a fraction, which Kafka would also
 * take for milliseconds. Throws ERR_DATE_TIME. Source: clients/…/common/utils/Utils.java, getDateTime.
 */
export function parseDateTime(text: string): number {
  const match = DATE_TIME.exec(text.trim());
  if (match === null)
    throw new OperationalError(
      "ERR_DATE_TIME",
      `"${text}" is not a date and time: expected the form 2026-11-22T14:05:00.000, optionally with a zone ` +
        "(Z, +08, +0800, +08:00)",
    );
  const [year = 0, month = 0, day = 0, hour = 0, minute = 0, second = 0] = match.slice(1, 7).map(Number);
  const millis = Number(match[7]?.replace(/^(\d{3})(?:\d{3}){1,2}$/, "$1"));
  const time = new Date(0);
  time.setUTCFullYear(year, month - 1, day);
  time.setUTCHours(hour, minute, second, millis);
  return time.getTime() - zoneOffsetMs(match[8] ?? "Z");
}

/**
 * Parses an ISO 8601 duration of days and time (`P7D`, `PT1H30M`, `-PT0.5S`) to milliseconds. Throws ERR_DURATION.
 * Source: java.time.Duration.parse.
 */
export function parseJavaDuration(text: string): number {
  const ms = parseIsoDuration(text);
  if (ms === undefined) {
    throw new OperationalError(
      "ERR_DURATION",
      `"${text}" is not a duration: expected the form PnDTnHnMn.nS, such as P7D or PT1H30M`,
    );
  }
  return ms;
}
