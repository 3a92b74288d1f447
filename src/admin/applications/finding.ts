import type { Finding } from "../finding.ts";
import type { RecordPlace } from "../records-at.ts";

export type ApplicationCode =
  | "group-rebalancing"
  | "partition-stuck"
  | "partition-hot"
  | "writes-refused"
  | "logins-failing";

/** What is wrong with an application. It is only ever a warning, so it changes no exit code and stops no deploy. */
export interface ApplicationFinding extends Finding {
  readonly severity: "warning";
  readonly code: ApplicationCode;
  readonly group?: string;
  readonly topic?: string;
  readonly partition?: number;
  /** Of the record that has waited longest for a stuck member. It need not be the one that blocks the member. */
  readonly offset?: number;
  /** A stuck member's committed offsets. Those that moved last come first. */
  readonly committed?: readonly RecordPlace[];
  /** The member has stopped or lost its partitions since, but the group has not moved on. */
  readonly isPast?: true;
}
