import type { Logger } from "../../../host/log.ts";
import { must } from "../../../lib/assert.ts";
import { batchesOf } from "../../../lib/collections/lists.ts";
import { isOperational, plainMessage, toError } from "../../../lib/error.ts";
import type { GroupCoordinator } from "../../coordinators/group/group-coordinator.ts";
import { partitionName } from "../../log/files/names.ts";
import { isSameTopic } from "../../log/files/topic-identity.ts";
import type { PartitionLog } from "../../log/log.ts";
import type { LogManager } from "../../log/manager/log-manager.ts";
import { GROUP_METADATA_TOPIC } from "../../protocol/internal-topics.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { ZNODES_AT_ONCE } from "../../znodes/batches.ts";
import { readDeletionOrders, type DeletionOrder } from "../../znodes/deletion-orders.ts";
import { readInBatches, readTopicIdentities } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { getData, remove, sendAll, ZkCode, type Step } from "../../znodes/requests.ts";
import { decodePartitionState } from "../../znodes/topic.ts";
import { isOutage, type ZooKeeperSession } from "../../znodes/zookeeper-session.ts";

/** Carries out the deletions of topics that the controller has stored for this broker. See docs/internals/replication.md. */

export interface OrderedDeletionsOptions {
  readonly brokerId: number;
  readonly zookeeper: ZooKeeperSession;
  readonly logs: Pick<LogManager, "logs" | "get" | "wasRemoved" | "directories" | "deleteAll" | "assignments">;
  readonly replicas: Pick<ReplicaManager, "betweenRequests">;
  readonly groups: Pick<GroupCoordinator, "deletionMissed">;
  readonly log: Logger;
}

/**
 * Call at the controller's first request of each registration, by when it has stored all orders. Its next ones wait. After a
 * failure the orders stay for the next registration, and the logs are set aside meanwhile.
 */
export async function carryOutDeletions(options: OrderedDeletionsOptions): Promise<void> {
  try {
    await options.replicas.betweenRequests((drop) => carryOut(options, drop));
  } catch (error) {
    if (!isOperational(error)) throw error;
    if (!isOutage(error))
      options.log.warn("Failed to carry out the deletions of topics", { reason: plainMessage(toError(error)) });
  }
}

async function carryOut(options: OrderedDeletionsOptions, drop: (name: string) => Promise<void>): Promise<void> {
  const { brokerId, zookeeper, logs, log } = options;
  const { znodes, orders: all } = await zookeeper.run(readDeletionOrders(brokerId));
  if (znodes.length === 0) return;
  const current = await zookeeper.run(readTopicIdentities(all.map(({ topic }) => topic)));
  // The controller has yet to finish such a deletion, or it was withdrawn.
  const orders = all.filter(({ topic, identity }) => !isSameTopic(identity, current.get(topic)));
  noteOffsets(options, orders);

  const byTopic = Map.groupBy(orders, ({ topic }) => topic);
  const isOrdered = ({ topic, sideFiles }: PartitionLog): boolean =>
    byTopic.get(topic)?.some(({ identity }) => isSameTopic(sideFiles.state.identity, identity)) === true;
  const isUnknown = ({ topic, sideFiles }: PartitionLog): boolean =>
    byTopic.has(topic) && sideFiles.state.identity === undefined;
  const named = [...logs.logs].filter((one) => isOrdered(one) || isUnknown(one));
  const unneeded = await zookeeper.run(outsideIsr(brokerId, named));
  const [deleted, unknown] = [unneeded.filter(isOrdered), unneeded.filter(isUnknown)];
  for (const { name } of unneeded) await drop(name);
  // A checkpoint that still lists a missing log would make a new topic of the name look lost.
  const isMissing = ({ topic, partition }: TopicPartition): boolean =>
    logs.get(topic, partition) === undefined && logs.wasRemoved(partitionName(topic, partition));
  const missing = await zookeeper.run(outsideIsr(brokerId, orders.flatMap(partitionsOf).filter(isMissing)));
  const names = [...deleted, ...missing].map(({ topic, partition }) => partitionName(topic, partition));
  let isComplete = (await logs.deleteAll(names)).size === 0;
  for (const { name } of unknown) if (!(await logs.assignments.setAside(name, "unknown"))) isComplete = false;
  if (orders.length > 0)
    log.info("Deleted the topics that were deleted while this broker was down", {
      topics: [...byTopic.keys()],
      logs: deleted.length,
    });
  // A failed log directory may come back with such logs.
  if (!isComplete || logs.directories.some(({ failure }) => failure !== undefined)) return;
  for (const batch of batchesOf(znodes, ZNODES_AT_ONCE))
    await zookeeper.run(sendAll(batch.map((path) => remove(path))));
}

/**
 * Where this broker is in sync with a new topic of the name, a missing log may be that one's. And Apache Kafka may have put that
 * one's records into the old log.
 */
function* outsideIsr<L extends TopicPartition>(brokerId: number, logs: readonly L[]): Step<L[]> {
  const pathOf = ({ topic, partition }: L): string => paths.partitionState(topic, partition);
  const replies = yield* readInBatches(logs.map((log) => getData(pathOf(log))));
  return logs.filter((log, index) => {
    const { code, data } = must(replies[index], "reply");
    return code === ZkCode.NO_NODE || !decodePartitionState(pathOf(log), data, 0).isr.includes(brokerId);
  });
}

/** The groups' offsets of these topics go when this broker next coordinates them. */
function noteOffsets({ logs, groups }: OrderedDeletionsOptions, orders: readonly DeletionOrder[]): void {
  for (const index of new Set(orders.flatMap(({ offsetsEpochs }) => [...offsetsEpochs.keys()]))) {
    const log = logs.get(GROUP_METADATA_TOPIC, index);
    if (log === undefined) continue;
    const byEnd = Map.groupBy(orders, ({ offsetsEpochs }) => endOfEpoch(log, offsetsEpochs.get(index) ?? -1));
    for (const [end, some] of byEnd) if (end > 0) groups.deletionMissed(log, some.flatMap(partitionsOf), end);
  }
}

function endOfEpoch(log: PartitionLog, epoch: number): number {
  return epoch >= (log.latestEpoch ?? 0) ? log.endOffset : (log.endOffsetForEpoch(epoch)?.endOffset ?? 0);
}

function partitionsOf({ topic, partitions }: DeletionOrder): TopicPartition[] {
  return Array.from({ length: partitions }, (_, partition) => ({ topic, partition }));
}
