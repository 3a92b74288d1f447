import { partitionName } from "../../../admin/partitions.ts";
import type { OffsetToCommit } from "../../../kafka/client/group-offsets.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { StoredGroup } from "../../backup/format/manifest.ts";
import type { Findings } from "../../backup/transfer.ts";
import type { RestoreOptions } from "../select/selection.ts";
import type { GroupChanges, PlacedOffset, Planning } from "./actions.ts";
import type { FoundGroup } from "./survey.ts";
import { planZooKeeperGroups } from "./zookeeper-groups.ts";

/** Decides which of the backup's offsets the groups of whole topics get. */

export const GROUP_REFUSALS = {
  hasMembers: "it has members. Stop its consumers",
  otherType: "a group of another type has its name. Delete that with odradek groups delete, and restore again",
  unsupported: "this cluster does not serve share groups",
} as const;

export function groupProblem({ group }: StoredGroup, reason: string): string {
  return `Group ${group} was not restored: ${reason}.`;
}

export function planGroups(planning: Planning, placed: readonly PlacedOffset[]): void {
  const { plan, survey, options } = planning;
  planZooKeeperGroups(planning, placed);
  for (const { group, offsets } of offersOf(placed)) {
    plan.groups.offers.push({ group, offsets });
    const found = survey.groups.get(group.group);
    const isNew = found === undefined || found.share !== group.share;
    if (isNew || offsetsToCommit(plan.forecast, found, offsets, options).length > 0) forecastCommit(planning, group);
  }
}

/** For each group that has a coordinator. */
export function offersOf(placed: readonly PlacedOffset[]): GroupChanges["offers"] {
  const byGroup = Map.groupBy(
    placed.filter(({ inZooKeeper }) => inZooKeeper !== true),
    ({ group }) => group,
  );
  return Array.from(byGroup, ([group, offsets]) => ({
    group: offsets.some(({ share }) => share) ? { group, share: true } : { group },
    offsets,
  }));
}

/** Returns whether the coordinator is expected to accept offsets for the group. */
export function forecastCommit({ survey, plan: { forecast } }: Planning, group: StoredGroup): boolean {
  const { share, hasMembers } = survey.groups.get(group.group) ?? { ...group, hasMembers: false };
  const isAccepted = share === group.share && !hasMembers;
  if (isAccepted) forecast.counts.groups++;
  else forecast.problems.push(groupProblem(group, GROUP_REFUSALS[share === group.share ? "hasMembers" : "otherType"]));
  return isAccepted;
}

/** The offsets that the group lacks, or is to move to. Tells the user why it does not get the others. */
export function offsetsToCommit(
  findings: Findings,
  found: FoundGroup,
  offered: readonly PlacedOffset[],
  { newestOffsets }: RestoreOptions,
): OffsetToCommit[] {
  if (found.offsets instanceof Error) {
    findings.problems.push(groupProblem(found, found.offsets.message));
    return [];
  }
  const existing = new Map(found.offsets.map((one) => [partitionName(one), one.offset]));
  const presentOf = (one: OffsetToCommit): OffsetToCommit["offset"] => existing.get(partitionName(one)) ?? one.offset;
  const isWanted = (one: PlacedOffset): boolean => {
    if (!existing.has(partitionName(one))) return true;
    if (one.overwrites) return presentOf(one) !== one.offset;
    const wasDeferred = one.newer !== undefined;
    return wasDeferred && newestOffsets === true && presentOf(one) < one.offset;
  };
  const others = offered.filter((one) => !isWanted(one));
  const ahead = others.filter((one) => presentOf(one) > one.offset);
  const behind = others.filter((one) => presentOf(one) < one.offset);
  if (ahead.length > 0) reportAhead(findings, found, ahead);
  if (behind.length > 0) findings.notices.push(keptLine(found, behind));
  return offered.filter(isWanted);
}

/** A share group that begins in a half-filled partition starts at its end, by default. That looks the same as progress. */
function reportAhead(findings: Findings, found: FoundGroup, ahead: readonly PlacedOffset[]): void {
  const mayHaveSkipped = found.share === true && ahead.some(({ wasUnfilled }) => wasUnfilled);
  if (!mayHaveSkipped) return void findings.notices.push(keptLine(found, ahead));
  findings.problems.push(
    `Share group ${found.group} began before the restore ended, and may have skipped records of ` +
      `${someOf(ahead.map(partitionName))}. Stop its consumers, delete its offsets in those topics with ` +
      "odradek groups delete GROUP --offsets --topic TOPIC, and restore again.",
  );
}

function keptLine({ group }: StoredGroup, offsets: readonly OffsetToCommit[]): string {
  return `Group ${group} already has other offsets for ${someOf(offsets.map(partitionName))}, and keeps them.`;
}
