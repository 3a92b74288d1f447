import type { Admin } from "../../admin/admin.ts";
import { partitionsOf, resetGroup, type ResetScope } from "../../admin/groups.ts";
import { comparePartitions, partitionName } from "../../admin/partitions.ts";
import type { ResetScenario } from "../../admin/reset-plan.ts";
import type { ListedGroup } from "../../kafka/client/group-admin.ts";
import { fetchOffsets, type PartitionOffset } from "../../kafka/client/group-offsets.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { consumerGroupDescribe } from "../../kafka/protocol/messages/consumer-group-describe.ts";
import { describeGroups } from "../../kafka/protocol/messages/describe-groups.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { isOperational, OperationalError } from "../../lib/error.ts";
import { pushAll } from "../../lib/collections/lists.ts";
import type { Long } from "../../lib/bytes/long.ts";
import { forgetGroups, recentGroups } from "./group-pages.ts";
import { exactLong } from "./record-formats.ts";
import { LEADER_WAIT_MS } from "./records.ts";
import { offsetRanges } from "./topics.ts";

/** Groups as the console shows them. What a broker cannot report is null, so that the rest can still be shown. */

export interface GroupSummary {
  readonly id: string;
  readonly state: string;
  readonly protocolType: string;
  /** The rebalance protocol, such as classic or consumer. */
  readonly type: string;
  readonly coordinator: number;
  readonly members: number | null;
}

export interface GroupLag {
  readonly id: string;
  /** Null if the group has no offsets, or if any part of the sum is unknown. */
  readonly lag: number | null;
  readonly topics: { readonly topic: string; readonly lag: number | null }[];
}

export interface GroupPartition extends TopicPartition {
  readonly committed: number | string | null;
  readonly start: number | null;
  readonly end: number | null;
  readonly lag: number | null;
  readonly memberId: string | null;
}

export interface GroupMemberView {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly host: string;
  readonly partitions: TopicPartition[];
  /** This and the target are null in a classic group. */
  readonly epoch: number | null;
  readonly target: TopicPartition[] | null;
}

export interface GroupDetail extends Omit<GroupSummary, "members"> {
  readonly assignor: string;
  readonly epochs: { readonly group: number; readonly assignment: number } | null;
  readonly members: GroupMemberView[];
  readonly partitions: GroupPartition[];
}

export interface ResetPreviewRow extends TopicPartition {
  readonly committed: number | string | null;
  readonly offset: number;
  readonly lag: number | null;
  /** Whether the requested offset was outside the log. */
  readonly clamped: boolean;
}

const OFFSET_FETCHES_IN_FLIGHT = 200;

/** Of all groups by default. Takes up to three requests to each broker, however many groups there are. */
export async function groupSummaries(admin: Admin, page?: readonly ListedGroup[]): Promise<GroupSummary[]> {
  const listed = page ?? (await admin.groups.list());
  const described = await describeListed(
    admin,
    listed.filter(({ state }) => state !== "Empty"),
  );
  return listed.map(({ groupId: id, state, protocolType, type, coordinator }) => ({
    id,
    state: described.get(id)?.groupState ?? state,
    protocolType,
    type,
    coordinator,
    members: state === "Empty" ? 0 : (described.get(id)?.members.length ?? null),
  }));
}

interface Counted {
  readonly groupId: string;
  readonly errorCode: number;
  readonly groupState: string;
  readonly members: readonly unknown[];
}

async function describeListed({ client }: Admin, listed: readonly ListedGroup[]): Promise<Map<string, Counted>> {
  const perBroker = await Promise.all(
    [...new Set(listed.map(({ coordinator }) => coordinator))].map(async (broker) => {
      const own = listed.filter(({ coordinator }) => coordinator === broker);
      const groups = own.filter(({ type }) => type !== "consumer").map(({ groupId }) => groupId);
      const groupIds = own.filter(({ type }) => type === "consumer").map(({ groupId }) => groupId);
      const replies = await Promise.all([
        orNull(client.send(broker, describeGroups, () => ({ groups, includeAuthorizedOperations: false }))),
        groupIds.length === 0
          ? null
          : orNull(
              client.send(broker, consumerGroupDescribe, () => ({ groupIds, includeAuthorizedOperations: false })),
            ),
      ]);
      return replies
        .flatMap((reply): readonly Counted[] => reply?.response.groups ?? [])
        .filter((group) => group.errorCode === ErrorCode.NONE);
    }),
  );
  return new Map(perBroker.flat().map((group) => [group.groupId, group]));
}

