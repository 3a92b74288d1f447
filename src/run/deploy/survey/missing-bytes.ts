import { outOfSync } from "../../../admin/health/predicates.ts";
import { partitionName } from "../../../admin/partitions.ts";
import { replicasOn } from "../../../kafka/client/admin/log-dirs.ts";
import type { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { Broker } from "../cluster-file/brokers.ts";
import { withBrokers } from "./cluster-view.ts";
import { commonView, type ClusterView } from "./facts.ts";
import type { Reach } from "./reach.ts";

/** How much the replicas on `brokers` that are out of sync have yet to copy. Undefined if nothing, or if a broker does not tell. */
export async function missingBytes(
  reach: Reach,
  cluster: ClusterView,
  brokers: readonly Broker[],
): Promise<number | undefined> {
  const awaited = new Set(brokers.map(({ id }) => id));
  const copies = (commonView(cluster)?.topics ?? []).flatMap(({ name: topic, partitions }) =>
    partitions.flatMap((one) =>
      outOfSync(one)
        .filter((follower) => awaited.has(follower) && awaited.has(one.leader))
        .map((follower) => ({ name: partitionName({ topic, partition: one.index }), leader: one.leader, follower })),
    ),
  );
  if (copies.length === 0) return undefined;
  const ids = [...new Set(copies.flatMap(({ leader, follower }) => [leader, follower]))];
  const sizes = await withBrokers(
    reach,
    cluster,
    async (client) => new Map(await Promise.all(ids.map(async (id) => [id, await sizesOn(client, id)] as const))),
  ).catch(ignoreOperational);
  if (sizes === undefined) return undefined;
  let bytes = 0;
  for (const { name, leader, follower } of copies)
    bytes += Math.max(0, (sizes.get(leader)?.get(name) ?? 0) - (sizes.get(follower)?.get(name) ?? 0));
  return bytes > 0 ? bytes : undefined;
}

async function sizesOn(client: KafkaClient, broker: number): Promise<Map<string, number>> {
  const replicas = await replicasOn(client, broker, { retryTimeoutMs: 0 });
  return new Map(replicas.filter(({ isFuture }) => !isFuture).map((one) => [partitionName(one), one.bytes]));
}
