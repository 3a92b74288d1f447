import { mapGroups, type DescribedGroup, type ListedGroup } from "../kafka/client/admin/group-admin.ts";
import { deleteInSteps } from "../kafka/client/admin/group-deletion.ts";
import { brokerError } from "../kafka/client/kafka-client.ts";
import type { OffsetSpec } from "../kafka/client/partition-offsets.ts";
import { decodeAssignment } from "../kafka/protocol/consumer-protocol.ts";
import { ErrorCode, errorName } from "../kafka/protocol/error-codes.ts";
import { GROUP_METADATA_TOPIC } from "../kafka/protocol/internal-topics.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { must } from "../lib/assert.ts";
import { errorCode, OperationalError, UsageError } from "../lib/error.ts";
import type { Long } from "../lib/bytes/long.ts";
import type { Admin } from "./admin.ts";
import type { PlannedOffset } from "./csv.ts";
import { consumerProgress, lagAt, partitionLags, shareProgress, type Lag, type PartitionLag } from "./group-lags.ts";
import { groupPositions, type GroupKind } from "./group-positions.ts";
import { readRanges } from "./partition-extents.ts";
import { comparePartitions, partitionName } from "./partitions.ts";
import {
  requiredOffsets,
  planReset,
  type PartitionOffsets,
  type ResetScenario,
  type ResetWarning,
} from "./reset-plan.ts";
import { describeShareGroups, isShareGroup } from "./share-groups.ts";
import { offsetsAtTime, UNDATED_TEXT, undatedBefore } from "./time-search.ts";

/** The logic of the consumer group commands. Source: core/…/admin/ConsumerGroupCommand.scala of Apache Kafka 2.7.1. */

export const GROUP_STATES = [
  "PreparingRebalance",
  "CompletingRebalance",
  "Stable",
  "Dead",
  "Empty",
  "Assigning",
  "Reconciling",
] as const;
export type GroupState = (typeof GROUP_STATES)[number];

export interface OffsetRow extends PartitionLag {
  readonly group: string;
  /** These are undefined if no member has the partition. */
  readonly consumerId?: string | undefined;
  readonly host?: string | undefined;
  readonly clientId?: string | undefined;
}

export interface MemberRow {
  readonly group: string;
  readonly consumerId: string;
  /** Empty unless the member is static. */
  readonly instanceId: string;
  readonly host: string;
  readonly clientId: string;
  readonly partitions: readonly TopicPartition[];
  /** This and the target are undefined in a classic group. */
  readonly epoch?: number | undefined;
  readonly target?: readonly TopicPartition[] | undefined;
}

export interface StateRow {
  readonly group: string;
  /** `host:port (id)` */
  readonly coordinator: string;
  readonly strategy: string;
  readonly state: string;
  readonly members: number;
  /** These three are undefined for a classic group. A group in ZooKeeper has only the type. */
  readonly type?: "consumer" | "share" | "zookeeper";
  readonly groupEpoch?: number;
  readonly assignmentEpoch?: number;
}

export interface GroupView<Row> {
  readonly group: string;
  readonly state: string;
  readonly rows: readonly Row[];
}

/** `error` is undefined on success. */
export interface DeletedGroup {
  readonly group: string;
  readonly error: string | undefined;
}

/** `error` is undefined on success. `partition` is undefined if the topic's partitions could not be looked up. */
export interface DeletedOffset {
  readonly topic: string;
  readonly partition: number | undefined;
  readonly error: string | undefined;
}

/**
 * Lists consumer groups by name. With `states`, also looks up each group's state and keeps only groups in those states;
 * an empty list keeps all.
 */
export async function listGroups(
  { groups }: Admin,
  {
    states,
    withShareGroups = false,
  }: { readonly states?: readonly GroupState[]; readonly withShareGroups?: boolean } = {},
): Promise<ListedGroup[]> {
  const listed = (await groups.list()).filter(({ type, protocolType }) =>
    type === "share" ? withShareGroups : ["consumer", ""].includes(protocolType),
  );
  if (states === undefined) return listed;
  const withoutState = listed.filter(({ state }) => state === "").map(({ groupId }) => groupId);
  const describedStates = new Map(
    (await groups.describe(withoutState)).map(({ groupId, groupState }) => [groupId, groupState]),
  );
  const withStates = listed.map((group) => ({ ...group, state: describedStates.get(group.groupId) ?? group.state }));
  return states.length === 0 ? withStates : withStates.filter(({ state }) => states.some((one) => one === state));
}

