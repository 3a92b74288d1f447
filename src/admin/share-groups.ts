import { brokerError } from "../kafka/client/kafka-client.ts";
import type { DescribedShareGroup } from "../kafka/client/admin/share-group-admin.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { ignoreCodes } from "../lib/error.ts";
import type { Admin } from "./admin.ts";
import { partitionLags, shareProgress, type Lag, type ShareCounts } from "./group-lags.ts";
import { comparePartitions } from "./partitions.ts";

/** What the commands and the console show of share groups. groups.ts lists, resets and deletes groups of every type. */

export interface ShareMemberRow {
  readonly consumerId: string;
  readonly host: string;
  readonly clientId: string;
  readonly epoch: number;
  /** Other members may have the same partitions. */
  readonly partitions: readonly TopicPartition[];
}

export interface ShareGroupView {
  readonly group: string;
  readonly state: string;
  readonly strategy: string;
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  /** Sorted by id. */
  readonly members: readonly ShareMemberRow[];
}

/** A number is undefined if it is unknown. */
export interface ShareOffsetRow extends TopicPartition, Lag, Partial<ShareCounts> {
  /** Every record below it is finished. The lag counts the later ones that are not. */
  readonly start: number | undefined;
  readonly end: number | undefined;
  readonly leaderEpoch?: number | undefined;
}

const NO_SHARE_GROUP: ReadonlySet<number> = new Set([ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.INVALID_GROUP_ID]);

/** Sorted by name. Omits the names that are not share groups, which is all of them on a cluster that serves none. */
export async function describeShareGroups(
  { shareGroups }: Admin,
  groupIds: readonly string[],
): Promise<ShareGroupView[]> {
  const names = [...new Set(groupIds)].toSorted();
  const described = (await shareGroups.describe(names).catch(ignoreCodes("ERR_UNSUPPORTED_VERSION"))) ?? [];
  return described.filter(({ errorCode }) => !NO_SHARE_GROUP.has(errorCode)).map(shareGroupView);
}

export async function isShareGroup(admin: Admin, group: string): Promise<boolean> {
  return (await describeShareGroups(admin, [group])).length > 0;
}

/** Throws the group's error, if it has one. */
export function shareGroupView(described: DescribedShareGroup): ShareGroupView {
  const { groupId: group, errorCode, errorMessage, groupEpoch, assignmentEpoch } = described;
  if (errorCode !== ErrorCode.NONE) throw brokerError(`group ${group}`, errorCode, errorMessage);
  const members = described.members.map((member): ShareMemberRow => ({
    consumerId: member.memberId,
    host: member.clientHost,
    clientId: member.clientId,
    epoch: member.memberEpoch,
    partitions: member.assignment.topicPartitions
      .flatMap(({ topicName: topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
      .toSorted(comparePartitions),
  }));
  return {
    group,
    state: described.groupState,
    strategy: described.assignorName,
    groupEpoch,
    assignmentEpoch,
    members: members.toSorted((a, b) => (a.consumerId < b.consumerId ? -1 : 1)),
  };
}

/** Sorted by topic and partition. */
export async function shareOffsetRows(admin: Admin, group: string): Promise<ShareOffsetRow[]> {
  const [rows = []] = await partitionLags(admin, [await shareProgress(admin, group)]);
  return rows.map(({ committed, share, ...row }) => ({
    ...share,
    ...row,
    start: committed === undefined ? undefined : Number(committed),
  }));
}
