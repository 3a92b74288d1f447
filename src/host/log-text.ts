import { printable } from "../lib/text/printable.ts";
import { CHANGES_COMPONENT } from "./log.ts";

/** The readable form of a JSON log line, for terminals, the journal and `odradek logs`. */

/** Syslog priorities, which the journal takes from a `<N>` at the start of a line. Source: sd-daemon(3). */
export const PRIORITY = { error: 3, warn: 4, info: 6, debug: 7 } as const;
type Level = keyof typeof PRIORITY;

/** By pino's numbers. */
const LEVELS: Readonly<Record<number, Level>> = { 20: "debug", 30: "info", 40: "warn", 50: "error" };
const LIST_ITEMS_MAX = 10;

type Fields = Readonly<Record<string, unknown>>;

export interface LogRecord {
  readonly level: Level;
  readonly timeMs: number;
  readonly component: string | undefined;
  readonly message: string;
  readonly fields: Fields;
}

/** Undefined if the line is not one of the logger's. */
export function parseLogLine(line: string): LogRecord | undefined {
  let parsed: unknown;
  try {
    parsed = JSON.parse(line);
  } catch {
    return undefined;
  }
  if (!isObject(parsed)) return undefined;
  const { level, time, msg, component, ...fields } = parsed;
  if (typeof msg !== "string" || typeof time !== "number" || Number.isNaN(new Date(time).getTime())) return undefined;
  return {
    level: LEVELS[Number(level)] ?? "info",
    timeMs: time,
    component: typeof component === "string" ? component : undefined,
    message: msg,
    fields,
  };
}

export function isChangeLine(line: string): boolean {
  return line.includes(`"${CHANGES_COMPONENT}"`) && parseLogLine(line)?.component === CHANGES_COMPONENT;
}

/** One line of time, level, component, message and fields, then the frames of an unexpected error's stack. */
export function recordLines(record: LogRecord, options: { readonly time: boolean }): string[] {
  const { level, timeMs, component, message, fields } = record;
  const time = options.time ? `${new Date(timeMs).toISOString()} ` : "";
  const source = component === undefined ? "" : `${component}: `;
  const values = Object.entries(fields).map(
    ([name, value]) => ` ${name}=${fieldText(name === "error" ? causeChain(value) : value)}`,
  );
  const head = `${time}${level.toUpperCase().padEnd(5)} ${source}${message}${values.join("")}`;
  return [head, ...stackFrames(fields["error"])].map(printable);
}

/** Lines that are not the logger's are returned unchanged. */
export function readableLines(line: string): string[] {
  const record = parseLogLine(line);
  return record === undefined ? [line] : recordLines(record, { time: true });
}

/** The fields of a line in either format. In the text format, a number is read as a string and a list is not read. */
export function fieldsOf(line: string): Fields {
  const pairs = (): Iterable<RegExpExecArray> => line.matchAll(/ (\w+)=((?:"(?:[^"\\]|\\.)*"|[^\s"]+)+)/g);
  return (
    parseLogLine(line)?.fields ??
    Object.fromEntries(Array.from(pairs(), ([, name = "", text = ""]) => [name, fieldValue(text)]))
  );
}

function fieldValue(text: string): unknown {
  try {
    return text.includes('"') ? JSON.parse(text) : text;
  } catch {
    return text;
  }
}

/** Quotes a value that could pass for several fields. */
function fieldText(value: unknown): string {
  if (typeof value === "string" && /^[^\s"\p{Cc}]+$/u.test(value)) return value;
  if (!Array.isArray(value)) return JSON.stringify(value);
  const more = value.length > LIST_ITEMS_MAX ? [`and ${value.length - LIST_ITEMS_MAX} more`] : [];
  return `[${[...value.slice(0, LIST_ITEMS_MAX).map(fieldText), ...more].join(", ")}]`;
}

/** An error's message, followed by those of its causes that it does not already quote. */
function causeChain(error: unknown): unknown {
  if (!isObject(error) || typeof error["message"] !== "string") return error;
  const [message, cause] = [error["message"], causeChain(error["cause"])];
  // oxlint-disable-next-line odradek/no-message-matching -- it avoids a repetition, in any wording
  return typeof cause === "string" && !message.includes(cause) ? `${message}: ${cause}` : message;
}

function stackFrames(error: unknown): string[] {
  if (!isObject(error) || typeof error["stack"] !== "string") return [];
  // The stack starts with the message, whose line breaks must not start lines of their own.
  const frames = error["stack"].replace(String(error["message"]), "").split("\n");
  return frames.filter((line) => line.startsWith("    at "));
}

export function isObject(value: unknown): value is Fields {
  return typeof value === "object" && value !== null;
}
