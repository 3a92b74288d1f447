import { decodeAssignment } from "../../../protocol/consumer-protocol.ts";
import { STALL_MS_MIN } from "../../../protocol/group-activity/stalls.ts";
import type { PartitionProgress } from "../../../protocol/group-activity/types.ts";
import type { TopicPartition } from "../../../protocol/topic-partition.ts";
import type { Steps } from "../../../../lib/async/steps.ts";
import type { Long } from "../../../../lib/bytes/long.ts";
import { assignmentOf, nameOf } from "../consumer/assignment.ts";
import type { ConsumerMember } from "../consumer/member.ts";
import { sessionTimeoutOf } from "../consumer/scope.ts";
import type { ConsumerEnvironment } from "../consumer/types.ts";
import type { OffsetEntry } from "../group-offsets.ts";
import type { Group } from "../group.ts";
import type { Member } from "../member.ts";
import type { CommittedOffset, Now } from "../types.ts";
import type { CommitHabit } from "./commit-habit.ts";
import type { GroupHistory } from "./group-history.ts";
import { clipped, detailsOf } from "./occurrences.ts";

/** A member that has been silent for this long, or for half of its session, may have been killed. */
const SILENT_MS = 20_000;
/** An assignment is parsed in one step. */
const ASSIGNMENT_BYTES_MAX = 256 * 1024;
/** Looking at an offset is a small part of an item of background work. */
const OFFSETS_PER_STEP = 200;
const ITEMS_PER_STEP = 20;

export interface ProgressSources {
  readonly history: GroupHistory | undefined;
  readonly consumers: Pick<ConsumerEnvironment, "timingOf">;
  now(): Now;
}

interface Owner {
  readonly member: Member | ConsumerMember;
  readonly sessionTimeoutMs: number;
  readonly topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[];
}

type Tenure = Pick<PartitionProgress, "memberId" | "clientId" | "host" | "ownedMs" | "goneMs"> & {
  readonly joinedAtMs: number;
};

interface Position extends Pick<PartitionProgress, "offset" | "unmovedMs" | "pauseMs"> {
  readonly habit: CommitHabit | undefined;
}

/** Receives a partition and its committed offset. */
export type OffsetVisitor = (at: TopicPartition, offset: number) => void;

export interface ProgressVisitor {
  /** The partition's lag at this offset, or undefined to leave it out. */
  wantedLag(at: TopicPartition, offset: number): number | undefined;
  visit(progress: PartitionProgress): void;
}

/** Visits the offsets that have stood still for long enough to be stuck. An idle group may have very many. */
export function* visitUnmoved(group: Group, sources: ProgressSources, visit: OffsetVisitor): Steps<void> {
  const { history } = sources;
  if (!group.hasMembers && history?.abandonment === undefined) return;
  const now = sources.now();
  let count = 0;
  for (const entry of group.offsets.entries()) {
    const { committed } = entry;
    if (committed !== undefined && isPosition(committed.offset)) {
      const isUnmoved = unmovedMsOf(group, committed, history?.habitOf(entry), now) >= STALL_MS_MIN;
      if (isUnmoved) visit(entry, committed.offset);
    }
    if (++count % OFFSETS_PER_STEP === 0) yield ITEMS_PER_STEP;
  }
  yield (ITEMS_PER_STEP * (count % OFFSETS_PER_STEP)) / OFFSETS_PER_STEP;
}

/** Visits the partitions that have a committed offset, and have or last had a member, as far as the coordinator knows them. */
export function* visitProgress(group: Group, sources: ProgressSources, visitor: ProgressVisitor): Steps<void> {
  let hasOwnedOffsets = false;
  for (const owner of ownersOf(group, sources)) {
    const entries: OffsetEntry[] = [];
    const tenure = tenureOf(owner, group, sources);
    yield 0.25;
    for (const { topic, partitions } of owner.topics)
      for (const partition of partitions) {
        const entry = group.offsets.find(topic, partition);
        if (entry !== undefined) entries.push(entry);
        yield 0.25;
      }
    if (yield* visitMember(group, sources, entries, tenure, visitor)) hasOwnedOffsets = true;
  }
  if (!hasOwnedOffsets && group.state !== "Stable") yield* visitAbandoned(group, sources, visitor);
}

function tenureOf(owner: Owner, group: Group, sources: ProgressSources): Tenure {
  const { id, joinedAtMs = -Infinity } = owner.member;
  const { clientId, clientHost: host } = detailsOf(owner.member);
  const now = sources.now();
  const sinceMs = Math.max(group.home.loadedAtMs, sources.history?.settledAtMs ?? -Infinity);
  const ownedMs = wholeMs(Math.min(now.ms - sinceMs, presentMs(owner, now)));
  return { memberId: clipped(id), clientId: clipped(clientId), host, ownedMs, goneMs: undefined, joinedAtMs };
}

