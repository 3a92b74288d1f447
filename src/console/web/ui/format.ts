import { zonedTime } from "../../zoned-time.ts";
import { language, type Language } from "./preferences.ts";

type Formatter = (value: number | null | undefined) => string;
export type Format = Readonly<
  Record<"number" | "compact" | "bytes" | "percent" | "duration" | "time" | "dateTime" | "ago", Formatter>
>;

const BYTE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
const TIME_UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
  ["second", 1000],
  ["millisecond", 1],
] as const;

const orDash =
  (format: (value: number) => string): Formatter =>
  (value) =>
    value === null || value === undefined || Number.isNaN(value) ? "–" : format(value);
const unitOf = (ms: number): (typeof TIME_UNITS)[number] =>
  TIME_UNITS.find(([, size]) => Math.abs(ms) >= size) ?? TIME_UNITS[4];

function formatIn(locale: Language): Format {
  const number = new Intl.NumberFormat(locale, { maximumFractionDigits: 1 });
  const ungrouped = new Intl.NumberFormat(locale, { maximumFractionDigits: 1, useGrouping: false });
  const compact = new Intl.NumberFormat(locale, { notation: "compact", maximumFractionDigits: 1 });
  const percent = new Intl.NumberFormat(locale, { style: "percent" });
  const relative = new Intl.RelativeTimeFormat(locale, { numeric: "auto" });
  return {
    number: orDash((value) => number.format(value)),
    compact: orDash((value) => compact.format(value)),
    percent: orDash((value) => percent.format(value)),
    bytes: orDash((value) => {
      const power = Math.min(BYTE_UNITS.length - 1, Math.floor(Math.log2(Math.max(1, Math.abs(value))) / 10));
      return `${ungrouped.format(value / 1024 ** power)} ${BYTE_UNITS[power]}`;
    }),
    duration: orDash((ms) => {
      const [unit, size] = unitOf(ms);
      return (ms / size).toLocaleString(locale, { style: "unit", unit, maximumFractionDigits: 1 });
    }),
    time: orDash((ms) => zonedTime(ms, "seconds")),
    dateTime: orDash((ms) => zonedTime(ms, "milliseconds")),
    ago: orDash((ms) => {
      const [unit, size] = unitOf(ms - Date.now());
      return unit === "millisecond"
        ? relative.format(0, "second")
        : relative.format(Math.trunc((ms - Date.now()) / size), unit);
    }),
  };
}

const FORMATS = { en: formatIn("en"), zh: formatIn("zh") };

/** Formats in the user's language. Times and durations are in milliseconds. A missing value is a dash. */
export function useFormat(): Format {
  return FORMATS[language.use()];
}
