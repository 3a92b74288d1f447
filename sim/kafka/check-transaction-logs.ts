import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { must } from "../../src/lib/assert.ts";
import { readFetched, type ConsumedRecord, type FetchedBytes } from "../../src/kafka/client/fetch/fetched-batches.ts";
import { partitionName, segmentFileName, stageSuffix } from "../../src/kafka/log/files/names.ts";
import { TxnIndex, type AbortedTxn } from "../../src/kafka/log/indexes/txn-index.ts";
import type { PartitionLog } from "../../src/kafka/log/log.ts";
import { TRANSACTION_STATE_TOPIC } from "../../src/kafka/protocol/internal-topics.ts";
import { filesOfNode, type StoredFiles } from "../stored-files.ts";
import { Violation } from "../zookeeper/violation.ts";
import type { ClusterWorld } from "./cluster-world.ts";
import { swapInProgress, storedLogs } from "./stored-logs.ts";

// Checks the transactional workload's logs on each replica's disk. Invariants:
// 1. Every batch can be read.
// 2. Compaction eventually removes aborted and superseded records.
// 3. All replicas of __transaction_state hold the same last state for each transactional id.

export interface ReplicaRecords {
  readonly broker: string;
  /** The data records in its files. */
  readonly all: readonly ConsumedRecord[];
  /** Those that its transaction index does not mark as aborted. */
  readonly committed: readonly ConsumedRecord[];
}

/** Reads a partition from the disk of every running replica. No write may be in progress. */
export function replicasOf(cluster: ClusterWorld, { topic, partition }: TopicPartition): ReplicaRecords[] {
  const name = partitionName(topic, partition);
  return cluster.brokerIds.flatMap((id) => {
    const log = cluster.running(id)?.partitions.find((one) => one.topic === topic && one.partition === partition)?.log;
    if (log === undefined) return [];
    const { broker, bytes } = must(storedLogs(filesOfNode(cluster.node(id)), (one) => one === name).get(name), name);
    const read = (aborted: FetchedBytes["aborted"]): readonly ConsumedRecord[] => {
      const { records, problem } = readFetched({ topic, partition, bytes, from: 0, aborted });
      if (problem !== undefined) throw new Violation("logs are intact", `${name} of ${broker}: ${problem}`);
      return records;
    };
    const indexed = log.abortedTransactions(0, log.endOffset) ?? storedAborts(filesOfNode(cluster.node(id)), log);
    return [{ broker, all: read(undefined), committed: read(indexed) }];
  });
}

function storedAborts(files: StoredFiles, { directory, segments }: PartitionLog): AbortedTxn[] {
  const found: AbortedTxn[] = [];
  for (const { baseOffset, stage } of segments) {
    const bytes = files.read(`${directory}/${segmentFileName(baseOffset, "txnindex")}${stageSuffix(stage)}`);
    if (bytes !== undefined) new TxnIndex(bytes).collectFromTail(0, Infinity, found);
  }
  return found;
}

/** Names a record below `endOffset` that compaction has yet to remove: one that is aborted or superseded there. */
export function garbageIn(cluster: ClusterWorld, at: TopicPartition, endOffset: number): string | undefined {
  if (cluster.brokers.some((node) => swapInProgress(filesOfNode(node)) !== undefined)) return "a cleaning";
  for (const { broker, all, committed } of replicasOf(cluster, at)) {
    const isBelow = ({ offset }: ConsumedRecord): boolean => offset < endOffset;
    const last = new Map(committed.filter(isBelow).map(({ key, offset }) => [String(key), offset]));
    const garbage = all.filter(isBelow).find(({ key, offset }) => last.get(String(key)) !== offset);
    if (garbage !== undefined) return `${broker} still has offset ${garbage.offset} of ${at.topic}`;
  }
  return undefined;
}

/** Invariant 3, however differently the replicas are compacted. */
export function checkCoordinatorLogs(cluster: ClusterWorld): void {
  const hosted = cluster.brokerIds.flatMap((id) => cluster.running(id)?.partitions ?? []);
  const partitions = hosted.filter(({ topic, isLeader }) => topic === TRANSACTION_STATE_TOPIC && isLeader);
  for (const at of partitions) {
    const states = replicasOf(cluster, at).map(({ broker, all }) => {
      const last = new Map(all.map(({ key, value }) => [key?.toString("hex"), value?.toString("hex")]));
      return {
        broker,
        text: Array.from(last, (entry) => entry.join("="))
          .toSorted()
          .join(" "),
      };
    });
    if (new Set(states.map(({ text }) => text)).size > 1)
      throw new Violation("replicas of the transaction log agree", JSON.stringify(states));
  }
}
