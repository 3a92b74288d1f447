import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
import { grouped } from "../../../lib/collections/lists.ts";
import { someOf } from "../../../lib/text/wording.ts";
import type { Manifest, TopicCopy } from "../format/manifest.ts";
import type { Transfer } from "../transfer.ts";
import { readZooKeeperOffsets, type ZooKeeperOffsets } from "../zookeeper-offsets.ts";
import { orFailure } from "./attempts.ts";

/** Must come before the cut, so that the cut has all that these groups wrote. Undefined if the earlier offsets stay. */
export async function readZooKeeperGroups(
  transfer: Transfer,
  manifest: Manifest,
): Promise<ZooKeeperOffsets | undefined> {
  const { zookeeper, topics } = transfer.options;
  const hasEarlier = manifest.topics.some((copy) => copy.retiredMs === undefined && copy.zookeeperGroups !== undefined);
  const failure = "The offsets that consumers keep in ZooKeeper were not copied";
  if (zookeeper === undefined) {
    if (hasEarlier) transfer.warn(`${failure}, and the earlier ones are kept. Add --zookeeper.`);
    return undefined;
  }
  const found = await orFailure(zookeeper.run(inCluster(manifest.clusterId, readZooKeeperOffsets(topics))));
  if (found instanceof Error) {
    // Few clusters have any, and the backups of the others must not fail for them.
    if (hasEarlier) transfer.problems.push(`${failure}, and the earlier ones are kept: ${found.message}.`);
    else transfer.warn(`${failure}, if there are any: ${found.message}.`);
    return undefined;
  }
  if (found.hidden.size > 0)
    transfer.warn(`${failure} for ${someOf([...found.hidden])}. Let this user read their znodes in /consumers.`);
  return found;
}

/** Like `stageOffsets`: no group moves forwards until the returned function is called. */
export function stageZooKeeperGroups(copies: readonly TopicCopy[], found: ZooKeeperOffsets | undefined): () => void {
  if (found === undefined) return () => undefined;
  const byTopic = grouped(
    found.offsets.filter(({ group }) => !found.hidden.has(group)),
    ({ topic }) => topic,
  );
  const keyOf = ({ group, partition }: { group: string; partition: number }): string => `${partition} ${group}`;
  const staged = copies.map((copy) => {
    const { zookeeperGroups: stored = [] } = copy;
    const earlier = new Map(stored.map((one) => [keyOf(one), one.offset]));
    const all = [...stored.filter(({ group }) => found.hidden.has(group)), ...(byTopic.get(copy.name) ?? [])]
      .filter(({ partition }) => partition < copy.partitions.length)
      .map(({ group, partition, offset }) => ({ group, partition, offset }));
    const accepted = all.length === 0 ? undefined : all;
    copy.zookeeperGroups = accepted?.map((one) => ({
      ...one,
      offset: Math.min(one.offset, earlier.get(keyOf(one)) ?? 0),
    }));
    return { copy, accepted };
  });
  return () => {
    for (const { copy, accepted } of staged) copy.zookeeperGroups = accepted;
  };
}
