import { parsePrintedDuration } from "../../../lib/text/duration.ts";
import { parseSize } from "../../../lib/text/size.ts";

/** Reads sizes and durations as the pages show them, in any language. */

const CHINESE_UNITS = { 周: "w", 天: "d", 小时: "h", 分钟: "m", 毫秒: "ms", 秒钟: "s", 秒: "s" };

/** The bytes of a size or a rate. */
export function enteredBytes(text: string): number | undefined {
  return parseSize(text.trim().replace(/\/(?:s|秒)$/, ""));
}

function enteredMs(text: string): number | undefined {
  const english = Object.entries(CHINESE_UNITS).reduce((rest, [unit, short]) => rest.replace(unit, short), text);
  return parsePrintedDuration(english.trim());
}

/** What a setting's number counts, as a key of `Format`. */
export function quantityOf(name: string): "bytes" | "duration" | undefined {
  if (name.endsWith(".bytes")) return "bytes";
  return name.endsWith(".ms") ? "duration" : undefined;
}

/** A setting such as retention.bytes or retention.ms also takes a unit, which the brokers would refuse. */
export function settingValue(name: string, text: string): string {
  const quantity = quantityOf(name);
  if (quantity === undefined || !/\p{L}/u.test(text)) return text;
  return String((quantity === "bytes" ? enteredBytes(text) : enteredMs(text)) ?? text);
}