/** Case-insensitive. Throws ERR_USAGE. */
export function parseGroupStates(words: readonly string[], option: string): GroupState[] {
  return words.map((word) => {
    const state = GROUP_STATES.find((one) => one.toLowerCase() === word.trim().toLowerCase());
    if (state === undefined)
      throw new UsageError(`${option}: "${word}" is not a group state: expected one of ${GROUP_STATES.join(", ")}`);
    return state;
  });
}

/**
 * Groups are sorted by name, as in the other views. Within a group, members with the most partitions come first, each
 * with its partitions sorted by number, followed by the other partitions of the group's topics.
 */
export async function groupOffsetRows(admin: Admin, groupIds: readonly string[]): Promise<GroupView<OffsetRow>[]> {
  return mapGroups(await describe(admin, groupIds), async ({ groupId: group, groupState: state, members }) => {
    const owned = members
      .map((member) => ({
        member,
        partitions: partitionsOf(member).toSorted((a, b) => a.partition - b.partition || comparePartitions(a, b)),
      }))
      .toSorted((a, b) => b.partitions.length - a.partitions.length)
      .flatMap(({ member, partitions }) =>
        partitions.map((at) => ({
          ...at,
          consumerId: member.memberId,
          host: member.clientHost,
          clientId: member.clientId,
        })),
      );
    const topics = owned.map(({ topic }) => topic);
    const progress = await consumerProgress(admin, group, topics);
    const [lags = []] = await partitionLags(admin, [{ ...progress, positions: [...owned, ...progress.positions] }]);
    const byName = new Map(lags.map((row) => [partitionName(row), { group, ...row }]));
    const taken = new Set(owned.map(partitionName));
    const rows = [
      ...owned.map((owner) => ({ ...must(byName.get(partitionName(owner)), "an assigned partition"), ...owner })),
      ...byName.values().filter((row) => !taken.has(partitionName(row))),
    ];
    return { group, state, rows };
  });
}

export async function groupMemberRows(admin: Admin, groupIds: readonly string[]): Promise<GroupView<MemberRow>[]> {
  return (await describe(admin, groupIds)).map(({ groupId: group, groupState: state, members }) => ({
    group,
    state,
    rows: members.map((member): MemberRow => ({
      group,
      consumerId: member.memberId,
      instanceId: member.groupInstanceId ?? "",
      host: member.clientHost,
      clientId: member.clientId,
      partitions: partitionsOf(member),
      epoch: member.epoch,
      target: member.target,
    })),
  }));
}

export async function groupStateRows(admin: Admin, groupIds: readonly string[]): Promise<StateRow[]> {
  return mapGroups(
    await describe(admin, groupIds),
    async ({ groupId: group, groupState: state, protocolData: strategy, members, epochs }) => {
      const { id, host, port } = await admin.groups.coordinator(group);
      const row = { group, coordinator: `${host}:${port} (${id})`, strategy, state, members: members.length };
      return epochs === undefined
        ? row
        : { ...row, type: "consumer" as const, groupEpoch: epochs.group, assignmentEpoch: epochs.assignment };
    },
  );
}

/** Sorted by name, without duplicates. Throws if a group returns an error or is not a consumer group. */
async function describe({ groups }: Admin, groupIds: readonly string[]): Promise<DescribedGroup[]> {
  const described = await groups.describe([...new Set(groupIds)].toSorted());
  for (const { groupId, errorCode: code, protocolType } of described) {
    if (code !== ErrorCode.NONE) throw brokerError(`group ${groupId}`, code);
    if (protocolType !== "consumer" && protocolType !== "")
      throw new OperationalError(
        "ERR_GROUP_TYPE",
        `group ${groupId} is not a consumer group: its protocol type is ${protocolType}`,
      );
  }
  return described;
}

/** An assignment that can't be decoded counts as empty. */
export function partitionsOf({ memberAssignment }: DescribedGroup["members"][number]): TopicPartition[] {
  const topics = decodeAssignment(memberAssignment)?.assignedPartitions ?? [];
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })));
}

/** In the order of `groupIds`. */
export async function deleteGroups({ groups }: Admin, groupIds: readonly string[]): Promise<DeletedGroup[]> {
  const codes = await groups.delete(groupIds);
  return groupIds.map((group, index) => ({ group, error: errorOf(codes[index]) }));
}

/** How many partitions of the offsets topic have no leader. Their groups are missing from a list, without an error. */
export async function unlistedPartitions({ client }: Admin): Promise<number> {
  // A request that names an internal topic creates it.
  const { topics } = await client.metadata(null);
  const offsetsTopic = topics.find(({ name }) => name === GROUP_METADATA_TOPIC);
  return offsetsTopic?.partitions.filter(({ leaderId }) => leaderId < 0).length ?? 0;
}

