import { fractionMs, parsePrintedDuration } from "./duration.ts";

const DAY_MS = 86_400_000;
const DATE = String.raw`(\d{4})-(\d\d?)-(\d\d?)`;
const CLOCK = String.raw`(\d\d?):(\d\d?)(?::(\d\d?)(?:[.,](\d+))?)?`;
/** Java prints the zone's name in brackets after the offset. The offset decides. */
const ZONE = String.raw` ?(Z|UTC|GMT|(?:UTC|GMT)?[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)(?:\[[^\]]*\])?`;
const TIME = new RegExp(`^${DATE}(?:[T ]${CLOCK}(?:${ZONE})?)?$`, "i");
/** A bare number of another length may be seconds, or a date without separators. */
const EPOCH_MS = /^(?:(?:CreateTime|LogAppendTime): ?(\d{1,15})|(\d{13}))$/;
const MONTHS = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(" ");
/** java.util.Date puts the zone before the year, and a certificate after it. */
const WITH_MONTH_NAME = /^(?:\w{3} )?(\w{3}) +(\d\d?) ([\d:]{8}) (?:(\S+) (\d{4})|(\d{4}) (\S+))$/;

/**
 * The milliseconds since the epoch of an ISO 8601 time, such as `2026-11-22`, `2026-11-22 14:05` or
 * `2026-11-22T22:05:00.5+08:00`, or of another form that we print: `1795356300000`, `CreateTime:1795356300000` or
 * `Sun Nov 22 14:05:00 UTC 2026`. The default zone is UTC. A time that the calendar does not have is undefined.
 */
export function parseTime(text: string): number | undefined {
  const bare = unwrapped(text);
  const epoch = EPOCH_MS.exec(bare);
  return epoch === null ? parseIsoTime(inIsoOrder(bare)) : Number(epoch[1] ?? epoch[2]);
}

/** Whether `parseTime` has to assume UTC. */
export function lacksZone(text: string): boolean {
  const match = TIME.exec(unwrapped(text));
  return match !== null && match[8] === undefined;
}

/** The instant at which this machine's clock shows what a clock in UTC shows at `ms`. */
export function asLocalTime(ms: number): number {
  // Date reads a time without a zone as local.
  return Date.parse(new Date(ms).toISOString().replace("Z", ""));
}

/** Without the quotes of JSON or the brackets of a log line. */
function unwrapped(text: string): string {
  return text.trim().replace(/^["[](.*)["\]]$/, "$1");
}

function inIsoOrder(text: string): string {
  const match = WITH_MONTH_NAME.exec(text);
  if (match === null) return text;
  const [, month = "", day, clock, javaZone, javaYear, year = javaYear, zone = javaZone] = match;
  return `${year}-${MONTHS.indexOf(month) + 1}-${day} ${clock} ${zone}`;
}

function parseIsoTime(text: string): number | undefined {
  const match = TIME.exec(text);
  if (match === null) return undefined;
  const [year, month, day, hour, minute, second] = match.slice(1, 7).map((field) => (field ?? "").padStart(2, "0"));
  const [fraction = "", zone = "Z"] = match.slice(7);
  const isEndOfDay = /^240+$/.test(`${hour}${minute}${second}${fraction}`);
  const canonical = `${year}-${month}-${day}T${isEndOfDay ? "00" : hour}:${minute}:${second}.000Z`;
  const date = new Date(canonical);
  // Date would turn February 30 into a day in March.
  if (date.toJSON() !== canonical) return undefined;
  return date.getTime() + (isEndOfDay ? DAY_MS : fractionMs(fraction)) - zoneOffsetMs(zone);
}

/** Like `parseTime`, but a duration such as `10m` means that long before `nowMs`. */
export function parseTimeOrAgo(text: string, nowMs: number): number | undefined {
  const agoMs = parsePrintedDuration(text.replace(/ ago$/, ""));
  if (agoMs === undefined) return parseTime(text);
  return agoMs < 0 ? undefined : nowMs - agoMs;
}

/** How far a zone such as `Z`, `+08`, `+0800` or `-03:30` is ahead of UTC. */
export function zoneOffsetMs(zone: string): number {
  const [, sign, hours = "0", minutes = "0"] = /([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  const ms = (Number(hours) * 60 + Number(minutes)) * 60_000;
  return sign === "-" ? -ms : ms;
}
