import type { Admin } from "../../admin/admin.ts";
import { partitionsOf, resetGroup, type ResetScope } from "../../admin/groups.ts";
import { comparePartitions, partitionName } from "../../admin/partitions.ts";
import type { ResetScenario } from "../../admin/reset-plan.ts";
import { describeShareGroups } from "../../admin/share-groups.ts";
import type { ListedGroup } from "../../kafka/client/admin/group-admin.ts";
import { fetchOffsets } from "../../kafka/client/group-offsets.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { consumerGroupDescribe } from "../../kafka/protocol/messages/consumer-group-describe.ts";
import { describeGroups } from "../../kafka/protocol/messages/describe-groups.ts";
import { shareGroupDescribe } from "../../kafka/protocol/messages/share-groups.ts";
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
  /** The rebalance protocol, such as classic, consumer or share. */
  readonly type: string;
  readonly coordinator: number;
  readonly members: number | null;
}

/** Only a share group has these. Each counts from the last reset, and is null if unknown. */
export interface ShareCounts {
  readonly redeliveries: number | null;
  /** The records that were rejected or reached the delivery limit, and how many of them became dead letters. */
  readonly dropped: number | null;
  readonly deadLetters: number | null;
}

export interface GroupLag extends Partial<ShareCounts> {
  readonly id: string;
  /** Null if the group has no offsets, or if any part of the sum is unknown. */
  readonly lag: number | null;
  readonly topics: { readonly topic: string; readonly lag: number | null }[];
}

export interface GroupPartition extends TopicPartition, Partial<ShareCounts> {
  /** In a share group, the start offset. */
  readonly committed: number | string | null;
  readonly start: number | null;
  readonly end: number | null;
  readonly lag: number | null;
  /** Null in a share group, where no member owns a partition. */
  readonly memberId: string | null;
}

