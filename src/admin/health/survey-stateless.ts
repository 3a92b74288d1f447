import { paths } from "../../kafka/znodes/paths.ts";
import { decodeTopic } from "../../kafka/znodes/topic.ts";
import type { PartitionDescription } from "../../kafka/client/admin/cluster-admin.ts";
import { forEach } from "../../lib/async/for-each.ts";
import { ignoreCodes } from "../../lib/error.ts";
import type { ToolSession } from "../zookeeper/tool-session.ts";
import type { TopicFacts } from "./facts.ts";

/**
 * A new partition gets its first state when one of its replicas runs. Until then the brokers' metadata omits it, and only its
 * topic's znode shows it.
 */

export type StrandedPartitions = ReadonlyMap<string, readonly PartitionDescription[]>;

const READS_AT_ONCE = 500;

/** By topic, the partitions that have no replica on a registered broker. */
export async function readStranded(
  client: ToolSession,
  chroot: string,
  registered: readonly number[],
): Promise<StrandedPartitions> {
  const namesIn = async (path: string): Promise<readonly string[]> => {
    const listed = await client.getChildren(chroot + path);
    return listed.ok ? listed.value.children : [];
  };
  const [topics, deleted] = await Promise.all([namesIn(paths.topics), namesIn(paths.deleteTopics)]);
  const stranded = new Map<string, PartitionDescription[]>();
  const readTopic = async (topic: string): Promise<void> => {
    const node = await client.getData(chroot + paths.topic(topic));
    if (!node.ok) return;
    const partitions = [...decodeTopic(topic, node.value.data).partitions]
      .filter(([, { replicas }]) => !replicas.some((id) => registered.includes(id)))
      .map(([index, { replicas }]) => ({ index, leader: -1, replicas, isr: [], adding: [], removing: [] }));
    if (partitions.length > 0 && !deleted.includes(topic)) stranded.set(topic, partitions);
  };
  await forEach(topics, READS_AT_ONCE, (topic) => readTopic(topic).catch(ignoreCodes("ERR_ZNODE")));
  return stranded;
}

/** Adds those that the metadata omits. */
export function withStateless(topics: readonly TopicFacts[], stranded: StrandedPartitions): readonly TopicFacts[] {
  const byName = new Map(topics.map((topic) => [topic.name, topic]));
  for (const [name, partitions] of stranded) {
    const topic = byName.get(name) ?? { name, minInsyncReplicas: undefined, partitions: [] };
    const listed = new Set(topic.partitions.map(({ index }) => index));
    const all = [...topic.partitions, ...partitions.filter(({ index }) => !listed.has(index))];
    byName.set(name, { ...topic, partitions: all.toSorted((a, b) => a.index - b.index) });
  }
  return [...byName.values()];
}
