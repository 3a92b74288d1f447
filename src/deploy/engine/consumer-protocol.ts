import type { ListedGroup } from "../../kafka/client/group-admin.ts";
import { printable } from "../../lib/text/printable.ts";
import { someOf } from "../../lib/text/wording.ts";
import { error, warning, type EngineProblem } from "./problem.ts";

/** The groups of the consumer protocol (KIP-848); unknown if a broker did not list its groups. */
export type ConsumerProtocolGroups = readonly Pick<ListedGroup, "groupId" | "state">[] | "unknown";

/** For a change to a release of Apache's that runs on ZooKeeper. It keeps the offsets of these groups. */
export function consumerProtocolProblems(groups: ConsumerProtocolGroups, version: string): EngineProblem[] {
  const lacks = `Apache Kafka ${version} on ZooKeeper does not serve group.protocol=consumer`;
  if (groups === "unknown")
    return [warning(`${lacks}, and the groups could not be listed: run odradek groups list --type`)];
  const named = (isEmpty: boolean): string[] =>
    groups.filter(({ state }) => (state === "Empty") === isEmpty).map(({ groupId }) => printable(groupId));
  const [active, idle] = [named(false), named(true)];
  const advice = "with group.protocol=classic; their offsets are kept";
  return [
    ...(active.length === 0
      ? []
      : [error(`${lacks}, which these groups use: ${someOf(active)}: first restart their consumers ${advice}`)]),
    ...(idle.length === 0
      ? []
      : [warning(`${lacks}, which these empty groups have used: ${someOf(idle)}: start their consumers ${advice}`)]),
  ];
}
