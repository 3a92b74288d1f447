import type { ReplicaManager } from "../../../replication/replica-manager.ts";
import type { LeaderNews, MetadataCache } from "../../metadata/metadata-cache.ts";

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
