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
}
