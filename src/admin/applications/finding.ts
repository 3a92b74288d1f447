import type { Finding } from "../finding.ts";

export type ApplicationCode = "group-rebalancing" | "partition-stuck" | "partition-hot" | "writes-refused";

/** What is wrong with an application. It is only ever a warning, so it changes no exit code and stops no deploy. */
export interface ApplicationFinding extends Finding {
  readonly severity: "warning";
  readonly code: ApplicationCode;
  readonly group?: string;
  readonly topic?: string;
  readonly partition?: number;
  /** The record that the finding is about. */
  readonly offset?: number;
}
