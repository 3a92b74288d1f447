import { pino, type DestinationStream, type Logger as Pino } from "pino";
import { printable } from "../../lib/printable.ts";
import type { LogFields, Logger } from "../log.ts";

/** The default is `warn` in tests and `info` on a server. */
export type LogLevel = "debug" | "info" | "warn" | "error" | "silent";

const UNWRITTEN_CHARS_MAX = 1024 * 1024;

export function realLogger(options: { readonly level: LogLevel; readonly destination?: DestinationStream }): Logger {
  const root = pino(
    {
      level: options.level,
      base: null,
      serializers: { error: pino.stdSerializers.errWithCause },
      // JSON escapes only the ASCII control characters, but terminals and log readers act on others too.
      hooks: { streamWrite: (line) => `${printable(line.trimEnd())}\n` },
    },
    // Write synchronously, so that the last lines before a crash are not lost in a buffer.
    options.destination ?? errorTolerantDestination(1),
  );
  return wrap(root);
}

/** A destination that survives write errors such as a full disk: it buffers output up to a limit and retries later. */
export function errorTolerantDestination(descriptor: number): DestinationStream {
  const destination = pino.destination({ dest: descriptor, sync: true, maxLength: UNWRITTEN_CHARS_MAX });
  // Without an error listener, a failed write would throw in the caller of the log method.
  destination.on("error", () => undefined);
  return destination;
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
