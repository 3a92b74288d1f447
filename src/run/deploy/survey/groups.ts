import { GroupAdmin } from "../../../kafka/client/admin/group-admin.ts";
import type { KafkaClient } from "../../../kafka/client/kafka-client.ts";
import { GROUP_METADATA_TOPIC } from "../../../kafka/protocol/internal-topics.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { GroupList } from "../engine/group-types.ts";
import { withBrokers } from "./cluster-view.ts";
import type { ClusterView } from "./facts.ts";
import type { Reach } from "./reach.ts";

const UNLISTED: GroupList = { groups: [], isComplete: false };

export async function surveyGroups(reach: Reach, cluster: ClusterView): Promise<GroupList> {
  if (cluster.brokers.size === 0) return UNLISTED;
  return (await withBrokers(reach, cluster, listGroups).catch(ignoreOperational)) ?? UNLISTED;
}

/** Waits for coordinators that are loading. One that fails does not hide the groups of the others. */
export async function listGroups(client: KafkaClient): Promise<GroupList> {
  const { topics } = await client.metadata([GROUP_METADATA_TOPIC]);
  const coordinators = new Set(topics.flatMap(({ partitions }) => partitions.map(({ leaderId }) => leaderId)));
  const lists = await Promise.all(
    client.brokerIds.map((id) => new GroupAdmin(client).listOn(id).catch(ignoreOperational)),
  );
  const hasAllCoordinators = [...coordinators].every((id) => client.endpointOf(id) !== undefined);
  return { groups: lists.flatMap((list) => list ?? []), isComplete: hasAllCoordinators && !lists.includes(undefined) };
}