export async function deleteListedGroups({ client }: Admin, listed: readonly ListedGroup[]): Promise<DeletedGroup[]> {
  const codes = await deleteInSteps(client, listed);
  return listed.map(({ groupId }, index) => ({ group: groupId, error: errorOf(codes[index]) }));
}

/** What `deleteGroups` would return to a user who may delete them. */
export async function previewDeletion(admin: Admin, groupIds: readonly string[]): Promise<DeletedGroup[]> {
  const described = await admin.groups.describe(groupIds);
  const unknown = described.filter(({ groupState }) => groupState === "Dead").map(({ groupId }) => groupId);
  const shareStates = new Map((await describeShareGroups(admin, unknown)).map(({ group, state }) => [group, state]));
  return described.map((one) => ({
    group: one.groupId,
    error: errorOf(one.errorCode) ?? deletionError(shareStates.get(one.groupId) ?? one.groupState),
  }));
}

/** Why a group in this state can't be deleted. */
export function deletionError(state: string): string | undefined {
  if (state === "Empty") return undefined;
  return errorName(state === "Dead" ? ErrorCode.GROUP_ID_NOT_FOUND : ErrorCode.NON_EMPTY_GROUP);
}

export interface DeletedOffsets {
  /** The request's error, or else the first partition error; undefined on success. */
  readonly error: string | undefined;
  readonly rows: readonly DeletedOffset[];
}

/** Each of `topics` is a topic name, optionally with partitions (`t:0,1`). */
export async function deleteOffsets(admin: Admin, group: string, topics: readonly string[]): Promise<DeletedOffsets> {
  const { partitions, unknown } = await resolvePartitions(admin, topics);
  const absent = unknown.map(absentRow);
  try {
    const codes = await admin.groups.deleteOffsets(group, partitions);
    const rows = partitions.map(({ topic, partition }, index): DeletedOffset => ({
      topic,
      partition,
      error: errorOf(codes[index]),
    }));
    return { error: rows.find(({ error }) => error !== undefined)?.error, rows: [...absent, ...rows] };
  } catch (thrown) {
    const error = errorCode(thrown);
    if (error === undefined || !(error in ErrorCode)) throw thrown;
    return { error, rows: [...absent, ...partitions.map(({ topic, partition }) => ({ topic, partition, error }))] };
  }
}

/** Like `deleteOffsets`, for a share group too. Such a group can forget only whole topics. */
export async function deleteOffsetsOfAnyGroup(
  admin: Admin,
  group: string,
  topics: readonly string[],
): Promise<DeletedOffsets> {
  const result = await deleteOffsets(admin, group, topics);
  const isShare = result.error === "GROUP_ID_NOT_FOUND" && (await isShareGroup(admin, group));
  if (!isShare) return result;
  requireWholeTopics(group, topics);
  const names = [...new Set(topics)];
  const outcomes = await admin.shareGroups.deleteOffsets(group, names);
  const rows = result.rows.map((row) =>
    row.partition === undefined ? row : { ...row, error: errorOf(outcomes[names.indexOf(row.topic)]?.code) },
  );
  return { error: rows.find(({ error }) => error !== undefined)?.error, rows };
}

/** What `deleteOffsetsOfAnyGroup` would return to a user who may delete them. */
export async function previewOffsetDeletion(
  admin: Admin,
  group: string,
  topics: readonly string[],
): Promise<DeletedOffsets> {
  const { partitions, unknown } = await resolvePartitions(admin, topics);
  const found = await findGroup(admin, group);
  if (found?.kind === "share") requireWholeTopics(group, topics);
  const groupError = found?.kind === "consumer" ? undefined : deletionError(found?.state ?? "Dead");
  const [described] = await describe(admin, [group]);
  const inUse = new Set(described?.members.flatMap(partitionsOf).map(({ topic }) => topic));
  const rows = partitions.map((at) => ({
    ...at,
    error: inUse.has(at.topic) ? errorName(ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC) : groupError,
  }));
  return { error: rows.find(({ error }) => error !== undefined)?.error, rows: [...unknown.map(absentRow), ...rows] };
}

function absentRow({ topic, code }: { readonly topic: string; readonly code: number }): DeletedOffset {
  return { topic, partition: undefined, error: errorName(code) };
}

