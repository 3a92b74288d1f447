import type { Damage } from "./damage.ts";

/** How far a log can be trusted. A sound one has neither field, and one that replaces a missing log has both. */
export interface LogCondition {
  /** The replica is out of service for a repair. */
  readonly damage?: Damage | undefined;
  /** It was created empty in place of a missing log or outside the ISR, and has neither led nor caught up with a leader since. */
  readonly isBlank?: true | undefined;
}

/** Whether the log is empty only because its broker has lost it, or has never caught up. It then proves nothing. */
export function isBlank(log: {
  readonly endOffset: number;
  readonly sideFiles: { readonly state: LogCondition };
}): boolean {
  return log.endOffset === 0 && log.sideFiles.state.isBlank === true;
}
