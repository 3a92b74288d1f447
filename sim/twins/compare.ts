import { Violation } from "../zookeeper/violation.ts";
import type { Acks, DrawnPartition } from "./draw.ts";
import type { Damage } from "./faults.ts";
import { WRITES_FROM_MS, type PartitionOutcome } from "./side.ts";
import { WRITE_EVERY_MS } from "./workload.ts";

// Compares one partition's outcomes. What is necessary follows from the faults and from the stand-in's outcome, never
// from the product's policy. Invariants:
// 1. While the stand-in takes a producer's writes, so do we.
// 2. We lose acknowledged records only if a leader may have lost its session: those in flight, and as many as the stand-in.
// 3. One cut link moves no leader.

export interface Comparison {
  readonly partition: DrawnPartition;
  readonly damage: readonly Damage[];
  readonly stoppedMs: number;
  readonly ours: PartitionOutcome;
  readonly standIn: PartitionOutcome;
}

/** A producer that waits for longer than this has stalled. A change of leader alone takes less. */
const STALL_MS = 2000;
/** The time in which a fault must be detected and the roles moved. */
const FAILOVER_MS = 8000;
const IN_FLIGHT_MS = 1000;

export function compare(comparison: Comparison): Violation[] {
  const { acks } = comparison.partition;
  return [
    ...acks.map((one) => checkLosses(comparison, one)),
    ...acks.map((one) => checkProgress(comparison, one)),
    checkLeaders(comparison),
  ].filter((violation) => violation !== undefined);
}

function checkProgress(comparison: Comparison, acks: Acks): Violation | undefined {
  const { ours, standIn, stoppedMs } = comparison;
  const kept = standIn.acknowledged.filter((one) => one.acks === acks && !one.isLost);
  const missedMax = writesIn(isDisturbed(comparison) ? FAILOVER_MS : STALL_MS);
  for (const [fromMs, toMs] of stallsOf(ours, acks, stoppedMs)) {
    const missed = kept.filter(({ atMs }) => fromMs < atMs && atMs < toMs).length;
    if (missed > missedMax)
      return new Violation(
        "safeguards stop no writes",
        `no ${nameOf(acks)} write from ${Math.round(fromMs)} to ${Math.round(toMs)} ms, ` +
          `while the stand-in took ${missed}; ${describe(comparison)}`,
      );
  }
  return undefined;
}

function checkLosses(comparison: Comparison, acks: Acks): Violation | undefined {
  const { partition, damage, ours, standIn } = comparison;
  const lostBy = ({ acknowledged }: PartitionOutcome) => acknowledged.filter((one) => one.acks === acks && one.isLost);
  const [lost, lostByStandIn] = [lostBy(ours), lostBy(standIn).length];
  const expired = ours.leaders.slice(0, -1).filter((leader) => damage.some(({ silenced }) => silenced === leader));
  const excused = expired.length * writesIn(IN_FLIGHT_MS);
  const mayLose = (acks === 1 && expired.length > 0) || (partition.unclean && lostByStandIn > 0);
  if (lost.length <= (mayLose ? lostByStandIn + excused : 0)) return undefined;
  return new Violation(
    "safeguards lose no records",
    `${lost.length} ${nameOf(acks)} records lost from ${lost[0]?.atMs} ms on, ` +
      `and ${lostByStandIn} by the stand-in; ${describe(comparison)}`,
  );
}

function checkLeaders(comparison: Comparison): Violation | undefined {
  const { damage, ours } = comparison;
  const isOneLink = damage.length === 1 && damage[0]?.links?.length === 1;
  if (!isOneLink || ours.leaders.length === 1) return undefined;
  return new Violation("one cut link moves no leader", describe(comparison));
}

/** Whether the faults affect the partition even without safeguards. */
function isDisturbed(comparison: Comparison): boolean {
  const { partition, standIn } = comparison;
  return standIn.leaders.length > 1 || partition.acks.some((acks) => stallsWithoutSafeguards(comparison, acks));
}

function stallsWithoutSafeguards({ partition, standIn, stoppedMs }: Comparison, acks: Acks): boolean {
  return partition.acks.includes(acks) && stallsOf(standIn, acks, stoppedMs).length > 0;
}

function stallsOf({ acknowledged }: PartitionOutcome, acks: Acks, stoppedMs: number): (readonly [number, number])[] {
  const times = [...acknowledged.filter((one) => one.acks === acks).map(({ atMs }) => atMs), stoppedMs];
  return times
    .map((toMs, index) => [times[index - 1] ?? WRITES_FROM_MS, toMs] as const)
    .filter(([fromMs, toMs]) => toMs - fromMs > STALL_MS);
}

const writesIn = (ms: number): number => Math.ceil(ms / WRITE_EVERY_MS);
const nameOf = (acks: Acks): string => (acks === 1 ? "acks=1" : "acks=all");

function describe({ partition, ours, standIn }: Comparison): string {
  const { topic, replicas, inSyncMin, unclean, acks } = partition;
  const settings = [`min.insync.replicas=${inSyncMin}`, ...acks.map(nameOf), ...(unclean ? ["unclean"] : [])];
  return (
    `${topic} on ${replicas.join()} (${settings.join(", ")}) was led by ${ours.leaders.join()}, ` +
    `and in the stand-in by ${standIn.leaders.join()}`
  );
}
