const UNIT_MS = { w: 604_800_000, d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };
const COUNT = String.raw`(\d+(?:\.\d+)?)`;
const PARTS = Object.keys(UNIT_MS).map((unit) => `(?:${COUNT}${unit})?`);
/** Units are in lower case, because "1M" could mean a month. */
const WITH_UNITS = new RegExp(`^(?=.)${PARTS.join("")}$`);

const ISO =
  /^([+-]?)P(?=.)(?:([+-]?\d+)D)?(?:T(?=[+-]?\d)(?:([+-]?\d+)H)?(?:([+-]?\d+)M)?(?:([+-]?\d+)(?:[.,](\d{0,9}))?S)?)?$/i;

/**
 * The milliseconds of a duration such as `500ms`, `1.5s`, `1h30m`, `7d` or `PT1H30M`. A number without a unit is not a
 * duration. Only the ISO form can be negative.
 */
export function parseDuration(text: string): number | undefined {
  const ms = parseWithUnits(text) ?? parseIsoDuration(text);
  return Number.isSafeInteger(ms) ? ms : undefined;
}

const UNIT_WORDS: Readonly<Record<string, keyof typeof UNIT_MS>> = {
  week: "w",
  day: "d",
  hour: "h",
  minute: "m",
  min: "m",
  second: "s",
  millisecond: "ms",
};
const UNIT_WORD = new RegExp(`(${Object.keys(UNIT_WORDS).join("|")})s?`, "g");

/** Like `parseDuration`, and also as messages print one: `30 s`, `1.5 hours`. */
export function parsePrintedDuration(text: string): number | undefined {
  const short = text.replace(UNIT_WORD, (_match, word: string) => UNIT_WORDS[word] ?? word);
  return parseDuration(short.replace(/(?<=\d) (?=[a-z])|(?<=[a-z]) (?=\d)/g, ""));
}

function parseWithUnits(text: string): number | undefined {
  const counts = WITH_UNITS.exec(text)?.slice(1);
  if (counts === undefined) return undefined;
  return Math.round(Object.values(UNIT_MS).reduce((sum, unitMs, at) => sum + unitMs * Number(counts[at] ?? 0), 0));
}

/** The milliseconds of an ISO 8601 duration of days and time (`P7D`, `-PT0.5S`). Source: java.time.Duration.parse. */
export function parseIsoDuration(text: string): number | undefined {
  const match = ISO.exec(text);
  if (match === null) return undefined;
  const [, sign, days = "0", hours = "0", minutes = "0", seconds = "0", fraction = ""] = match;
  const wholeMs = (((Number(days) * 24 + Number(hours)) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
  const ms = seconds.startsWith("-") ? wholeMs - fractionMs(fraction) : wholeMs + fractionMs(fraction);
  return sign === "-" ? -ms : ms;
}

/** The whole milliseconds in the decimal places of a number of seconds. */
export function fractionMs(digits: string): number {
  return Number(digits.padEnd(3, "0").slice(0, 3));
}
