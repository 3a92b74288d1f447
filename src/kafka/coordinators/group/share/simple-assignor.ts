import { assert, must } from "../../../../lib/assert.ts";
import { append, ascending, NO_PARTITIONS, type Assignment, type TopicKey } from "../consumer/assignment.ts";

export const SHARE_ASSIGNOR = "simple";

interface SharedPartition {
  readonly topic: TopicKey;
  readonly index: number;
  /** How many more members it takes. */
  freeSeats: number;
}

interface Assignee {
  readonly previous: readonly SharedPartition[];
  readonly partitions: Set<SharedPartition>;
}

/**
 * Assigns topics, given with their partition counts, to members that all subscribe to them. Each partition gets
 * ceil(members / partitions) members, and the members' loads differ by at most one. Within those rules, members keep what
 * they had. The result has the order of `previous`. Source of the rules: SimpleHomogeneousAssignmentBuilder at 4.4.0.
 */
export function assignShares(topics: ReadonlyMap<TopicKey, number>, previous: readonly Assignment[]): Assignment[] {
  const partitionCount = [...topics.values()].reduce((sum, count) => sum + count, 0);
  if (partitionCount === 0 || previous.length === 0) return previous.map(() => NO_PARTITIONS);
  const seatsEach = Math.ceil(previous.length / partitionCount);
  const byTopic = new Map<TopicKey, SharedPartition[]>();
  for (const [topic, count] of topics)
    for (let index = 0; index < count; index++) append(byTopic, topic, { topic, index, freeSeats: seatsEach });
  const members = previous.map((assignment): Assignee => ({
    previous: [...assignment].flatMap(([topic, indexes]) => indexes.flatMap((at) => byTopic.get(topic)?.[at] ?? [])),
    partitions: new Set(),
  }));

  const seats = seatsEach * partitionCount;
  const leastLoad = Math.floor(seats / members.length);
  for (const member of members) keepUpTo(member, leastLoad);
  let extraSeats = seats % members.length;
  for (const member of members) {
    if (extraSeats === 0) break;
    keepUpTo(member, leastLoad + 1);
    if (member.partitions.size > leastLoad) extraSeats--;
  }
  fillFreeSeats([...byTopic.values()].flat(), members, leastLoad);
  return members.map(assignmentOf);
}

function keepUpTo(member: Assignee, load: number): void {
  for (const partition of member.previous) {
    if (member.partitions.size >= load) return;
    if (partition.freeSeats > 0 && !member.partitions.has(partition)) seat(member, partition);
  }
}

/** Members below the least load take turns, which spreads each topic over them. The other seats go to one member each. */
function fillFreeSeats(partitions: readonly SharedPartition[], members: readonly Assignee[], leastLoad: number): void {
  const turns = members.filter((member) => member.partitions.size < leastLoad);
  let turn = 0;
  for (const partition of partitions) {
    const takesExtra = (member: Assignee): boolean =>
      member.partitions.size === leastLoad && !member.partitions.has(partition);
    while (partition.freeSeats > 0) {
      const member = must(turns[turn++] ?? members.find(takesExtra), "a member for a free seat");
      seat(member, partition);
      if (member.partitions.size < leastLoad) turns.push(member);
    }
  }
}

function seat(member: Assignee, partition: SharedPartition): void {
  assert(!member.partitions.has(partition), "a member gets the same partition twice");
  member.partitions.add(partition);
  partition.freeSeats--;
}

function assignmentOf({ partitions }: Assignee): Assignment {
  const assignment = new Map<TopicKey, number[]>();
  for (const { topic, index } of partitions) append(assignment, topic, index);
  for (const indexes of assignment.values()) indexes.sort(ascending);
  return assignment;
}
