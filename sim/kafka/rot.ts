import type { SimNode } from "../../src/host/sim/node.ts";
import { partitionName, segmentFileName } from "../../src/kafka/log/files/names.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { batchLastOffset, isBatchChecksumValid, wholeBatchSize } from "../../src/kafka/records/batch.ts";
import { must } from "../../src/lib/assert.ts";
import type { Prng } from "../../src/lib/prng.ts";
import { filesOfNode } from "../stored-files.ts";
import { LOG_DIRECTORY, type ClusterWorld } from "./cluster-world.ts";
import { isCompacted, segmentsIn } from "./stored-logs.ts";

const BASE_OFFSET_BYTES = 8;
const LEADER_EPOCH_AT = 12;
const LEADER_EPOCH_BYTES = 4;
const RECORDS_AT = 61;
/** The number of batches at the end of a log that clients may still read. */
const RECENT_BATCHES = 10;

export interface RotOptions extends TopicPartition {
  /** Brokers may lose power, so only a flushed copy is safe. */
  readonly synced: boolean;
  /** Whether the broker is killed at the same moment. */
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

/** Any partition of the topics. A third of the time it is the first, whose leader other faults target. */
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
 * The bit may be anywhere but in the leader epoch, which a read does not check: see `rotHeader`. Recovery, a read or
 * the scrubber must find it. If the scrubber's period is longer than a run, the returned function undoes a flip that
 * nothing has read.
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
  const files = filesOfNode(node);
  const checkpoint = files.read(`${LOG_DIRECTORY}/recovery-point-offset-checkpoint`)?.toString() ?? "";
  const recoveryPoint = Number(new RegExp(`^${topic} ${partition} (\\d+)$`, "m").exec(checkpoint)?.[1] ?? 0);
  const nextBase = segmentsIn(files, name).find((base) => base > batch.baseOfSegment) ?? Infinity;
  const recovered = crashes && nextBase > recoveryPoint;
  // A base offset that moves within a gap cannot be detected, nor after a crash one that moves beyond the log's end.
  const isLast = batchesOf(node, name).at(-1)?.lastOffset === batch.lastOffset;
  const headerFrom = isLast || isCompacted(name) ? BASE_OFFSET_BYTES : 0;
  const headerByte = headerFrom + ((dice[1] >>> 1) % (RECORDS_AT - LEADER_EPOCH_BYTES - headerFrom));
  const byte =
    dice[1] % 2 === 0
      ? headerByte + (headerByte >= LEADER_EPOCH_AT ? LEADER_EPOCH_BYTES : 0)
      : RECORDS_AT + ((dice[1] >>> 1) % (batch.bytes.length - RECORDS_AT));
  const find = flip(cluster, node, name, batch, byte);
  if (recovered || cluster.shape.scrubPeriodMs !== undefined) return () => undefined;
  return () => {
    const found = find();
    if (found !== undefined) node.disk.files.file(found.path).content.write(batch.bytes, found.position);
  };
}

/**
 * Flips a bit in the base offset or leader epoch of a batch that clients and followers have finished reading, so that
 * only the scrubber finds it. No other replica is needed. Returns false if the log has no such batch.
 */
export function rotHeader(cluster: ClusterWorld, node: SimNode, name: string, draws: Prng): boolean {
  const batches = batchesOf(node, name).slice(0, -RECENT_BATCHES);
  if (batches.length === 0) return false;
  const byte = draws.chance(1, 2) ? draws.below(BASE_OFFSET_BYTES) : LEADER_EPOCH_AT + draws.below(LEADER_EPOCH_BYTES);
  flip(cluster, node, name, draws.pick(batches), byte);
  return true;
}

/** Returns a function that finds the flipped batch, which a repair of another one may have moved. */
function flip(
  cluster: ClusterWorld,
  node: SimNode,
  name: string,
  { path, position, bytes }: StoredBatch,
  byte: number,
): () => Pick<StoredBatch, "path" | "position"> | undefined {
  const files = filesOfNode(node);
  // Bytes that a broker has verified recently are sent unchecked, and the checks allow no client to receive damage.
  cluster.world.net.options.fileRangeBytesMin = Infinity;
  const broker = cluster.brokerIds.filter((id) => cluster.node(id) === node).map((id) => cluster.running(id))[0];
  const log = broker?.partitions.find((one) => one.log.name === name)?.log;
  for (const segment of log?.segments ?? []) segment.verified.isRevoked = true;
  node.disk.corrupt(path, position + byte);
  cluster.damagedPartitions.add(name);
  const rotten = Buffer.from(must(files.read(path), path).subarray(position, position + bytes.length));
  const find = () =>
    segmentsIn(files, name)
      .map((base) => `${LOG_DIRECTORY}/${name}/${segmentFileName(base, "log")}`)
      .map((file) => ({ path: file, position: files.read(file)?.indexOf(rotten) ?? -1 }))
      .find((found) => found.position >= 0);
  if (cluster.shape.scrubPeriodMs !== undefined)
    cluster.flips.push(() => find() && `byte ${byte} of the batch at position ${position} of ${path} on ${node.name}`);
  return find;
}

/** For each other running replica, the committed batches that it cannot lose, by last offset. */
function intactCopies(cluster: ClusterWorld, node: SimNode, options: RotOptions): Map<number, Buffer>[] {
  const { topic, partition, synced } = options;
  return cluster.brokerIds.flatMap((id) => {
    const log = cluster.running(id)?.partitions.find((one) => one.topic === topic && one.partition === partition)?.log;
    if (log === undefined || cluster.node(id) === node) return [];
    if (cluster.stableReplicas.get(log.name)?.includes(id) === false) return [];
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
