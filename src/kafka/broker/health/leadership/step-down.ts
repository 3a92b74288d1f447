import { must } from "../../../../lib/assert.ts";
import { batchesOf } from "../../../../lib/collections/lists.ts";
import type { Partition } from "../../../replication/partition.ts";
import type { ReplicaManager } from "../../../replication/replica-manager.ts";
import { paths } from "../../../znodes/paths.ts";
import { getData, sendAfterSync } from "../../../znodes/requests.ts";
import { decodePartitionState } from "../../../znodes/topic.ts";
import type { ZooKeeperSession } from "../../../znodes/zookeeper-session.ts";
import type { LeaderNews, MetadataCache } from "../../metadata/metadata-cache.ts";

const READS_AT_ONCE = 1000;

interface Roles {
  readonly brokerId: number;
  readonly metadata: MetadataCache;
  readonly replicas: ReplicaManager;
}

/** Stops leading the partitions that have a successor, and sends their clients there. */
export function stepDown(
  { brokerId, metadata, replicas }: Roles,
  news: readonly LeaderNews[],
  controllerId: number,
): void {
  // A partition that has no other leader is served here for as long as clients come.
  const elsewhere = news.filter(({ leader }) => leader >= 0 && leader !== brokerId);
  metadata.learn(elsewhere, controllerId);
  for (const { topic, partition, leaderEpoch } of elsewhere) replicas.stepDown(topic, partition, leaderEpoch);
}

/** Steps down where a partition's state in ZooKeeper names another leader. Rejects with ZooKeeper's errors. */
export async function stepDownIfReplaced(
  roles: Roles & { readonly zookeeper: ZooKeeperSession },
  partitions: readonly Partition[],
): Promise<void> {
  const pathOf = ({ topic, partition }: Partition): string => paths.partitionState(topic, partition);
  for (const batch of batchesOf(partitions, READS_AT_ONCE)) {
    const replies = await roles.zookeeper.run(sendAfterSync(batch.map((each) => getData(pathOf(each)))));
    const states = batch.flatMap((each, index) => {
      const { data, stat } = must(replies[index], "reply");
      // The name of a replica that has stopped meanwhile may be another topic's.
      if (stat === undefined || !each.isLeader) return [];
      const { topic, partition } = each;
      return [{ topic, partition, ...decodePartitionState(pathOf(each), data, stat.version) }];
    });
    stepDown(roles, states, -1);
  }
}
