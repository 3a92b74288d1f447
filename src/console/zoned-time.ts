/** Times as the pages and a CSV download show them. They can be pasted into a command or a form. */

/** By how many minutes a zone is ahead of UTC at a time. */
export type Zone = (ms: number) => number;

const localZone: Zone = (ms) => -Math.round(new Date(ms).getTimezoneOffset());

const pad = (value: number): string => String(value).padStart(2, "0");

/** Such as `2026-12-31 21:30:05 +08:00`. A time beyond the year 9999 stays a number. */
export function zonedTime(ms: number, precision: "seconds" | "milliseconds", zone = localZone): string {
  if (Number.isNaN(new Date(ms).getTime())) return String(ms);
  const aheadMinutes = zone(ms);
  const local = new Date(ms + aheadMinutes * 60_000);
  const hasUsualYear = local.getUTCFullYear() >= 0 && local.getUTCFullYear() <= 9999;
  if (!hasUsualYear) return String(ms);
  const time = local
    .toISOString()
    .slice(0, precision === "seconds" ? 19 : 23)
    .replace("T", " ");
  const minutes = Math.abs(aheadMinutes);
  return `${time} ${aheadMinutes < 0 ? "-" : "+"}${pad(Math.floor(minutes / 60))}:${pad(minutes % 60)}`;
}

/** A producer may choose any timestamp, so one that is no date is shown as it is. */
export function timestampText(timestamp: number | string, zone = localZone): string {
  if (timestamp === -1) return "–";
  if (typeof timestamp === "string" || timestamp < 0) return String(timestamp);
  return zonedTime(timestamp, "milliseconds", zone);
}
