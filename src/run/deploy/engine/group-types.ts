import type { ListedGroup } from "../../../kafka/client/admin/group-admin.ts";
import { BUILD } from "../../../lib/build.ts";
import { printable } from "../../../lib/text/printable.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { hasZooKeeper, isOlder } from "../kraft/versions.ts";
import type { Release, Visit } from "../survey/facts.ts";
import { error, warning, type EngineProblem } from "./problem.ts";

/** Finds the groups that the new servers would not serve. Those servers do keep the groups' offsets. */

export interface GroupList {
  readonly groups: readonly Omit<ListedGroup, "coordinator">[];
  /** False if a coordinator was down or still loading, so that there may be more groups. */
  readonly isComplete: boolean;
}

interface GroupType {
  /** As ListGroups names it. */
  readonly name: string;
  readonly feature: string;
  readonly isServedBy: (release: Release) => boolean;
  readonly adviceIfActive: string;
  readonly adviceIfEmpty: string;
}

const FIRST_WITH_SHARE_GROUPS = "0.7";

const GROUP_TYPES: readonly GroupType[] = [
  {
    name: "consumer",
    feature: "group.protocol=consumer",
    isServedBy: ({ engine, version }) => engine === "odradek" || !hasZooKeeper(version),
    adviceIfActive: "first restart their consumers with group.protocol=classic; their offsets are kept",
    adviceIfEmpty: "start their consumers with group.protocol=classic; their offsets are kept",
  },
  {
    name: "share",
    feature: "share groups",
    isServedBy: servesShareGroups,
    adviceIfActive: "first stop their queue consumers; their positions are kept",
    adviceIfEmpty:
      "their positions are kept, but their queue consumers must stay stopped " +
      `until the cluster runs Odradek ${FIRST_WITH_SHARE_GROUPS} or later, or has completed the move to Kafka 4`,
  },
];

function servesShareGroups({ engine, version, build }: Release): boolean {
  if (engine === "apache") return !hasZooKeeper(version);
  // A build between two releases has the earlier one's version.
  return build === BUILD.build || !isOlder(version, FIRST_WITH_SHARE_GROUPS);
}

/** The types of group that `release` does not serve, if it replaces another build of Odradek. */
export function lostGroupTypes(servers: readonly Visit[], release: Release): GroupType[] {
  const installed = servers.flatMap(({ facts }) => facts?.release ?? []);
  const replacesOdradek = installed.some(({ engine, build }) => engine === "odradek" && build !== release.build);
  return replacesOdradek ? GROUP_TYPES.filter(({ isServedBy }) => !isServedBy(release)) : [];
}

export function groupTypeProblems(
  types: readonly GroupType[],
  { groups, isComplete }: GroupList,
  { engine, version }: Release,
  hasOutage: boolean,
): EngineProblem[] {
  const servers = engine === "apache" ? `Apache Kafka ${version} on ZooKeeper` : `Odradek ${version}`;
  // A rollback may fix the outage, during which members may be unable to leave their group.
  const isUrgentRollback = engine === "odradek" && hasOutage;
  const refuse = isUrgentRollback ? warning : error;
  return types.flatMap(({ name, feature, adviceIfActive, adviceIfEmpty }) => {
    const lacks = `${servers} does not serve ${feature}`;
    const affected = groups.filter(({ type }) => type === name);
    const active = affected.filter(({ state }) => state !== "Empty").map(({ groupId }) => groupId);
    const empty = affected.filter(({ state }) => state === "Empty").map(({ groupId }) => groupId);
    const problems: EngineProblem[] = [];
    if (active.length > 0)
      problems.push(refuse(`${lacks}, which these groups use: ${groupNames(active)}: ${adviceIfActive}`));
    if (empty.length > 0)
      problems.push(warning(`${lacks}, which these empty groups have used: ${groupNames(empty)}: ${adviceIfEmpty}`));
    if (!isComplete)
      problems.push(warning(`${lacks}, and the groups could not be listed: run odradek groups list --type`));
    return problems;
  });
}

export function groupNames(groupIds: readonly string[]): string {
  return someOf(groupIds.map((groupId) => printable(groupId)));
}
