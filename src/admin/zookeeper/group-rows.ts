import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { Admin } from "../admin.ts";
import type { MemberRow, OffsetRow, StateRow } from "../groups.ts";
import { comparePartitions, partitionName } from "../partitions.ts";
import type { ZooKeeperGroup } from "./groups.ts";

/** A group in ZooKeeper, in the rows of other groups. Its members register no host and no client id. */

/** Offsets in ZooKeeper outlive their topics, so a leader may never come. */
const LEADER_WAIT_MS = 1000;

export function zookeeperStateRow({ group, state, members }: ZooKeeperGroup): StateRow {
  return { group, coordinator: "ZooKeeper", strategy: "", state, members: members.length, type: "zookeeper" };
}

export function zookeeperMemberRows({ group, members }: ZooKeeperGroup): MemberRow[] {
  return members.map(({ id, partitions }) => ({
    group,
    consumerId: id,
    instanceId: "",
    host: "",
    clientId: "",
    partitions,
  }));
}

export async function zookeeperOffsetRows(
  { cluster }: Admin,
  { group, members, offsets }: ZooKeeperGroup,
): Promise<OffsetRow[]> {
  const committed = new Map(offsets.map((at) => [partitionName(at), at]));
  const owned = new Map(
    members.flatMap(({ id, partitions }) => partitions.map((at) => [partitionName(at), { ...at, id }])),
  );
  const uncommitted = [...owned.values()].filter((at) => !committed.has(partitionName(at)));
  const all = [...offsets, ...uncommitted].toSorted(comparePartitions);
  return (await cluster.offsets(all, "latest", { retryTimeoutMs: LEADER_WAIT_MS })).map((end) => ({
    group,
    topic: end.topic,
    partition: end.partition,
    committed: committed.get(partitionName(end))?.offset,
    end: end.code === ErrorCode.NONE ? end.offset : undefined,
    consumerId: owned.get(partitionName(end))?.id,
  }));
}
