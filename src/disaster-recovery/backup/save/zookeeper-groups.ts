import { inCluster } from "../../../kafka/znodes/in-cluster.ts";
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
  const { zookeeper, topics, feedsStandby } = transfer.options;
  const hasEarlier = manifest.topics.some((copy) => copy.retiredMs === undefined && copy.zookeeperGroups !== undefined);
  const failure = "The offsets that consumers keep in ZooKeeper were not copied";
  if (zookeeper === undefined) {
    if (hasEarlier) transfer.warn(`${failure}, and the earlier ones are kept. They need access to ZooKeeper.`);
    return undefined;
  }
  const found = await orFailure(zookeeper.run(inCluster(manifest.clusterId, readZooKeeperOffsets(topics))));
  if (found instanceof Error) {
    const line = `${failure}, ${hasEarlier ? "and the earlier ones are kept" : "if there are any"}: ${found.message}.`;
    // A backup's records stay restorable without them.
    if (hasEarlier && feedsStandby === true) transfer.problems.push(line);
    else transfer.warn(line);
    return undefined;
  }
  if (found.hidden.size > 0)
    transfer.warn(`${failure} for ${someOf([...found.hidden])}. Let this user read their znodes in /consumers.`);
  return found;
}

/** Like `stageOffsets`: no group moves forwards until the returned function is called. */
export function stageZooKeeperGroups(copies: readonly TopicCopy[], found: ZooKeeperOffsets | undefined): () => void {
  if (found === undefined) return () => undefined;
  const byTopic = Map.groupBy(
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
