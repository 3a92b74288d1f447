import type { ListedGroup } from "../../../kafka/client/admin/group-admin.ts";
import { printable } from "../../../lib/text/printable.ts";
import { someOf } from "../../../lib/text/wording.ts";
import { hasZooKeeper } from "../kraft/versions.ts";
import type { Release, Visit } from "../survey/facts.ts";
import { error, warning, type EngineProblem } from "./problem.ts";

/** Finds the groups that Apache Kafka on ZooKeeper would not serve. Those servers do keep the groups' offsets. */

export interface GroupList {
  readonly groups: readonly Omit<ListedGroup, "coordinator">[];
  /** False if a coordinator was down or still loading, so that there may be more groups. */
  readonly isComplete: boolean;
}

interface GroupType {
  /** As ListGroups names it. */
  readonly name: string;
  readonly feature: string;
  readonly adviceIfActive: string;
  readonly adviceIfEmpty: string;
}

const GROUP_TYPES: readonly GroupType[] = [
  {
    name: "consumer",
    feature: "group.protocol=consumer",
    adviceIfActive: "first restart their consumers with group.protocol=classic; their offsets are kept",
    adviceIfEmpty: "start their consumers with group.protocol=classic; their offsets are kept",
  },
  {
    name: "share",
    feature: "share groups",
    adviceIfActive: "first stop their queue consumers; their positions are kept",
    adviceIfEmpty:
      "their positions are kept, but their queue consumers must stay stopped " +
      "until the cluster runs Odradek again, or has completed the move to Kafka 4",
  },
];

/** Whether `release` replaces Odradek, and serves only classic groups. */
export function losesGroupTypes(servers: readonly Visit[], { engine, version }: Release): boolean {
  const replacesOdradek = servers.some(({ facts }) => facts?.release?.engine === "odradek");
  return replacesOdradek && engine === "apache" && hasZooKeeper(version);
}

export function groupTypeProblems({ groups, isComplete }: GroupList, { version }: Release): EngineProblem[] {
  return GROUP_TYPES.flatMap(({ name, feature, adviceIfActive, adviceIfEmpty }) => {
    const lacks = `Apache Kafka ${version} on ZooKeeper does not serve ${feature}`;
    const affected = groups.filter(({ type }) => type === name);
    const active = affected.filter(({ state }) => state !== "Empty").map(({ groupId }) => groupId);
    const empty = affected.filter(({ state }) => state === "Empty").map(({ groupId }) => groupId);
    const problems: EngineProblem[] = [];
    if (active.length > 0)
      problems.push(error(`${lacks}, which these groups use: ${groupNames(active)}: ${adviceIfActive}`));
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
