import { CHANGES_COMPONENT, type LevelName, type Logger, type LogLevels } from "./log.ts";

/** TRACE logs no more than DEBUG, and FATAL no less than ERROR. */
const THRESHOLDS: Readonly<Record<LevelName, number>> = { TRACE: 0, DEBUG: 0, INFO: 1, WARN: 2, ERROR: 3, FATAL: 3 };

export const LEVEL_NAMES = Object.keys(THRESHOLDS) as readonly LevelName[];
export const ROOT_LOGGER = "root";

/** Returns a logger with `levels`, which passes on to `target` the lines that they allow. */
export function withLevels(target: Logger, rootLevel: LevelName): Logger {
  const chosen = new Map<string, LevelName | undefined>();
  const levels: LogLevels = {
    names: () => [...chosen.keys()].toSorted(),
    of: (name) => chosen.get(name) ?? chosen.get(ROOT_LOGGER) ?? rootLevel,
    set: (name, level) => void chosen.set(name, level),
  };
  const over = (log: Logger, name: string): Logger => {
    chosen.set(name, chosen.get(name));
    const at =
      (method: "debug" | "info" | "warn" | "error", level: LevelName): Logger["info"] =>
      (message, fields) => {
        if (THRESHOLDS[level] >= THRESHOLDS[levels.of(name)]) log[method](message, fields);
      };
    return {
      debug: at("debug", "DEBUG"),
      info: at("info", "INFO"),
      warn: at("warn", "WARN"),
      error: at("error", "ERROR"),
      child: (component) =>
        component === CHANGES_COMPONENT ? target.child(component) : over(log.child(component), component),
      levels,
    };
  };
  return over(target, ROOT_LOGGER);
}
