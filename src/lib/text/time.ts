import { fractionMs, parseDuration } from "./duration.ts";

const DAY_MS = 86_400_000;
const DATE = String.raw`(\d{4})-(\d\d?)-(\d\d?)`;
const CLOCK = String.raw`(\d\d?):(\d\d?)(?::(\d\d?)(?:[.,](\d+))?)?`;
/** Java prints the zone's name in brackets after the offset. The offset decides. */
const ZONE = String.raw` ?(Z|UTC|[+-](?:[01]\d|2[0-3])(?::?[0-5]\d)?)(?:\[[^\]]*\])?`;
const TIME = new RegExp(`^${DATE}(?:[T ]${CLOCK}(?:${ZONE})?)?$`, "i");

/**
 * The milliseconds since the epoch of an ISO 8601 time, such as `2026-11-22`, `2026-11-22 14:05` or
 * `2026-11-22T22:05:00.5+08:00`. The default zone is UTC. A time that the calendar does not have is undefined.
 */
export function parseTime(text: string): number | undefined {
  const match = TIME.exec(text.trim());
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
  const agoMs = parseDuration(text);
  if (agoMs === undefined) return parseTime(text);
  return agoMs < 0 ? undefined : nowMs - agoMs;
}

/** How far a zone such as `Z`, `+08`, `+0800` or `-03:30` is ahead of UTC. */
export function zoneOffsetMs(zone: string): number {
  const [, sign, hours = "0", minutes = "0"] = /^([+-])(\d\d):?(\d\d)?$/.exec(zone) ?? [];
  const ms = (Number(hours) * 60 + Number(minutes)) * 60_000;
  return sign === "-" ? -ms : ms;
}
