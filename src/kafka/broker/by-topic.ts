/** Groups items as messages list them: by topic, in the order of first appearance. */
export function byTopic<T extends { readonly topic: string }, P>(
  items: readonly T[],
  toPartition: (item: T, index: number) => P,
): { name: string; partitions: P[] }[] {
  const topics = new Map<string, P[]>();
  for (const [index, item] of items.entries()) {
    const partitions = topics.get(item.topic) ?? [];
    topics.set(item.topic, partitions);
    partitions.push(toPartition(item, index));
  }
  return Array.from(topics, ([name, partitions]) => ({ name, partitions }));
}
