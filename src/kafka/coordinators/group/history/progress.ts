import { decodeAssignment } from "../../../protocol/consumer-protocol.ts";
import type { PartitionProgress } from "../../../protocol/group-activity/types.ts";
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

/** The partitions that have a committed offset and a member, as far as the coordinator knows them. */
export function* progressOf(group: Group, sources: ProgressSources): Steps<PartitionProgress[]> {
  const { history } = sources;
  if (!group.hasMembers) return yield* abandonedProgress(group, sources);
  const all: PartitionProgress[] = [];
  for (const owner of ownersOf(group, sources)) {
    const { clientId, clientHost: host } = detailsOf(owner.member);
    const names = { memberId: clipped(owner.member.id), clientId: clipped(clientId), host };
    const now = sources.now();
    const settledAtMs = history?.settledAtMs ?? -Infinity;
    const loadedMs = now.ms - group.home.loadedAtMs;
    const ownedMs = wholeMs(Math.min(loadedMs, now.ms - settledAtMs, presentMs(owner, now)));
    let items = 1;
    for (const { topic, partitions } of owner.topics)
      for (const partition of partitions) {
        items++;
        const committed = group.offsets.find(topic, partition)?.committed;
        if (committed === undefined || !isPosition(committed.offset)) continue;
        const habit = history?.habitOf({ topic, partition });
        const sinceCommitMs = Math.min(loadedMs, now.wallMs - Number(committed.commitWallMs));
        all.push({
          topic,
          partition,
          offset: committed.offset,
          ...names,
          unmovedMs: wholeMs(habit === undefined ? sinceCommitMs : now.ms - habit.movedAtMs),
          ownedMs,
          goneMs: undefined,
          pauseMs: optionalMs(habit?.pauseMs(settledAtMs)),
          firstPauseMs: (habit?.committedAtMs ?? -Infinity) > settledAtMs ? optionalMs(habit?.firstPauseMs) : undefined,
          isRepeated: habit?.isRepeated ?? false,
          waiting: undefined,
        });
      }
    yield items / 4;
  }
  return all;
}

/** A consumer that hangs leaves its group after max.poll.interval.ms. Its partitions are those in which it committed. */
function* abandonedProgress(group: Group, sources: ProgressSources): Steps<PartitionProgress[]> {
  const { history } = sources;
  if (history?.abandonment === undefined) return [];
  const { memberId, clientId, host, atMs, membershipMs } = history.abandonment;
  const joinedAtMs = membershipMs === undefined ? group.home.loadedAtMs : atMs - membershipMs;
  const nowMs = sources.now().ms;
  const all: PartitionProgress[] = [];
  for (const { topic, partition, committed } of Array.from(group.offsets.entries())) {
    yield 0.25;
    const habit = history.habitOf({ topic, partition });
    // An operator may have reset the offset since.
    if (habit === undefined || habit.committedAtMs < joinedAtMs || habit.offset !== committed?.offset) continue;
    if (!isPosition(habit.offset)) continue;
    all.push({
      topic,
      partition,
      offset: habit.offset,
      memberId,
      clientId,
      host,
      unmovedMs: wholeMs(nowMs - habit.movedAtMs),
      ownedMs: wholeMs(atMs - joinedAtMs),
      goneMs: wholeMs(nowMs - atMs),
      pauseMs: optionalMs(habit.pauseMs(joinedAtMs)),
      firstPauseMs: optionalMs(habit.firstPauseMs),
      isRepeated: habit.isRepeated,
      waiting: undefined,
    });
  }
  return all;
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
