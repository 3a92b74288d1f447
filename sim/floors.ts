import type { Fault, PlanPart } from "./fault-plan.ts";
import type { FaultKind } from "./kafka/faults.ts";
import { Violation } from "./zookeeper/violation.ts";

/** What a run has done. */
export interface Activity {
  /** The faults that the seed has drawn. */
  readonly plan: readonly Fault[];
  /** The faults that took effect, by kind. */
  readonly injected: ReadonlyMap<string, number>;
  /** Counts of work that every seed does, whatever its faults, by a plural noun. */
  readonly work: Readonly<Record<string, number>>;
}

/** These take effect unless another fault has. Other kinds may find nothing to harm, and a short plan may have only those. */
const RELIABLE_KINDS: ReadonlySet<string> = new Set<FaultKind>([
  "kill",
  "bounce",
  "stop",
  "rolling",
  "pause",
  "member",
  "pair",
  "zookeeper",
  "clients",
]);

/** Fails a run without faults or without load, which would pass every other check. */
export function checkFloors({ plan, injected, work }: Activity, { only, without }: PlanPart): void {
  // With a part of its plan, as while it is shrunk, a run may end before its workloads have begun.
  if (only !== undefined || without !== undefined) return;
  const missing = Object.keys(work).filter((name) => work[name] === 0);
  const mayMissAll = plan.length > 0 && !plan.some(({ kind }) => RELIABLE_KINDS.has(kind));
  if (injected.size === 0 && !mayMissAll) missing.push("faults");
  if (missing.length > 0) throw new Violation("a run has faults and load", `it had no ${missing.join(", no ")}`);
}
