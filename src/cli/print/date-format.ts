import { UsageError } from "../../lib/error.ts";

export const PERF_TEST_PATTERN = "yyyy-MM-dd HH:mm:ss:SSS";

type Field = (date: Date, width: number) => string;

const padded = (value: number, width: number): string => String(value).padStart(width, "0");

function word(date: Date, field: "month" | "weekday", width: number): string {
  return date.toLocaleString("en-US", { [field]: width > 3 ? "long" : "short" });
}

function zone(date: Date, separator: string): string {
  const minutes = Math.abs(date.getTimezoneOffset());
  const sign = date.getTimezoneOffset() > 0 ? "-" : "+";
  return `${sign}${padded(Math.floor(minutes / 60), 2)}${separator}${padded(minutes % 60, 2)}`;
}

const FIELDS: Readonly<Record<string, Field>> = {
  y: (date, width) => padded(width === 2 ? date.getFullYear() % 100 : date.getFullYear(), width),
  M: (date, width) => (width > 2 ? word(date, "month", width) : padded(date.getMonth() + 1, width)),
  d: (date, width) => padded(date.getDate(), width),
  E: (date, width) => word(date, "weekday", width),
  a: (date) => (date.getHours() < 12 ? "AM" : "PM"),
  H: (date, width) => padded(date.getHours(), width),
  h: (date, width) => padded(date.getHours() % 12 || 12, width),
  m: (date, width) => padded(date.getMinutes(), width),
  s: (date, width) => padded(date.getSeconds(), width),
  S: (date, width) => padded(date.getMilliseconds(), width),
  Z: (date) => zone(date, ""),
  X: (date, width) =>
    date.getTimezoneOffset() === 0 ? "Z" : zone(date, width > 2 ? ":" : "").slice(0, width === 1 ? 3 : undefined),
};

/** Formats local times by a pattern of java.text.SimpleDateFormat. Throws ERR_USAGE, naming `option`. */
export function dateFormat(pattern: string, option: string): (wallMs: number) => string {
  const parts = [...pattern.matchAll(/''|'((?:[^']|'')*)'|([A-Za-z])\2*|./gs)].map(
    ([text, quoted, letter]): ((date: Date) => string) => {
      if (text === "'") throw new UsageError(`${option} ${pattern}: a quote is not closed`);
      if (letter === undefined) return () => (quoted ?? text).replaceAll("''", "'");
      const field = FIELDS[letter];
      if (field === undefined)
        throw new UsageError(
          `${option} ${pattern}: "${letter}" is not supported; use ${Object.keys(FIELDS).join(", ")}, and quote text`,
        );
      return (date) => field(date, text.length);
    },
  );
  return (wallMs) => parts.map((part) => part(new Date(wallMs))).join("");
}
