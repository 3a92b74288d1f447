import type { Admin } from "../admin.ts";
import { partitionLags } from "../group-lags.ts";
import type { MemberRow, OffsetRow, StateRow } from "../groups.ts";
import { partitionName } from "../partitions.ts";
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
  admin: Admin,
  { group, members, offsets }: ZooKeeperGroup,
): Promise<OffsetRow[]> {
  const owners = new Map(members.flatMap(({ id, partitions }) => partitions.map((at) => [partitionName(at), id])));
  const positions = [...members.flatMap(({ partitions }) => partitions), ...offsets];
  const [rows = []] = await partitionLags(admin, [{ positions }], { retryTimeoutMs: LEADER_WAIT_MS });
  return rows.map((row) => ({ group, ...row, consumerId: owners.get(partitionName(row)) }));
}
