import { paths } from "../../znodes/paths.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import type { MetadataCache } from "../metadata/metadata-cache.ts";

/** An even sample shows progress as well as all partitions would, without adding to ZooKeeper's load. */
const WATCHED_PARTITIONS_MAX = 100;

/**
 * Calls `progressed` at each sign that a controller is at work: a metadata update, or a write to the state of one of
 * `partitions`. A controller sends nothing until it has written all states, which can take long. Returns a function
 * that ends the calls.
 */
export function watchHandOver(
  { zookeeper, metadata }: { readonly zookeeper: ZooKeeperSession; readonly metadata: MetadataCache },
  partitions: readonly { readonly topic: string; readonly partition: number }[],
  progressed: () => void,
): () => void {
  let isWatching = true;
  const notify = (): boolean => {
    if (isWatching) progressed();
    return !isWatching;
  };
  metadata.watch(notify);
  const replicated = partitions.filter(
    ({ topic, partition }) => metadata.partition(topic, partition)?.replicas.length !== 1,
  );
  const stride = Math.ceil(replicated.length / WATCHED_PARTITIONS_MAX);
  for (const [index, { topic, partition }] of replicated.entries())
    if (index % stride === 0) void zookeeper.client.exists(paths.partitionState(topic, partition), notify);
  return () => {
    isWatching = false;
  };
}
