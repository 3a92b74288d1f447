import process from "node:process";
import { pino, type DestinationStream, type Logger as Pino } from "pino";
import { isError, isOperational } from "../../lib/error.ts";
import { printable } from "../../lib/text/printable.ts";
import type { Timers } from "../clock.ts";
import { LogFolder } from "../log-folder.ts";
import { withLevels } from "../log-levels.ts";
import { parseLogLine, PRIORITY, recordLines } from "../log-text.ts";
import type { LevelName, LogFields, Logger } from "../log.ts";
import { blockFor } from "./process/block.ts";
import type { LogStyle } from "./log-settings.ts";

/** The default is `warn` in tests and `info` on a server. */
export type LogLevel = "debug" | "info" | "warn" | "error" | "silent";

const UNWRITTEN_CHARS_MAX = 1024 * 1024;
const FULL_PIPE_WAIT_MS = 1;

export interface RealLoggerOptions {
  readonly level: LogLevel;
  /** The default is plain JSON. */
  readonly style?: LogStyle | undefined;
  readonly destination?: DestinationStream;
}

export function realLogger(options: RealLoggerOptions): Logger {
  const { style = { format: "json", journal: false } } = options;
  const root = pino(
    {
      level: options.level === "silent" ? "silent" : "debug",
      base: null,
      serializers: { error: serializeError },
      hooks: { streamWrite: (line) => `${styled(line.trimEnd(), style).join("\n")}\n` },
    },
    // Write synchronously, so that the last lines before a crash are not lost in a buffer.
    options.destination ?? errorTolerantDestination(1),
  );
  return options.level === "silent" ? wrap(root) : withLevels(wrap(root), options.level.toUpperCase() as LevelName);
}

/** Merges runs of lines about single partitions, until the process exits. */
export function folding(log: Logger, timers: Timers): Logger {
  const folder = new LogFolder(timers);
  process.on("exit", () => folder.flush());
  return folder.over(log);
}

function styled(json: string, { format, journal }: LogStyle): string[] {
  const record = format === "text" || journal ? parseLogLine(json) : undefined;
  // JSON escapes only the ASCII control characters, but terminals and log readers act on others too.
  if (record === undefined) return [printable(json)];
  const lines = format === "text" ? recordLines(record, { time: !journal }) : [printable(json)];
  return journal ? lines.map((line) => `<${PRIORITY[record.level]}>${line}`) : lines;
}

/** Only an unexpected error keeps its stack trace. */
function serializeError(error: unknown): unknown {
  if (!isError(error)) return error;
  const serialized = pino.stdSerializers.errWithCause(error);
  return isOperational(error) ? withoutStack(serialized) : serialized;
}

function withoutStack(error: unknown): unknown {
  if (Array.isArray(error)) return error.map(withoutStack);
  if (typeof error !== "object" || error === null) return error;
  return Object.fromEntries(
    Object.entries(error)
      .filter(([name]) => name !== "stack")
      .map(([name, value]) => [name, name === "cause" || name === "aggregateErrors" ? withoutStack(value) : value]),
  );
}

/**
 * A destination that survives write errors such as a full disk: it buffers output up to a limit and retries later.
 * It waits for the reader of a full pipe.
 */
export function errorTolerantDestination(descriptor: number): DestinationStream {
  const pipe = { isFull: false };
  const destination = pino.destination({
    dest: descriptor,
    sync: true,
    maxLength: UNWRITTEN_CHARS_MAX,
    // The library's own retry sleeps for 100 ms, however soon the reader makes room.
    retryEAGAIN: () => {
      pipe.isFull = true;
      return false;
    },
  });
  // Without an error listener, a failed write would throw in the caller of the log method.
  destination.on("error", () => undefined);
  return {
    write(line) {
      destination.write(line);
      while (pipe.isFull) {
        pipe.isFull = false;
        blockFor(FULL_PIPE_WAIT_MS);
        destination.write("");
      }
    },
  };
}

function wrap(logger: Pino): Logger {
  const at =
    (level: "debug" | "info" | "warn" | "error") =>
    (message: string, fields?: LogFields): void => {
      if (fields === undefined) logger[level](message);
      else logger[level](fields, message);
    };
  return {
    debug: at("debug"),
    info: at("info"),
    warn: at("warn"),
    error: at("error"),
    child: (component) => wrap(logger.child({ component })),
  };
}