function requireWholeTopics(shareGroup: string, topics: readonly string[]): void {
  const partial = topics.find((topic) => topic.includes(":"));
  if (partial !== undefined)
    throw new UsageError(
      `--topic ${partial}: share group ${shareGroup} can only forget a whole topic: leave out the partitions`,
    );
}

export type ResetScope =
  | { readonly kind: "committed" }
  /** Topic names, optionally with partitions (`t:0,1`). */
  | { readonly kind: "topics"; readonly topics: readonly string[] }
  | { readonly kind: "plan"; readonly plan: readonly PlannedOffset[] };

export interface PlannedReset extends TopicPartition {
  readonly group: string;
  readonly offset: Long;
}

/** Its own lag is the one after the reset. */
export interface OffsetMove extends PlannedReset, Lag {
  readonly old: PartitionLag;
}

interface ResetOptions {
  readonly execute: boolean;
  readonly kind?: GroupKind | undefined;
  /** Like Apache's scripts, goes to the end whenever the broker finds no record for a time. */
  readonly trustsTimeSearch?: boolean;
}

export interface GroupReset {
  readonly group: string;
  /** The group's state if it is still active, in which case nothing is reset; otherwise undefined. */
  readonly active: string | undefined;
  /** Whether a plan was given that has no offsets for this group. */
  readonly unplanned: boolean;
  readonly rows: readonly OffsetMove[];
  readonly warnings: readonly ResetWarning[];
}

/**
 * Computes the group's new offsets, and commits them if `execute` is set. Throws ERR_USAGE when asked to shift a
 * partition without a committed offset. Broker errors are thrown with the error code's name. With `kind`, a group
 * of the other kind is refused. Without it, a group that does not exist is created as a consumer group.
 */
export async function resetGroup(
  admin: Admin,
  group: string,
  scope: ResetScope,
  scenario: ResetScenario,
  { execute, kind, trustsTimeSearch = false }: ResetOptions,
): Promise<GroupReset> {
  const found = await findGroup(admin, group);
  const actualKind = found?.kind ?? kind ?? "consumer";
  if (kind !== undefined && kind !== actualKind) throw wrongKindError(group, actualKind);
  const positions = groupPositions(admin, group, actualKind);
  const nothing = { group, active: undefined, unplanned: false, rows: [], warnings: [] };
  if (found !== undefined && found.state !== "Empty") return { ...nothing, active: found.state };
  const planned = scope.kind === "plan" ? scope.plan.filter((one) => (one.group ?? group) === group) : [];
  if (scope.kind === "plan" && planned.length === 0) return { ...nothing, unplanned: true };
  const stored = await positions.read();
  const committed = new Map(stored.filter(({ offset }) => offset >= 0).map((one) => [partitionName(one), one]));
  const movable = scenario.kind === "shift-by" ? [...committed.values()] : stored;
  const partitions =
    scope.kind === "committed"
      ? movable
      : scope.kind === "topics"
        ? await knownPartitions(admin, scope.topics)
        : planned;
  const wanted =
    scope.kind === "plan"
      ? { kind: "planned" as const, offsets: new Map(planned.map((one) => [partitionName(one), one.offset])) }
      : scenario;
  const facts = await partitionOffsetsOf(admin, [...partitions].toSorted(comparePartitions), wanted, trustsTimeSearch);
  const { rows, warnings, uncommitted } = planReset(
    wanted,
    facts.map((fact) => ({ ...fact, committed: committed.get(partitionName(fact))?.offset })),
  );
  const [first] = uncommitted;
  if (first !== undefined)
    throw new UsageError(`${partitionName(first)} can't be shifted: group ${group} has no committed offset for it`);
  // Only a share group's coordinator knows its lag.
  const hasShareLag = found?.kind === "share";
  const { positions: current } = hasShareLag ? await shareProgress(admin, group) : { positions: stored };
  const before = new Map(current.map((at) => [partitionName(at), at]));
  const rangeOf = await readRanges(admin.client, rows);
  const moves = rows.map(({ offset, ...at }): OffsetMove => {
    const { lag, lagMax } = lagAt({ ...at, offset }, rangeOf(at));
    return { group, ...at, offset, lag, lagMax, old: lagAt(before.get(partitionName(at)) ?? at, rangeOf(at)) };
  });
  if (execute && rows.length > 0) {
    const codes = await positions.write(rows);
    const refused = codes.findIndex((code) => code !== ErrorCode.NONE);
    if (refused >= 0)
      throw brokerError(`the offset of ${partitionName(must(rows[refused], "row"))}`, must(codes[refused], "code"));
  }
  return { group, active: undefined, unplanned: false, rows: moves, warnings };
}

