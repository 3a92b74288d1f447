import type { TopicPartition } from "../../coordinators/transaction/types.ts";

/** Groups partitions as requests list them. */
export function byTopic(partitions: readonly TopicPartition[]): { name: string; partitions: number[] }[] {
  const topics = new Map<string, number[]>();
  for (const { topic, partition } of partitions) {
    const numbers = topics.get(topic);
    if (numbers === undefined) topics.set(topic, [partition]);
    else numbers.push(partition);
  }
  return Array.from(topics, ([name, numbers]) => ({ name, partitions: numbers }));
}
