import type { Admin } from "../../admin/admin.ts";
import {
  consumerProgress,
  partitionLags,
  shareProgress,
  totalLag,
  totalOf,
  type Lag,
  type PartitionLag,
  type Progress,
  type ShareCounts,
} from "../../admin/group-lags.ts";
import { partitionsOf, resetGroup, type ResetScope } from "../../admin/groups.ts";
import type { LogRange } from "../../admin/partition-extents.ts";
import { comparePartitions, partitionName } from "../../admin/partitions.ts";
import type { ResetScenario } from "../../admin/reset-plan.ts";
import { describeShareGroups } from "../../admin/share-groups.ts";
import { Pace } from "../../host/scheduler/pace.ts";
import type { DescribedMember, ListedGroup } from "../../kafka/client/admin/group-admin.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { consumerGroupDescribe } from "../../kafka/protocol/messages/consumer-group-describe.ts";
import { describeGroups } from "../../kafka/protocol/messages/describe-groups.ts";
import { shareGroupDescribe } from "../../kafka/protocol/messages/share-groups.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { ignoreOperational, OperationalError } from "../../lib/error.ts";
import { forgetGroups, recentGroups } from "./group-pages.ts";
import { exactLong } from "./record-formats.ts";
import { LEADER_WAIT_MS } from "./records.ts";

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

type Shown<Figures> = { readonly [Key in keyof Figures]: Exclude<Figures[Key], undefined> | null };
export type LagView = Shown<Lag>;
/** Only a share group has these. */
export type ShareView = Partial<Shown<ShareCounts>>;

export interface GroupLag extends LagView, ShareView {
  readonly id: string;
  readonly topics: (LagView & { readonly topic: string })[];
}