/** Of all groups by default. Each partition's offsets are looked up once, however many groups read it. */
export async function groupLags(admin: Admin, page?: readonly ListedGroup[]): Promise<GroupLag[]> {
  const ids = (page ?? (await admin.groups.list())).map(({ groupId }) => groupId);
  const committed: PartitionOffset[][] = [];
  for (let from = 0; from < ids.length; from += OFFSET_FETCHES_IN_FLIGHT) {
    const some = ids.slice(from, from + OFFSET_FETCHES_IN_FLIGHT);
    const offsets = await Promise.all(some.map((id) => orNull(committedOffsets(admin, id))));
    pushAll(
      committed,
      offsets.map((one) => one ?? []),
    );
  }
  const ranges = await rangesOf(admin, committed.flat());
  return ids.map((id, index) => {
    const topics = new Map<string, number | null>();
    for (const at of must(committed[index], "offsets").toSorted(comparePartitions)) {
      const lag = lagOf(at.offset, ranges(at));
      topics.set(at.topic, topics.has(at.topic) ? sum([topics.get(at.topic) ?? null, lag]) : lag);
    }
    return {
      id,
      lag: topics.size === 0 ? null : sum([...topics.values()]),
      topics: [...topics].map(([topic, lag]) => ({ topic, lag })),
    };
  });
}

/** Rejects with GROUP_ID_NOT_FOUND if the group does not exist. */
export async function groupDetail(admin: Admin, id: string): Promise<GroupDetail> {
  const { coordinator, type } = await existingGroup(admin, id);
  const [[described], offsets] = await Promise.all([admin.groups.describe([id]), committedOffsets(admin, id)]);
  const {
    errorCode: code,
    groupState: state,
    protocolType,
    protocolData,
    members,
    epochs,
  } = must(described, `group ${id}`);
  if (code !== ErrorCode.NONE) throw brokerError(`failed to describe group ${id}`, code);
  const memberViews = members.map((member) => ({
    memberId: member.memberId,
    instanceId: member.groupInstanceId,
    clientId: member.clientId,
    host: member.clientHost,
    partitions: protocolType === "consumer" ? partitionsOf(member).toSorted(comparePartitions) : [],
    epoch: member.epoch ?? null,
    target: member.target?.toSorted(comparePartitions) ?? null,
  }));
  const owners = new Map(memberViews.flatMap((one) => one.partitions.map((at) => [partitionName(at), one.memberId])));
  const committed = new Map(offsets.map((at) => [partitionName(at), at.offset]));
  const all = distinct([...offsets, ...memberViews.flatMap(({ partitions }) => partitions)]);
  const ranges = await rangesOf(admin, all);
  return {
    id,
    state,
    protocolType,
    coordinator,
    type,
    assignor: protocolData,
    epochs: epochs ?? null,
    members: memberViews.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1)),
    partitions: all.toSorted(comparePartitions).map((at) => {
      const offset = committed.get(partitionName(at));
      return {
        ...at,
        ...ranges(at),
        committed: offset === undefined ? null : exactLong(offset),
        lag: offset === undefined ? null : lagOf(offset, ranges(at)),
        memberId: owners.get(partitionName(at)) ?? null,
      };
    }),
  };
}

