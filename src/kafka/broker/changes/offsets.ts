import type { Long } from "../../../lib/bytes/long.ts";
import { javaHash } from "../../../lib/java/java-hash.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { logChange, type Changer } from "../../network/change-log.ts";
import type { ConnectionLife, RequestContext } from "../../network/request.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";

/** The log lines for groups' offsets that are set or deleted from outside the group. */

/** A negative offset is none. */
export interface OffsetChange extends TopicPartition {
  readonly before: Long;
  readonly after: Long;
}

/** After this many commits on one connection, a client counts as a consumer. */
const RESETS_MAX = 100;
/** How many groups are remembered for one connection. */
const GROUPS_MAX = 1000;

/** Writes a line for each topic. */
export function logOffsets(changer: Changer, message: string, group: string, changes: readonly OffsetChange[]): void {
  const moved = changes.filter(({ before, after }) => before !== after);
  for (const [topic, some] of Map.groupBy(moved, (change) => change.topic)) {
    const offsets = (side: "before" | "after"): Record<string, unknown> =>
      Object.fromEntries(some.map((change) => [change.partition, shown(change[side])]));
    logChange(changer, message, { group, topic, before: offsets("before"), after: offsets("after") });
  }
}

function shown(offset: Long): number | string | null {
  if (offset < 0) return null;
  return typeof offset === "number" ? offset : String(offset);
}

/** What it would change to remove the offsets of these partitions, in their order, or else all of the group's. */
export function removalsOf(
  groups: Pick<GroupCoordinator, "fetchOffsets">,
  groupId: string,
  partitions?: readonly TopicPartition[],
): OffsetChange[] {
  const wanted = partitions?.map(({ topic, partition }) => ({ topic, partitions: [partition] })) ?? null;
  const { offsets } = groups.fetchOffsets(groupId, wanted, false);
  return offsets.map(({ topic, partition, offset }) => ({ topic, partition, before: offset, after: -1 }));
}

/**
 * An admin client's reset is the same request as the commit of a consumer that assigns its own partitions. But such a
 * consumer moves forward, keeps committing, and its group has seldom had members.
 */
export class ResetDetector {
  readonly #groups: Pick<GroupCoordinator, "describe">;
  /** Groups are remembered by a hash, because their IDs may be long. */
  readonly #seen = new WeakMap<ConnectionLife, { commits: number; readonly groups: Set<number> }>();

  constructor(groups: Pick<GroupCoordinator, "describe">) {
    this.#groups = groups;
  }

  isReset({ connection }: RequestContext, groupId: string, changes: readonly OffsetChange[]): boolean {
    if (connection === undefined || changes.some(({ before, after }) => after < before)) return true;
    const seen = this.#seen.get(connection) ?? { commits: 0, groups: new Set() };
    this.#seen.set(connection, seen);
    const group = javaHash(groupId);
    if (seen.groups.has(group) || seen.groups.size >= GROUPS_MAX)
      return ++seen.commits < RESETS_MAX && this.#hasHadMembers(groupId);
    seen.groups.add(group);
    return true;
  }

  #hasHadMembers(groupId: string): boolean {
    const { state, protocolType } = this.#groups.describe(groupId);
    // A group of the consumer protocol is described as a dead one.
    return protocolType !== "" || state === "Dead";
  }
}