export interface GroupPartition extends TopicPartition, Shown<LogRange>, LagView, ShareView {
  /** In a share group, the start offset. */
  readonly committed: number | string | null;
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

export interface GroupDetail extends Omit<GroupSummary, "members">, LagView, ShareView {
  readonly assignor: string;
  readonly epochs: { readonly group: number; readonly assignment: number } | null;
  readonly members: GroupMemberView[];
  readonly partitions: GroupPartition[];
}

/** Its own lag is the one after the reset. */
export interface ResetPreviewRow extends TopicPartition, LagView {
  readonly committed: number | string | null;
  readonly offset: number;
  readonly old: LagView;
  /** Whether the requested offset was outside the log. */
  readonly clamped: boolean;
}

type Membership = Pick<GroupDetail, "state" | "protocolType" | "assignor" | "epochs" | "members">;

const OFFSET_FETCHES_IN_FLIGHT = 200;
const BRIEFLY = { retryTimeoutMs: LEADER_WAIT_MS };

/** Of all groups by default. Takes up to four requests to each broker, however many groups there are. */
export async function groupSummaries(admin: Admin, page?: readonly ListedGroup[]): Promise<GroupSummary[]> {
  const listed = page ?? (await admin.groups.list());
  const described = await describeActive(admin, listed);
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
  readonly members: readonly (DescribedMember | { readonly assignment: Assignment })[];
}

interface Assignment {
  readonly topicPartitions: readonly { readonly topicName: string }[];
}

interface Reply {
  readonly response: { readonly groups: readonly Counted[] };
}

async function describeActive({ client }: Admin, all: readonly ListedGroup[]): Promise<Map<string, Counted>> {
  const listed = all.filter(({ state }) => state !== "Empty");
  const perBroker = await Promise.all(
    [...new Set(listed.map(({ coordinator }) => coordinator))].map(async (broker) => {
      const own = listed.filter(({ coordinator }) => coordinator === broker);
      const groups = own.filter(({ type }) => type !== "consumer" && type !== "share").map(({ groupId }) => groupId);
      const describeType = async (
        type: string,
        api: typeof consumerGroupDescribe | typeof shareGroupDescribe,
      ): Promise<Reply | undefined> => {
        const groupIds = own.filter((group) => group.type === type).map(({ groupId }) => groupId);
        if (groupIds.length === 0) return undefined;
        return client
          .send(broker, api, () => ({ groupIds, includeAuthorizedOperations: false }))
          .catch(ignoreOperational);
      };
      const replies = await Promise.all([
        client
          .send(broker, describeGroups, () => ({ groups, includeAuthorizedOperations: false }))
          .catch(ignoreOperational),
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
  const described = await describeActive(admin, listed);
  const read = async (group: ListedGroup): Promise<Progress & { id: string; type: string }> => {
    const topics = (described.get(group.groupId)?.members ?? []).flatMap((member) =>
      "assignment" in member
        ? member.assignment.topicPartitions.map(({ topicName }) => topicName)
        : partitionsOf(member).map(({ topic }) => topic),
    );
    const progress = await progressOf(admin, group, topics).catch(ignoreOperational);
    return { id: group.groupId, type: group.type, positions: [], ...progress };
  };
  const groups = await new Pace().map(listed, read, OFFSET_FETCHES_IN_FLIGHT);
  return lagsOf(admin, groups);
}

export async function lagsOf(
  admin: Admin,
  groups: readonly (Progress & { readonly id: string; readonly type: string })[],
): Promise<GroupLag[]> {
  const lags = await partitionLags(admin, groups, BRIEFLY);
  return groups.map(({ id, type }, index) => {
    const rows = must(lags[index], "a group's partitions");
    const byTopic = Map.groupBy(rows, ({ topic }) => topic);
    const topics = Array.from(byTopic, ([topic, own]) => ({ topic, ...lagView(totalLag(own)) }));
    return { id, ...figuresOf(type, rows), topics };
  });
}

/** Rejects with GROUP_ID_NOT_FOUND if the group does not exist. */
export async function groupDetail(admin: Admin, id: string): Promise<GroupDetail> {
  const listed = await existingGroup(admin, id);
  const { coordinator, type } = listed;
  const { members, ...membership } = await (type === "share" ? shareMembership : consumerMembership)(admin, id);
  const topics = members.flatMap(({ partitions }) => partitions.map(({ topic }) => topic));
  return {
    id,
    coordinator,
    type,
    ...membership,
    members: members.toSorted((a, b) => (a.memberId < b.memberId ? -1 : 1)),
    ...(await offsetsOf(admin, type, members, await progressOf(admin, listed, topics))),
  };
}

function progressOf(admin: Admin, { groupId, type }: ListedGroup, topics: readonly string[]): Promise<Progress> {
  return type === "share" ? shareProgress(admin, groupId, BRIEFLY) : consumerProgress(admin, groupId, topics, BRIEFLY);
}

export async function offsetsOf(
  admin: Admin,
  type: string,
  members: Membership["members"],
  progress: Progress,
): Promise<LagView & ShareView & Pick<GroupDetail, "partitions">> {
  const owners = new Map(members.flatMap((one) => one.partitions.map((at) => [partitionName(at), one.memberId])));
  const [rows = []] = await partitionLags(admin, [progress], BRIEFLY);
  const partitions = rows.map((row): GroupPartition => ({
    topic: row.topic,
    partition: row.partition,
    start: row.start ?? null,
    end: row.end ?? null,
    committed: shownOffset(row),
    ...figuresOf(type, [row]),
    memberId: type === "share" ? null : (owners.get(partitionName(row)) ?? null),
  }));
  return { ...figuresOf(type, rows), partitions };
}

function figuresOf(type: string, rows: readonly PartitionLag[]): LagView & ShareView {
  const lag = lagView(totalLag(rows));
  if (type !== "share") return lag;
  const begun = rows.flatMap(({ share }) => share ?? []);
  const total = (count: keyof ShareCounts): number | null => totalOf(begun, count) ?? null;
  return { ...lag, redeliveries: total("redeliveries"), dropped: total("dropped"), deadLetters: total("deadLetters") };
}

function lagView({ lag, lagMax }: Lag): LagView {
  return { lag: lag ?? null, lagMax: lagMax ?? null };
}

function shownOffset({ committed }: PartitionLag): number | string | null {
  return committed === undefined ? null : exactLong(committed);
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
  await existingGroup(admin, group);
  const scope: ResetScope =
    topic === undefined
      ? { kind: "committed" }
      : { kind: "topics", topics: [partition === undefined ? topic : `${topic}:${partition}`] };
  const { active, rows, warnings } = await resetGroup(admin, group, scope, scenario, { execute: false });
  if (active !== undefined) throw stillActive(group, active);
  const clamped = new Set(warnings.map(partitionName));
  return rows.map((row) => ({
    topic: row.topic,
    partition: row.partition,
    committed: shownOffset(row.old),
    offset: Number(row.offset),
    ...lagView(row),
    old: lagView(row.old),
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
