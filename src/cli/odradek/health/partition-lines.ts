import { quorumHealth, type Health } from "../../../admin/health/health.ts";
import type { NamedImpact } from "../../../admin/health/impact.ts";
import { usersFirst } from "../../../admin/own-topics.ts";
import type { ClusterStatus } from "../../../run/local-cluster/status.ts";
import { counted, lineIf, someOf } from "../../../lib/text/wording.ts";
import type { Printable } from "../../../lib/text/printable.ts";
import { UNPAINTED, type Paint, type Tone } from "../../print/color.ts";

/** What `status` says about partitions. */

const SHOWN_MAX = 20;

/** A paragraph on what applications suffer, or nothing. */
export function impactLines(impact: NamedImpact | undefined, paint: Paint = UNPAINTED): Printable[] {
  if (impact === undefined) return [];
  const lines = [
    ...failing("reads and writes", impact.unavailable),
    ...failing("writes with acks=all", impact.unwritable),
    ...lineIf(
      impact.mayRefuseWrites,
      "writes with acks=all may fail on under-replicated partitions: min.insync.replicas could not be read",
    ),
    ...lineIf(impact.hasFullLeader, "writes fail on partitions whose leader's disk is full"),
    ...lineIf(impact.affectsGroups, "consumer groups may be unable to rebalance or commit offsets"),
    ...lineIf(impact.affectsTransactions, "transactions may be unable to begin or end"),
  ];
  return lines.length === 0 ? [] : [...lines.map((line) => paint("bad", line)), ""];
}

function failing(what: string, names: readonly string[]): string[] {
  return lineIf(
    names.length > 0,
    `${what} fail on ${counted(names.length, "partition")}: ${someOf(usersFirst(names))}`,
  );
}

export function partitionLines(
  {
    underReplicated,
    offline,
    impact,
    unchecked = [],
  }: Pick<ClusterStatus, "underReplicated" | "offline" | "impact" | "unchecked">,
  paint: Paint = UNPAINTED,
): Printable[] {
  if (unchecked.some(({ part }) => part === "topics"))
    return [paint("warn", "partitions: unknown, their list could not be read")];
  const inOneRack = impact?.inOneRack ?? [];
  const line = (tone: Tone, what: string, names: readonly string[] | undefined): Printable =>
    names?.length === 0 ? listed(what, names) : paint(names === undefined ? "warn" : tone, listed(what, names));
  return [
    line("warn", "under-replicated", underReplicated),
    line("bad", "without a leader", offline),
    ...(inOneRack.length > 0 ? [line("warn", "with all in-sync replicas in one rack", inOneRack)] : []),
  ];
}

/** Leaders and ISRs change only through ZooKeeper, so without it the lists stay as they were. */
export function staleListLines(members: readonly Health[], hasLists: boolean): string[] {
  return lineIf(
    hasLists && quorumHealth(members) === "down",
    "the lists of partitions may be out of date, because ZooKeeper has no quorum",
  );
}

function listed(what: string, names: readonly string[] | undefined): string {
  if (names === undefined) return `partitions ${what}: unknown, no broker responds`;
  if (names.length === 0) return `partitions ${what}: none`;
  const more = names.length > SHOWN_MAX ? `, and ${names.length - SHOWN_MAX} more` : "";
  return `partitions ${what}: ${names.length} (${usersFirst(names).slice(0, SHOWN_MAX).join(", ")}${more})`;
}
