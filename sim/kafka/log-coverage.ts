import type { BrokerLogLine } from "./cluster-world.ts";

export const DAMAGE_FOUND = "Found damage in a log; this replica is out of service until it is repaired";

export const RECORDS_LOST = "Records are lost: no replica has them. The partition goes on with the remaining records";

/** A broker must not log these while its disk is intact. */
export const DAMAGE_REPORTS: readonly string[] = [
  DAMAGE_FOUND,
  "Read a corrupt batch; checking the log",
  "Scrubber found a damaged segment",
  "Segments of a log are missing; this replica is out of service until it is repaired",
  "Corrected the header of a batch; no records were lost",
  "The oldest segments of a log were removed; the other replicas keep theirs",
  "A log has a gap where it had segments, and no other replica has records there",
  RECORDS_LOST,
  "Records are lost: no in-sync replica of the partition has its log any more",
];

/** Log messages of rare branches that a set of seeds must cover. */
export const COVERAGE_POINTS = [
  "Truncated follower log",
  "Requesting the end offset of an older leader epoch",
  "Follower fenced by a newer leader epoch",
  "Fetch offset out of range",
  "Resetting follower log to the leader's log start offset",
  "Fetch session rejected",
  "Partition replication failed",
  "Read a corrupt batch; checking the log",
  DAMAGE_FOUND,
  "Damaged replica is waiting",
  "Repaired a damaged replica",
  "Shrinking ISR",
  "Expanding ISR",
  "Controller rejected ISR change",
  "Retrying ISR change",
  "Altered ISRs",
  "Handled controlled shutdown request",
  "Controlled shutdown succeeded",
  "Controlled shutdown failed; shutting down anyway",
  "Moving leaders back to their preferred replicas",
  "Elected as controller",
  "Removed the registration of a dead broker",
  "Broker registration was deleted from ZooKeeper; registering again",
] as const;

export class LogCoverage {
  readonly counts = new Map<string, number>(COVERAGE_POINTS.map((point) => [point, 0]));

  record({ message }: BrokerLogLine): void {
    const count = this.counts.get(message);
    if (count !== undefined) this.counts.set(message, count + 1);
  }

  /** The messages that were logged, with their counts. */
  get seen(): Readonly<Record<string, number>> {
    return Object.fromEntries([...this.counts].filter(([, count]) => count > 0));
  }
}