export interface GroupMemberView {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly host: string;
  readonly partitions: TopicPartition[];
  /** This and the target are null in a classic group. A share group has no target either. */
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

/** How far a group has got in a partition. */
interface Position extends TopicPartition {
  /** Null if a share group has not fetched from the partition yet, or its state could not be read. */
  readonly offset: Long | null;
  /** A share group's coordinator reports the lag, because records above the start offset may be finished. */
  readonly share?: ShareCounts & { readonly lag: number | null; readonly isFailed: boolean };
}

type Membership = Pick<GroupDetail, "state" | "protocolType" | "assignor" | "epochs" | "members">;

const OFFSET_FETCHES_IN_FLIGHT = 200;

/** Of all groups by default. Takes up to four requests to each broker, however many groups there are. */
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

interface Reply {
  readonly response: { readonly groups: readonly Counted[] };
}

async function describeListed({ client }: Admin, listed: readonly ListedGroup[]): Promise<Map<string, Counted>> {
  const perBroker = await Promise.all(
    [...new Set(listed.map(({ coordinator }) => coordinator))].map(async (broker) => {
      const own = listed.filter(({ coordinator }) => coordinator === broker);
      const groups = own.filter(({ type }) => type !== "consumer" && type !== "share").map(({ groupId }) => groupId);
      const describeType = async (
        type: string,
        api: typeof consumerGroupDescribe | typeof shareGroupDescribe,
      ): Promise<Reply | null> => {
        const groupIds = own.filter((group) => group.type === type).map(({ groupId }) => groupId);
        if (groupIds.length === 0) return null;
        return orNull(client.send(broker, api, () => ({ groupIds, includeAuthorizedOperations: false })));
      };
      const replies = await Promise.all([
        orNull(client.send(broker, describeGroups, () => ({ groups, includeAuthorizedOperations: false }))),
        describeType("consumer", consumerGroupDescribe),
        describeType("share", shareGroupDescribe),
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
  const listed = page ?? (await admin.groups.list());
  const positions: Position[][] = [];
  for (let from = 0; from < listed.length; from += OFFSET_FETCHES_IN_FLIGHT) {
    const some = listed.slice(from, from + OFFSET_FETCHES_IN_FLIGHT);
    const found = await Promise.all(some.map((group) => orNull(positionsOf(admin, group))));
    pushAll(
      positions,
      found.map((one) => one?.filter(countsInTotals) ?? []),
    );
  }
  return lagsOf(
    admin,
    listed.map(({ groupId: id, type }, index) => ({ id, type, positions: must(positions[index], "offsets") })),
  );
}

export async function lagsOf(
  admin: Admin,
  groups: readonly { readonly id: string; readonly type: string; readonly positions: readonly Position[] }[],
): Promise<GroupLag[]> {
  const ranges = await rangesOf(
    admin,
    groups.flatMap(({ positions }) => positions),
  );
  return groups.map(({ id, type, positions }) => {
    const own = positions.toSorted(comparePartitions);
    const topics = new Map<string, number | null>();
    for (const at of own) {
      const lag = lagAt(at, ranges(at));
      topics.set(at.topic, topics.has(at.topic) ? sum([topics.get(at.topic) ?? null, lag]) : lag);
    }
    return {
      id,
      lag: sum([...topics.values()]),
      topics: [...topics].map(([topic, lag]) => ({ topic, lag })),
      ...(type === "share" && shareCounts(own)),
    };
  });
}

function shareCounts(positions: readonly Position[]): ShareCounts {
  const total = (count: keyof ShareCounts): number | null => sum(positions.map(({ share }) => share?.[count] ?? null));
  return { redeliveries: total("redeliveries"), dropped: total("dropped"), deadLetters: total("deadLetters") };
}

/** A partition that could not be read makes the total unknown. One that the group has not begun adds nothing. */
function countsInTotals({ offset, share }: Position): boolean {
  return offset !== null || share?.isFailed === true;
}

/** Rejects with GROUP_ID_NOT_FOUND if the group does not exist. */
export async function groupDetail(admin: Admin, id: string): Promise<GroupDetail> {
  const listed = await existingGroup(admin, id);
  const { coordinator, type } = listed;
  const isShare = type === "share";
  const [{ members, ...membership }, positions] = await Promise.all([
    isShare ? shareMembership(admin, id) : consumerMembership(admin, id),
    positionsOf(admin, listed),
  ]);
  return {
    id,
    coordinator,
    type,
    ...membership,
    members: members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1)),
    partitions: await partitionRows(admin, members, positions, { isShare }),
  };
}

/** One for each partition that has a position or is assigned. */
export async function partitionRows(
  admin: Admin,
  members: readonly GroupMemberView[],
  positions: readonly Position[],
  { isShare = false } = {},
): Promise<GroupPartition[]> {
  const owners = new Map(members.flatMap((one) => one.partitions.map((at) => [partitionName(at), one.memberId])));
  const byName = new Map(positions.map((at) => [partitionName(at), at]));
  const all = distinct([...positions, ...members.flatMap(({ partitions }) => partitions)]);
  const ranges = await rangesOf(admin, all);
  return all.toSorted(comparePartitions).map((at): GroupPartition => {
    const position = byName.get(partitionName(at)) ?? { ...at, offset: null };
    const row = { ...at, ...ranges(at), committed: shownOffset(position), lag: lagAt(position, ranges(at)) };
    if (isShare) return { ...row, memberId: null, ...shareCounts([position]) };
    return { ...row, memberId: owners.get(partitionName(at)) ?? null };
  });
}

async function consumerMembership({ groups }: Admin, id: string): Promise<Membership> {
  const [described] = await groups.describe([id]);
  const { errorCode: code, groupState, protocolType, protocolData, members, epochs } = must(described, `group ${id}`);
  if (code !== ErrorCode.NONE) throw brokerError(`failed to describe group ${id}`, code);
  return {
    state: groupState,
    protocolType,
    assignor: protocolData,
    epochs: epochs ?? null,
    members: members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.groupInstanceId,
      clientId: member.clientId,
      host: member.clientHost,
      partitions: protocolType === "consumer" ? partitionsOf(member).toSorted(comparePartitions) : [],
      epoch: member.epoch ?? null,
      target: member.target?.toSorted(comparePartitions) ?? null,
    })),
  };
}

async function shareMembership(admin: Admin, id: string): Promise<Membership> {
  const [group] = await describeShareGroups(admin, [id]);
  if (group === undefined) throw notFound(id);
  return {
    state: group.state,
    protocolType: "share",
    assignor: group.strategy,
    epochs: { group: group.groupEpoch, assignment: group.assignmentEpoch },
    members: group.members.map(({ consumerId, clientId, host, partitions, epoch }) => ({
      memberId: consumerId,
      instanceId: null,
      clientId,
      host,
      partitions: [...partitions],
      epoch,
      target: null,
    })),
  };
}

/** Changes nothing. Rejects with NON_EMPTY_GROUP if the group has members. */
export async function previewReset(
  admin: Admin,
  group: string,
  { topic, partition }: { readonly topic?: string | undefined; readonly partition?: number | undefined },
  scenario: ResetScenario,
): Promise<ResetPreviewRow[]> {
  const listed = await existingGroup(admin, group);
  const scope: ResetScope =
    topic === undefined
      ? { kind: "committed" }
      : { kind: "topics", topics: [partition === undefined ? topic : `${topic}:${partition}`] };
  const { active, rows, warnings } = await resetGroup(admin, group, scope, scenario, { execute: false });
  if (active !== undefined) throw stillActive(group, active);
  const [offsets, ranges] = await Promise.all([positionsOf(admin, listed), rangesOf(admin, rows)]);
  const committed = new Map(offsets.map((at) => [partitionName(at), shownOffset(at)]));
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
export async function existingGroup(admin: Admin, id: string): Promise<ListedGroup> {
  const isIt = ({ groupId }: ListedGroup): boolean => groupId === id;
  let found = (await recentGroups(admin)).find(isIt);
  if (found === undefined && forgetGroups(admin)) found = (await recentGroups(admin)).find(isIt);
  if (found === undefined) throw notFound(id);
  return found;
}

function notFound(id: string): OperationalError {
  return new OperationalError("GROUP_ID_NOT_FOUND", `group ${id} does not exist, or ACLs hide it`);
}

function stillActive(group: string, state: string): OperationalError {
  return new OperationalError("NON_EMPTY_GROUP", `group ${group} has members (${state}): stop its consumers first`);
}

async function positionsOf({ client, shareGroups }: Admin, { groupId, type }: ListedGroup): Promise<Position[]> {
  const options = { retryTimeoutMs: LEADER_WAIT_MS };
  if (type !== "share") return (await fetchOffsets(client, groupId, null, options)).filter(({ offset }) => offset >= 0);
  const offsets = await shareGroups.offsetsOrErrors(groupId, options);
  return offsets.map(({ topic, partition, errorCode, startOffset, lag, redeliveries, dropped, deadLetters }) => {
    const isFailed = errorCode !== ErrorCode.NONE;
    const known = (value: number): number | null => (isFailed || value < 0 ? null : value);
    return {
      topic,
      partition,
      offset: known(startOffset),
      share: {
        lag: known(lag),
        redeliveries: known(redeliveries),
        dropped: known(dropped),
        deadLetters: known(deadLetters),
        isFailed,
      },
    };
  });
}

function shownOffset({ offset }: Position): number | string | null {
  return offset === null ? null : exactLong(offset);
}

function lagAt({ offset, share }: Position, range: LogRange): number | null {
  if (offset === null) return null;
  return share === undefined ? lagOf(offset, range) : share.lag;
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

/** Null if there are no parts, or one is unknown. */
function sum(parts: readonly (number | null)[]): number | null {
  if (parts.length === 0) return null;
  return parts.reduce((total, part) => (total === null || part === null ? null : total + part), 0);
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
