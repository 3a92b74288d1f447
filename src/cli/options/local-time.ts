import { asLocalTime, lacksZone } from "../../lib/text/time.ts";
import { dateFormat, PERF_TEST_PATTERN } from "../print/date-format.ts";
import { javaDate } from "../zookeeper/format.ts";

const HOUR_MS = 3_600_000;
const OF_PERF_TEST = /^(\d{4}-\d\d-\d\d) (\d\d:\d\d:\d\d):(\d{3})$/;
const OF_SHELL = /^\w{3} (\w{3} \d\d) (\d\d:\d\d:\d\d) \S+ (\d{4})$/;

/**
 * Reads the two forms in which Apache's scripts, and so ours, print this machine's local time. A name such as CST stands
 * for several zones, so a time counts only if this machine would print it in the same way.
 */
export function parseLocalTime(text: string): number | undefined {
  if (OF_PERF_TEST.test(text)) {
    const ms = Date.parse(text.replace(OF_PERF_TEST, "$1T$2.$3"));
    return dateFormat(PERF_TEST_PATTERN, "the time")(ms) === text ? ms : undefined;
  }
  const ms = OF_SHELL.test(text) ? Date.parse(text.replace(OF_SHELL, "$1 $3 $2")) : Number.NaN;
  // An hour occurs twice when summer time ends.
  return Number.isNaN(ms) ? undefined : [ms, ms + HOUR_MS].find((one) => javaDate(one) === text);
}

export function localTimeText(ms: number): string {
  return dateFormat("yyyy-MM-dd'T'HH:mm:ss.SSSXXX", "the time")(ms);
}

/** A command that changes data does not guess a zone. Undefined if the text has one, or both readings are the same. */
export function zoneProblem(text: string, ms: number): string | undefined {
  if (!lacksZone(text) || asLocalTime(ms) === ms) return undefined;
  const readings = `${new Date(ms).toISOString()} for UTC, or ${localTimeText(asLocalTime(ms))} for this machine's local time`;
  return `it has no zone, so nothing was changed. Write ${readings}`;
}
