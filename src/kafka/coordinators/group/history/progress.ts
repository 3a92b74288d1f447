import { decodeAssignment } from "../../../protocol/consumer-protocol.ts";
import type { PartitionProgress } from "../../../protocol/group-activity/types.ts";
import type { TopicPartition } from "../../../protocol/topic-partition.ts";
import type { Steps } from "../../../../lib/async/steps.ts";
import type { Long } from "../../../../lib/bytes/long.ts";
import { assignmentOf, nameOf } from "../consumer/assignment.ts";
import type { ConsumerMember } from "../consumer/member.ts";
import { sessionTimeoutOf } from "../consumer/scope.ts";
import type { ConsumerEnvironment } from "../consumer/types.ts";
import type { Group } from "../group.ts";
import type { Member } from "../member.ts";
import type { Now } from "../types.ts";
import type { GroupHistory } from "./group-history.ts";
import { clipped, detailsOf } from "./occurrences.ts";

/** A member that has been silent for this long, or for half of its session, may have been killed. */
const SILENT_MS = 20_000;
/** An assignment is parsed in one step. */
const ASSIGNMENT_BYTES_MAX = 256 * 1024;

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

type Tenure = Pick<PartitionProgress, "memberId" | "clientId" | "host" | "ownedMs" | "goneMs">;

/** The partitions that have a committed offset, and have or last had a member, as far as the coordinator knows them. */
export function* progressOf(group: Group, sources: ProgressSources): Steps<PartitionProgress[]> {
  const all: PartitionProgress[] = [];
  for (const owner of ownersOf(group, sources)) {
    const { id, joinedAtMs = -Infinity } = owner.member;
    const { clientId, clientHost: host } = detailsOf(owner.member);
    const now = sources.now();
    const sinceMs = Math.max(group.home.loadedAtMs, sources.history?.settledAtMs ?? -Infinity);
    const ownedMs = wholeMs(Math.min(now.ms - sinceMs, presentMs(owner, now)));
    const tenure = { memberId: clipped(id), clientId: clipped(clientId), host, ownedMs, goneMs: undefined };
    let items = 1;
    for (const { topic, partitions } of owner.topics)
      for (const partition of partitions) {
        items++;
        const commits = commitsAt(group, sources, { topic, partition }, joinedAtMs);
        if (commits !== undefined) all.push({ ...commits, ...tenure });
      }
    yield items / 4;
  }
  return all.length > 0 || group.state === "Stable" ? all : yield* abandonedProgress(group, sources);
}

/** A consumer that hangs leaves its group after max.poll.interval.ms, and one that crashes is mostly absent. */
function* abandonedProgress(group: Group, sources: ProgressSources): Steps<PartitionProgress[]> {
  const abandonment = sources.history?.abandonment;
  if (abandonment === undefined) return [];
  const { memberId, clientId, host, atMs, membershipMs, topics } = abandonment;
  const joinedAtMs = membershipMs === undefined ? group.home.loadedAtMs : atMs - membershipMs;
  const times = { ownedMs: wholeMs(atMs - joinedAtMs), goneMs: wholeMs(sources.now().ms - atMs) };
  const all: PartitionProgress[] = [];
  for (const { topic, partition } of Array.from(group.offsets.entries())) {
    yield 0.25;
    const commits = topics.includes(topic) ? commitsAt(group, sources, { topic, partition }, joinedAtMs) : undefined;
    if (commits !== undefined) all.push({ ...commits, memberId, clientId, host, ...times });
  }
  return all;
}

/** Undefined if the partition has no committed offset. `joinedAtMs` is when its member joined. */
function commitsAt(
  group: Group,
  sources: ProgressSources,
  at: TopicPartition,
  joinedAtMs: number,
): Omit<PartitionProgress, keyof Tenure> | undefined {
  const committed = group.offsets.find(at.topic, at.partition)?.committed;
  if (committed === undefined || !isPosition(committed.offset)) return undefined;
  const { history } = sources;
  const now = sources.now();
  const habit = history?.habitOf(at);
  const sinceCommitMs = Math.min(now.ms - group.home.loadedAtMs, now.wallMs - Number(committed.commitWallMs));
  // An operator's reset is no member's commit, so the habit has not seen it.
  const wasReset = habit !== undefined && habit.offset !== committed.offset && !group.hasMembers;
  const settledAtMs = group.hasMembers ? (history?.settledAtMs ?? -Infinity) : joinedAtMs;
  return {
    ...at,
    offset: committed.offset,
    unmovedMs: wholeMs(habit === undefined || wasReset ? sinceCommitMs : now.ms - habit.movedAtMs),
    pauseMs: optionalMs(habit?.pauseMs(settledAtMs)),
    advance: habit?.advance ?? 0,
    isAutomatic: habit?.isAutomatic(joinedAtMs) ?? false,
    isRepeated: habit?.isRepeated ?? false,
    lag: 0,
    waiting: undefined,
  };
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
