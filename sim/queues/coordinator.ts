import { groupPartition } from "../../src/kafka/coordinators/group/group-core.ts";
import { GROUP_METADATA_TOPIC } from "../../src/kafka/protocol/internal-topics.ts";
import { DeliveryState, type SharePartitionKey } from "../../src/kafka/protocol/share-state.ts";
import { maxOf } from "../../src/lib/collections/lists.ts";
import type { Harness } from "../kafka/harness.ts";

/** Looks into the coordinators of share groups. */
export class Coordinators {
  readonly #harness: Harness;
  readonly #offsetsPartitions: number;

  constructor(harness: Harness, offsetsPartitions: number) {
    this.#harness = harness;
    this.#offsetsPartitions = offsetsPartitions;
  }

  /** The broker that coordinates the group in the newest epoch that any running broker knows. */
  of(groupId: string): number | undefined {
    const home = groupPartition(groupId, this.#offsetsPartitions);
    const replicas = this.#harness.convergence.running.flatMap(({ id, partitions }) =>
      partitions
        .filter(({ topic, partition }) => topic === GROUP_METADATA_TOPIC && partition === home)
        .map((replica) => ({ id, replica })),
    );
    const newest = maxOf(replicas.map(({ replica }) => replica.leaderEpoch));
    return replicas.find(({ replica }) => replica.isLeader && replica.leaderEpoch === newest)?.id;
  }

  /** Whether the stored state has the offset as finished or dropped. Undefined if no coordinator can tell now. */
  hasFinished(key: SharePartitionKey, offset: number): boolean | undefined {
    const { cluster, convergence } = this.#harness;
    const broker = this.of(key.groupId);
    // A broker that has just died may have been a newer coordinator.
    if (broker === undefined || convergence.running.length < cluster.brokers.length) return undefined;
    const state = cluster.running(broker)?.groups.core.shares.read(key);
    if (typeof state !== "object") return undefined;
    const batch = [...state.stateBatches].find(
      ({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset,
    );
    if (batch?.awaitedLetter !== undefined) return true;
    return offset < state.startOffset || batch?.deliveryState === DeliveryState.finished;
  }
}
