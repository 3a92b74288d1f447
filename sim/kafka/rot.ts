import type { SimNode } from "../../src/host/sim/node.ts";
import { partitionName, segmentFileName } from "../../src/kafka/log/files/names.ts";
import { batchLastOffset, isBatchChecksumValid, wholeBatchSize } from "../../src/kafka/records/batch.ts";
import { must } from "../../src/lib/assert.ts";
import { filesOfNode } from "../stored-files.ts";
import { LOG_DIRECTORY, type ClusterWorld } from "./cluster-world.ts";
import { segmentsIn } from "./stored-logs.ts";

/** The base offset, the length and the leader epoch precede it. */
const MAGIC_AT = 16;
const LEADER_EPOCH_AT = 12;
const LEADER_EPOCH_BYTES = 4;
const RECORDS_AT = 61;

interface TopicPartition {
  readonly topic: string;
  readonly partition: number;
}

export interface RotOptions extends TopicPartition {
  /** Brokers may lose power, so only a flushed copy is safe. */
  readonly synced: boolean;
  /** The broker is killed in the same moment. */
  readonly crashes: boolean;
  readonly dice: readonly [batch: number, byte: number];
}

interface StoredBatch {
  readonly path: string;
  readonly baseOfSegment: number;
  readonly position: number;
  readonly bytes: Buffer;
  readonly lastOffset: number;
}

/** Any partition of the topics. A third of the time it is the first, at whose leader other faults aim. */
export function choosePartition(cluster: ClusterWorld, topics: readonly string[], die: number): TopicPartition {
  const hosted = cluster.brokerIds
    .flatMap((id) => cluster.running(id)?.partitions ?? [])
    .filter(({ topic }) => topics.includes(topic));
  const chosen = die % 3 === 0 ? undefined : hosted[Math.floor(die / 3) % hosted.length];
  return { topic: chosen?.topic ?? must(topics[0], "topic"), partition: chosen?.partition ?? 0 };
}

/**
 * Flips a bit in a committed batch of the partition, in any segment, provided that another replica has the batch
 * intact. Undefined if there is no such batch.
 *
 * If the broker crashes and its recovery will read the segment, the bit may be anywhere but in the leader epoch, which
 * nothing protects, and the cluster must heal by itself. Otherwise it is in the records, and only a read from the file
 * finds it. The returned function undoes such a flip if nothing has read it.
 */
export function rotBatch(cluster: ClusterWorld, node: SimNode, options: RotOptions): (() => void) | undefined {
  const { topic, partition, crashes, dice } = options;
  const name = partitionName(topic, partition);
  const copies = intactCopies(cluster, node, options);
  const batches = batchesOf(node, name).filter(({ lastOffset, bytes }) =>
    copies.some((copy) => copy.get(lastOffset)?.equals(bytes) === true),
  );
  if (batches.length === 0) return undefined;
  // Half of the flips are near the end, where damage is hardest to tell from a torn write.
  const among = dice[0] % 2 === 0 ? batches.length : Math.min(3, batches.length);
  const batch = must(batches.at(-1 - ((dice[0] >>> 1) % among)), "batch");
  const { path, position, bytes } = batch;
  const files = filesOfNode(node);
  const checkpoint = files.read(`${LOG_DIRECTORY}/recovery-point-offset-checkpoint`)?.toString() ?? "";
  const recoveryPoint = Number(new RegExp(`^${topic} ${partition} (\\d+)$`, "m").exec(checkpoint)?.[1] ?? 0);
  const nextBase = segmentsIn(files, name).find((base) => base > batch.baseOfSegment) ?? Infinity;
  const recovered = crashes && nextBase > recoveryPoint;
  const headerByte = (dice[1] >>> 1) % (RECORDS_AT - LEADER_EPOCH_BYTES);
  const byte =
    recovered && dice[1] % 2 === 0
      ? headerByte + (headerByte >= LEADER_EPOCH_AT ? MAGIC_AT - LEADER_EPOCH_AT : 0)
      : RECORDS_AT + ((dice[1] >>> 1) % (bytes.length - RECORDS_AT));
  node.disk.corrupt(path, position + byte);
  cluster.rotted.add(name);
  if (recovered) return () => undefined;
  const rotten = Buffer.from(must(files.read(path), path).subarray(position, position + bytes.length));
  return () => {
    if (!files.list(LOG_DIRECTORY).some((entry) => entry.name === name)) return;
    // A repair of another batch may have moved it.
    for (const base of segmentsIn(files, name)) {
      const file = `${LOG_DIRECTORY}/${name}/${segmentFileName(base, "log")}`;
      const at = files.read(file)?.indexOf(rotten) ?? -1;
      if (at >= 0) node.disk.files.file(file).content.write(bytes, at);
    }
  };
}

/** For each other running replica, the committed batches that it cannot lose, by last offset. */
function intactCopies(cluster: ClusterWorld, node: SimNode, options: RotOptions): Map<number, Buffer>[] {
  const { topic, partition, synced } = options;
  return cluster.brokerIds.flatMap((id) => {
    const log = cluster.running(id)?.partitions.find((one) => one.topic === topic && one.partition === partition)?.log;
    if (log === undefined || cluster.node(id) === node) return [];
    if (cluster.steady.get(log.name)?.includes(id) === false) return [];
    const safeBelow = synced ? Math.min(log.highWatermark, log.recoveryPoint) : log.highWatermark;
    const safe = batchesOf(cluster.node(id), log.name).filter(({ lastOffset }) => lastOffset < safeBelow);
    return [new Map(safe.map(({ lastOffset, bytes }) => [lastOffset, bytes]))];
  });
}

/** The valid batches in a partition's files. */
export function batchesOf(node: SimNode, name: string): StoredBatch[] {
  const files = filesOfNode(node);
  if (!files.list(LOG_DIRECTORY).some((entry) => entry.name === name)) return [];
  return segmentsIn(files, name).flatMap((baseOfSegment) => {
    const path = `${LOG_DIRECTORY}/${name}/${segmentFileName(baseOfSegment, "log")}`;
    const content = Buffer.from(must(files.read(path), path));
    const batches: StoredBatch[] = [];
    for (let position = 0; ;) {
      const size = wholeBatchSize(content, position, content.length);
      if (size <= 0) return batches;
      const bytes = content.subarray(position, position + size);
      if (isBatchChecksumValid(bytes, 0, size))
        batches.push({ path, baseOfSegment, position, bytes, lastOffset: batchLastOffset(bytes, 0) });
      position += size;
    }
  });
}
