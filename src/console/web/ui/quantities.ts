import { parseSize } from "../../../lib/text/size.ts";

/** Times and sizes as text that can be pasted into a command or a form. */

const pad = (value: number, digits = 2): string => String(value).padStart(digits, "0");

/** Local time with its zone, such as `2026-12-31 21:30:05 +08:00`. A time beyond the year 9999 stays a number. */
export function zonedTime(ms: number, precision: "seconds" | "milliseconds"): string {
  const aheadMinutes = -Math.round(new Date(ms).getTimezoneOffset());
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

/** The bytes of a size or a rate, as the pages show it in any language. */
export function enteredBytes(text: string): number | undefined {
  return parseSize(text.trim().replace(/\/(?:s|秒)$/, ""));
}

/** A setting such as retention.bytes also takes a size with a unit, which the brokers would refuse. */
export function settingValue(name: string, text: string): string {
  return name.endsWith(".bytes") && /[a-z]/i.test(text) ? String(enteredBytes(text) ?? text) : text;
}