/** Undefined if the group does not exist. */
export async function findGroup(admin: Admin, group: string): Promise<{ kind: GroupKind; state: string } | undefined> {
  const [described] = await describe(admin, [group]);
  const state = must(described, `group ${group}`).groupState;
  if (state !== "Dead") return { kind: "consumer", state };
  const [share] = await describeShareGroups(admin, [group]);
  return share && { kind: "share", state: share.state };
}

export function wrongKindError(group: string, actual: GroupKind): OperationalError {
  const other = actual === "share" ? "consumer" : "share";
  return new OperationalError(
    "ERR_GROUP_TYPE",
    `group ${group} is a ${actual} group, not a ${other} group: manage it with kafka-${actual}-groups.sh or odradek groups`,
  );
}

async function partitionOffsetsOf(
  { cluster, client }: Admin,
  partitions: readonly TopicPartition[],
  scenario: ResetScenario,
  trustsTimeSearch: boolean,
): Promise<PartitionOffsets[]> {
  const needs = requiredOffsets(scenario);
  const offsets = async (at: OffsetSpec, needed: boolean): Promise<readonly (number | undefined)[]> => {
    if (!needed || partitions.length === 0) return [];
    const ends =
      typeof at === "number" && !trustsTimeSearch
        ? await offsetsAtTime(client, partitions, at)
        : await cluster.offsets(partitions, at);
    return ends.map(({ topic, partition, code, offset }) => {
      if (code !== ErrorCode.NONE) throw brokerError(`the offsets of ${topic}-${partition}`, code);
      return offset < 0 ? undefined : offset;
    });
  };
  const [starts, ends] = await Promise.all([offsets("earliest", needs.start), offsets("latest", needs.end)]);
  // The search comes last, so that a record that arrives after it is not skipped.
  const times = await offsets(scenario.kind === "to-time" ? scenario.time : "latest", needs.time);
  if (needs.time && !trustsTimeSearch) await requireDated(client, partitions, times);
  return partitions.map(({ topic, partition }, index) => ({
    topic,
    partition,
    start: starts[index] ?? 0,
    end: ends[index] ?? 0,
    atTime: times[index],
  }));
}

async function requireDated(
  client: Admin["client"],
  partitions: readonly TopicPartition[],
  offsets: readonly (number | undefined)[],
): Promise<void> {
  const found = partitions.map((at, index) => ({ ...at, offset: offsets[index] ?? -1 }));
  const [undated] = await undatedBefore(client, found);
  if (undated !== undefined)
    throw new OperationalError(
      "ERR_UNDATED",
      `${partitionName(undated)} ${UNDATED_TEXT}: give an offset instead of a time`,
    );
}

async function knownPartitions(admin: Admin, topics: readonly string[]): Promise<readonly TopicPartition[]> {
  const { partitions, unknown } = await resolvePartitions(admin, topics);
  const [first] = unknown;
  if (first !== undefined) throw brokerError(`topic ${first.topic}`, first.code);
  return partitions;
}

/**
 * The listed partitions, without duplicates; a topic without a list expands to all its partitions. Throws ERR_USAGE.
 */
async function resolvePartitions(
  { client }: Admin,
  texts: readonly string[],
): Promise<{
  readonly partitions: readonly TopicPartition[];
  readonly unknown: readonly { readonly topic: string; readonly code: number }[];
}> {
  const found = new Map<string, TopicPartition>();
  const whole: string[] = [];
  for (const text of texts) {
    const [topic = "", numbers] = text.split(":");
    if (numbers === undefined) whole.push(topic);
    for (const number of numbers?.replace(/,+$/, "").split(",") ?? []) {
      if (!/^\+?\d+$/.test(number)) throw new UsageError(`--topic ${text}: "${number}" is not a partition number`);
      found.set(`${topic}-${Number(number)}`, { topic, partition: Number(number) });
    }
  }
  const metadata = whole.length === 0 ? [] : (await client.metadata(whole)).topics;
  for (const { name, errorCode: code, partitions } of metadata) {
    if (code !== ErrorCode.NONE) continue;
    for (const { partitionIndex: partition } of partitions)
      found.set(`${name ?? ""}-${partition}`, { topic: name ?? "", partition });
  }
  return {
    partitions: [...found.values()],
    unknown: metadata
      .filter(({ errorCode: code }) => code !== ErrorCode.NONE)
      .map(({ name, errorCode: code }) => ({ topic: name ?? "", code })),
  };
}

function errorOf(code: number | undefined): string | undefined {
  return code === undefined || code === ErrorCode.NONE ? undefined : errorName(code);
}
