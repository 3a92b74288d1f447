import { alterPartitionReassignments } from "../../src/kafka/protocol/messages/alter-partition-reassignments.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { orUndefined } from "../kafka/client.ts";
import type { Site } from "./site.ts";

/** Moves a partition to these brokers, and waits until the move has ended. */
export function reassign(site: Site, { topic, partition }: TopicPartition, replicas: readonly number[]): Promise<void> {
  const { admin } = site;
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, replicas }] }];
  const move = async (): Promise<void> => {
    for (; ; await admin.pause(200)) {
      const described = await orUndefined(admin.describe(admin.anyBroker(), [topic]));
      const now = described?.topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition);
      if (now?.replicaNodes.join() === replicas.join()) return;
      await orUndefined(admin.send(admin.controllerId, alterPartitionReassignments, 0, { timeoutMs: 2000, topics }));
    }
  };
  return site.convergence.within("a reassignment ends", move(), () => topic);
}
