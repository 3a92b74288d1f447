import { decodeAssignment } from "../../../protocol/consumer-protocol.ts";
import type { PartitionProgress } from "../../../protocol/group-activity/types.ts";
import type { Steps } from "../../../../lib/async/steps.ts";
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

/** The partitions that have both a member and a committed offset, as far as the coordinator knows them. */
export function* progressOf(group: Group, sources: ProgressSources): Steps<PartitionProgress[]> {
  const { history } = sources;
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
        const offset = Number(committed?.offset ?? -1);
        if (committed === undefined || offset < 0 || !Number.isSafeInteger(offset)) continue;
        const habit = history?.habitOf({ topic, partition });
        const sinceCommitMs = Math.min(loadedMs, now.wallMs - Number(committed.commitWallMs));
        all.push({
          topic,
          partition,
          offset,
          ...names,
          unmovedMs: wholeMs(habit === undefined ? sinceCommitMs : now.ms - habit.movedAtMs),
          ownedMs,
          pauseMs: optionalMs(habit?.pauseMs(settledAtMs)),
          isRepeated: habit?.isRepeated ?? false,
          waiting: undefined,
        });
      }
    yield items / 4;
  }
  return all;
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
