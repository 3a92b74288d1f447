import { ZERO_UUID } from "../../../../codec/model.ts";

/**
 * A topic's id followed by its name. Members of the consumer protocol know topics by id, while classic members and
 * offsets use the name. A topic that is deleted and created again has another key.
 */
export type TopicKey = string;

export function topicKey(id: string, name: string): TopicKey {
  return id + name;
}

export function idOf(topic: TopicKey): string {
  return topic.slice(0, ZERO_UUID.length);
}

export function nameOf(topic: TopicKey): string {
  return topic.slice(ZERO_UUID.length);
}

/** Partitions in ascending order. No list is empty. */
export type Assignment = ReadonlyMap<TopicKey, readonly number[]>;

export const NO_PARTITIONS: Assignment = new Map();

/** Partitions that a member holds, each with the epoch in which it was given to the member. No inner map is empty. */
export type Holdings = Map<TopicKey, Map<number, number>>;

export function hold(holdings: Holdings, topic: TopicKey, partition: number, epoch: number): void {
  const partitions = holdings.get(topic);
  if (partitions === undefined) holdings.set(topic, new Map([[partition, epoch]]));
  else partitions.set(partition, epoch);
}

export function assignmentOf(...all: readonly Holdings[]): Assignment {
  const assignment = new Map<TopicKey, number[]>();
  for (const holdings of all)
    for (const [topic, partitions] of holdings)
      assignment.set(topic, [...(assignment.get(topic) ?? []), ...partitions.keys()].toSorted(ascending));
  return assignment;
}

export function ascending(a: number, b: number): number {
  return a - b;
}

export function isSameAssignment(one: Assignment, other: Assignment): boolean {
  if (one.size !== other.size) return false;
  for (const [topic, partitions] of one) {
    const others = other.get(topic);
    if (others?.length !== partitions.length || partitions.some((each, at) => each !== others[at])) return false;
  }
  return true;
}

/** Adds `item` to the list under `key`. */
export function append<K, V>(lists: Map<K, V[]>, key: K, item: V): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}