/** Changes nothing. Rejects with NON_EMPTY_GROUP if the group has members. */
export async function previewReset(
  admin: Admin,
  group: string,
  { topic, partition }: { readonly topic?: string | undefined; readonly partition?: number | undefined },
  scenario: ResetScenario,
): Promise<ResetPreviewRow[]> {
  await existingGroup(admin, group);
  const scope: ResetScope =
    topic === undefined
      ? { kind: "committed" }
      : { kind: "topics", topics: [partition === undefined ? topic : `${topic}:${partition}`] };
  const { active, rows, warnings } = await resetGroup(admin, group, scope, scenario, { execute: false });
  if (active !== undefined) throw stillActive(group, active);
  const [offsets, ranges] = await Promise.all([committedOffsets(admin, group), rangesOf(admin, rows)]);
  const committed = new Map(offsets.map((at) => [partitionName(at), exactLong(at.offset)]));
  const clamped = new Set(warnings.map(partitionName));
  return rows.map((row) => ({
    topic: row.topic,
    partition: row.partition,
    committed: committed.get(partitionName(row)) ?? null,
    offset: Number(row.offset),
    lag: lagOf(row.offset, ranges(row)),
    clamped: clamped.has(partitionName(row)),
  }));
}

/** Commits the offsets of a preview, rather than computing them again, so that users get what they confirmed. */
export async function applyReset(
  admin: Admin,
  group: string,
  plan: readonly (TopicPartition & { readonly offset: number })[],
): Promise<void> {
  const scope = { kind: "plan", plan: [...new Map(plan.map((at) => [partitionName(at), at])).values()] } as const;
  const { active } = await resetGroup(admin, group, scope, { kind: "to-current" }, { execute: true });
  if (active !== undefined) throw stillActive(group, active);
}

export async function deleteGroup(admin: Admin, id: string): Promise<void> {
  const { state } = await existingGroup(admin, id);
  const code = must((await admin.groups.delete([id]))[0], "error code");
  forgetGroups(admin);
  if (code === ErrorCode.NON_EMPTY_GROUP) throw stillActive(id, state);
  if (code !== ErrorCode.NONE) throw brokerError(`failed to delete group ${id}`, code);
}

/** Unlike a lookup of the coordinator, this never creates __consumer_offsets. */
async function existingGroup(admin: Admin, id: string): Promise<ListedGroup> {
  const isIt = ({ groupId }: ListedGroup): boolean => groupId === id;
  let found = (await recentGroups(admin)).find(isIt);
  if (found === undefined && forgetGroups(admin)) found = (await recentGroups(admin)).find(isIt);
  if (found === undefined)
    throw new OperationalError("GROUP_ID_NOT_FOUND", `group ${id} does not exist, or ACLs hide it`);
  return found;
}

function stillActive(group: string, state: string): OperationalError {
  return new OperationalError("NON_EMPTY_GROUP", `group ${group} has members (${state}): stop its consumers first`);
}

async function committedOffsets({ client }: Admin, id: string): Promise<PartitionOffset[]> {
  return (await fetchOffsets(client, id, null, { retryTimeoutMs: LEADER_WAIT_MS })).filter(({ offset }) => offset >= 0);
}

type LogRange = Awaited<ReturnType<typeof offsetRanges>>[number];

async function rangesOf(admin: Admin, wanted: readonly TopicPartition[]): Promise<(at: TopicPartition) => LogRange> {
  const partitions = distinct(wanted);
  const ranges = await offsetRanges(admin, partitions);
  const byName = new Map(partitions.map((at, index) => [partitionName(at), ranges[index]]));
  return (at) => must(byName.get(partitionName(at)), "offsets");
}

/** As in Kafka's tools, the distance to the end, even if some of those records have been deleted. */
function lagOf(committed: Long, { end }: LogRange): number | null {
  return end === null ? null : Math.max(0, end - Number(committed));
}

function sum(lags: readonly (number | null)[]): number | null {
  return lags.reduce((total, lag) => (total === null || lag === null ? null : total + lag), 0);
}

function distinct(partitions: readonly TopicPartition[]): TopicPartition[] {
  return [...new Map(partitions.map((at) => [partitionName(at), at])).values()].map(({ topic, partition }) => ({
    topic,
    partition,
  }));
}

async function orNull<T>(result: Promise<T>): Promise<T | null> {
  try {
    return await result;
  } catch (error) {
    if (!isOperational(error)) throw error;
    return null;
  }
}
