export type LogFields = Readonly<Record<string, unknown>>;

/**
 * Logs one line per event. Messages are constant strings that start with a capital and have no final period. Values go
 * in `fields`; `fields.error` carries an Error with its cause. A line about one partition names it in `fields.partition`
 * (or `fields.log`), so that a server can merge a run of them (log-folder.ts). For a lasting state, use a Condition.
 */
export interface Logger {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
  /** Returns a logger that tags its lines with the component. */
  child(component: string): Logger;
  /** Undefined if the levels are fixed. */
  readonly levels?: LogLevels | undefined;
}

/** The component whose lines say who changed what. No level hides them. */
export const CHANGES_COMPONENT = "changes";

/** Log4j's levels, which Kafka's tools send. */
export type LevelName = "TRACE" | "DEBUG" | "INFO" | "WARN" | "ERROR" | "FATAL";

/** The level of each component of a node, which can change while it runs. One without a level has the root's. */
export interface LogLevels {
  /** The root, and every component that has a logger so far. */
  names(): string[];
  of(name: string): LevelName;
  /** Undefined returns a component to the root's level. */
  set(name: string, level: LevelName | undefined): void;
}
