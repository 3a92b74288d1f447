import { partitionName } from "../../src/admin/partitions.ts";
import { isCommitted, type Transaction, type Written } from "../kafka/transaction-history.ts";
import { COPIES, LEDGER } from "../kafka/transaction-workload.ts";
import { Violation } from "../zookeeper/violation.ts";
import type { Applications } from "./applications.ts";
import type { Sighting } from "./check-cut.ts";
import type { View } from "./view.ts";

/** What a take-over would have served when the source failed. */
export interface Failure {
  readonly before: Sighting;
  /** How many transactions had begun. */
  readonly transactions: number;
  /** A source that returns from older disks may take its groups back, as a reset would. */
  readonly mayRewind: boolean;
}

/** Neither retention nor compaction removes their records. */
const LASTING = [...LEDGER, COPIES].map(partitionName);

/** Compares what the take-over has served after a wait with what it would have served at once. */
export function checkWaiting({ history }: Applications, failure: Failure, after: Sighting, maySplit: boolean): void {
  const fail = (finding: string): never => {
    throw new Violation(
      "waiting for a failed source never makes a take-over worse",
      `${finding}. The status was ${JSON.stringify(failure.before.status)}, and became ${JSON.stringify(after.status)}`,
    );
  };
  const recordsOf = ({ logs }: View): Set<Written> =>
    new Set(LASTING.flatMap((name) => logs.get(name)?.records ?? []).map((one) => history.find("the standby", one)));
  const [had, has] = [recordsOf(failure.before.view), recordsOf(after.view)];
  for (const written of had) if (!has.has(written)) fail(`${written.id} is gone`);

  const positionsOf = ({ copiers, queue }: View): Map<string, number> =>
    new Map([...copiers, ...[...queue].map(([name, offset]) => [`the queue of ${name}`, offset] as const)]);
  const positions = positionsOf(after.view);
  for (const [name, offset] of positionsOf(failure.before.view))
    if ((positions.get(name) ?? 0) < offset && !failure.mayRewind) fail(`${name} has gone back from ${offset}`);

  if (maySplit) return;
  const splitIn = (records: ReadonlySet<Written>): Transaction[] => {
    const begun = new Set([...records].map(({ transaction }) => transaction));
    const lacking = history.written.filter((one) => LASTING.includes(partitionName(one)) && !records.has(one));
    return lacking.map(({ transaction }) => transaction).filter((one) => begun.has(one));
  };
  const later = new Set(history.transactions.slice(failure.transactions));
  const hasGained = [...has].some(({ transaction }) => later.has(transaction) && isCommitted(transaction));
  const [split] = splitIn(has);
  if (split !== undefined && splitIn(had).length === 0 && !hasGained)
    fail(`${split.name} is split, and no newer transaction was gained`);
}

/** `passed` has positions of the source's copiers whose output has long been readable. */
export function groupsBehind(passed: View["copiers"], { view, status }: Sighting): Violation | undefined {
  for (const [name, offset] of passed)
    if ((view.copiers.get(name) ?? 0) < offset)
      return new Violation(
        "groups follow their output",
        `the copiers are at ${view.copiers.get(name)} of ${name}, not at ${offset}. The status was ${JSON.stringify(status)}`,
      );
  return undefined;
}