/** A consumer that hangs leaves its group after max.poll.interval.ms, and one that crashes is mostly absent. */
function* visitAbandoned(group: Group, sources: ProgressSources, visitor: ProgressVisitor): Steps<void> {
  const abandonment = sources.history?.abandonment;
  if (abandonment === undefined) return;
  const { memberId, clientId, host, atMs, membershipMs, topics } = abandonment;
  const joinedAtMs = membershipMs === undefined ? group.home.loadedAtMs : atMs - membershipMs;
  const [ownedMs, goneMs] = [wholeMs(atMs - joinedAtMs), wholeMs(sources.now().ms - atMs)];
  const tenure = { memberId, clientId, host, ownedMs, goneMs, joinedAtMs };
  const entries: OffsetEntry[] = [];
  for (const entry of group.offsets.entries()) {
    if (topics.includes(entry.topic)) entries.push(entry);
    yield 0.25;
  }
  yield* visitMember(group, sources, entries, tenure, visitor);
}

/** Returns whether one of the member's partitions has a committed offset. */
function* visitMember(
  group: Group,
  sources: ProgressSources,
  entries: readonly OffsetEntry[],
  { joinedAtMs, ...tenure }: Tenure,
  visitor: ProgressVisitor,
): Steps<boolean> {
  const { history } = sources;
  const now = sources.now();
  const settledAtMs = group.hasMembers ? (history?.settledAtMs ?? -Infinity) : joinedAtMs;
  const positionOf = (entry: OffsetEntry): Position | undefined => {
    const { committed } = entry;
    if (committed === undefined || !isPosition(committed.offset)) return undefined;
    const habit = history?.habitOf(entry);
    const pauseMs = optionalMs(habit?.pauseMs(settledAtMs));
    return { offset: committed.offset, habit, pauseMs, unmovedMs: unmovedMsOf(group, committed, habit, now) };
  };
  let last: Position | undefined;
  for (const entry of entries) {
    const position = positionOf(entry);
    if (position !== undefined && (last === undefined || hasMovedLater(position, last))) last = position;
    yield 0.25;
  }
  if (last === undefined) return false;
  for (const entry of entries) {
    yield 0.25;
    const position = positionOf(entry);
    const lag = position && visitor.wantedLag(entry, position.offset);
    if (position === undefined || lag === undefined) continue;
    const { offset, habit, pauseMs, unmovedMs } = position;
    visitor.visit({
      topic: entry.topic,
      partition: entry.partition,
      offset,
      ...tenure,
      unmovedMs,
      memberUnmovedMs: Math.min(unmovedMs, last.unmovedMs),
      // A member that took long over its last batch may take as long over this partition's.
      pauseMs: pauseMs === undefined ? undefined : Math.max(pauseMs, last.pauseMs ?? 0),
      advance: habit?.advance ?? 0,
      isAutomatic: habit?.isAutomatic(joinedAtMs) ?? false,
      isRepeated: habit?.isRepeated ?? false,
      lag,
      waiting: undefined,
    });
  }
  return true;
}

/** Among the partitions of one commit, the busiest shows the member's habit best. */
function hasMovedLater(one: Position, other: Position): boolean {
  if (one.unmovedMs !== other.unmovedMs) return one.unmovedMs < other.unmovedMs;
  return (one.pauseMs ?? Infinity) < (other.pauseMs ?? Infinity);
}

function unmovedMsOf(group: Group, committed: CommittedOffset, habit: CommitHabit | undefined, now: Now): number {
  // An operator's reset is no member's commit, so the habit has not seen it.
  const wasReset = habit?.offset !== committed.offset && !group.hasMembers;
  if (habit !== undefined && !wasReset) return wholeMs(now.ms - habit.movedAtMs);
  return wholeMs(Math.min(now.ms - group.home.loadedAtMs, now.wallMs - Number(committed.commitWallMs)));
}

function isPosition(offset: Long): offset is number {
  return typeof offset === "number" && offset >= 0;
}

function* ownersOf(group: Group, { consumers }: ProgressSources): Iterable<Owner> {
  if (group.kind === "consumer")
    for (const member of Array.from(group.members.values())) {
      const topics = Array.from(assignmentOf(member.assigned), ([key, partitions]) => ({
        topic: nameOf(key),
        partitions,
      }));
      yield { member, sessionTimeoutMs: sessionTimeoutOf(consumers, group, member), topics };
    }
  if (group.kind === "classic" && group.hasConsumerProtocolType)
    for (const member of Array.from(group.members.values())) {
      const assignment =
        member.assignment.length > ASSIGNMENT_BYTES_MAX ? undefined : decodeAssignment(member.assignment);
      yield { member, sessionTimeoutMs: member.sessionTimeoutMs, topics: assignment?.assignedPartitions ?? [] };
    }
}

/** For how long the member has been alive in the group. */
function presentMs({ member, sessionTimeoutMs }: Owner, now: Now): number {
  const silentMs = now.ms - (member.expiresAtMs - sessionTimeoutMs);
  if (silentMs > Math.min(SILENT_MS, sessionTimeoutMs / 2)) return 0;
  return now.ms - (member.joinedAtMs ?? -Infinity);
}

function wholeMs(ms: number): number {
  return Math.max(0, Math.floor(ms));
}

function optionalMs(ms: number | undefined): number | undefined {
  return ms === undefined ? undefined : wholeMs(ms);
}
