import { runSteps, type Steps } from "../../lib/async/steps.ts";

/** Groups items as messages list them: by topic, in the order of first appearance. */
export function byTopic<T extends { readonly topic: string }, P>(
  items: readonly T[],
  toPartition: (item: T, index: number) => P,
): { name: string; partitions: P[] }[] {
  return runSteps(byTopicInSteps(items, toPartition));
}

export function* byTopicInSteps<T extends { readonly topic: string }, P>(
  items: readonly T[],
  toPartition: (item: T, index: number) => P,
): Steps<{ name: string; partitions: P[] }[]> {
  const topics = new Map<string, { name: string; partitions: P[] }>();
  for (const [index, item] of items.entries()) {
    const topic = topics.get(item.topic) ?? { name: item.topic, partitions: [] };
    topics.set(item.topic, topic);
    topic.partitions.push(toPartition(item, index));
    yield 0.5;
  }
  return [...topics.values()];
}
