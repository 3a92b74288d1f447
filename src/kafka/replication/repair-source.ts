import { isOperational } from "../../lib/error.ts";
import type { Link } from "../client/peer-link.ts";
import { LeaderEpochs, type EpochEnd } from "../log/files/leader-epochs.ts";
import { OPEN_END, type Damage, type OffsetRange } from "../log/recovery/damage-file.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { fetch } from "../protocol/messages/fetch.ts";
import { listOffsets } from "../protocol/messages/list-offsets.ts";
import { offsetForLeaderEpoch } from "../protocol/messages/offset-for-leader-epoch.ts";
import { batchBaseOffset, batchLastOffset, batchLeaderEpoch, wholeBatchSize } from "../records/batch.ts";
import { checkReplicated } from "../records/validate.ts";
import { LOG_COPY_REPLICA_ID } from "./fetch.ts";

const FETCH_VERSION = 11;
const EPOCH_VERSION = 3;
const LIST_OFFSETS_VERSION = 5;
/** With this replica id, followers answer ListOffsets too. */
const DEBUGGING_REPLICA_ID = -2;
const LATEST = -1;
const EARLIEST = -2;
const FETCH_BYTES = 1024 * 1024;

export interface DamagedReplica {
  readonly topic: string;
  readonly partition: number;
  readonly startOffset: number;
  readonly epochs: Damage["epochs"];
}

/** What another replica has in a hole. */
export interface HoleContent {
  /** Single batches, ascending. */
  readonly batches: readonly Buffer[];
  /** It has the records that follow the hole, so it does not lack the hole's records merely by being behind. */
  readonly continues: boolean;
  /** Its log start offset. The records below were deleted by retention or on request. */
  readonly startOffset: number;
}

export interface LogEnd {
  /** The leader epoch of the last batch, or -1. */
  readonly epoch: number;
  readonly offset: number;
}

/**
 * Reads the hole's batches, up to about `bytesMax`, from a replica in any role. Undefined if it does not respond.
 *
 * A batch with another leader epoch than the damaged log had at its offset is a different record, and is not taken.
 * But that log may have lost its epoch history too. Two logs that share a record share all before it, so the history
 * does not matter if the replica has the record after the hole. If it has the record before a lost end, it may also
 * continue the log in epochs that the history lacks.
 */
export async function readHole(
  link: Link,
  replica: DamagedReplica,
  hole: OffsetRange,
  bytesMax: number,
): Promise<HoleContent | undefined> {
  const history = LeaderEpochs.of(replica.epochs);
  const startOffset = await listOffset(link, replica, EARLIEST);
  if (startOffset === undefined) return undefined;
  const first = Math.max(hole.from, startOffset, replica.startOffset);
  const isEnd = hole.to === OPEN_END;
  const hasNeighbour = !isEnd || first > Math.max(startOffset, replica.startOffset);
  const neighbour = hasNeighbour ? await read(link, replica, isEnd ? first - 1 : hole.to) : Buffer.alloc(0);
  if (neighbour === undefined) return undefined;
  const isKnown = (batch: Buffer): boolean => batchLeaderEpoch(batch, 0) === history.epochAt(batchLastOffset(batch, 0));
  const isShared = !hasNeighbour || (neighbour.length > 0 && isKnown(neighbour));
  const belongs = (batch: Buffer): boolean => {
    const epoch = batchLeaderEpoch(batch, 0);
    return isKnown(batch) || epoch === -1 || (isShared && (!isEnd || epoch > (history.latestEpoch ?? -1)));
  };
  const batches: Buffer[] = [];
  // A log may start inside a batch.
  let baseMin = hole.from <= replica.startOffset ? 0 : hole.from;
  for (let bytes = 0, from = first; bytes < bytesMax && from < hole.to;) {
    const records = await read(link, replica, from);
    if (records === undefined) return batches.length > 0 ? { batches, continues: false, startOffset } : undefined;
    if (records.length === 0) break;
    for (let at = 0; at < records.length;) {
      const batch = records.subarray(at, at + wholeBatchSize(records, at, records.length));
      const matches = batchBaseOffset(batch, 0) >= baseMin && belongs(batch);
      if (!matches || batchLastOffset(batch, 0) >= hole.to) return { batches, continues: matches, startOffset };
      batches.push(batch);
      from = baseMin = batchLastOffset(batch, 0) + 1;
      at += batch.length;
      bytes += batch.length;
    }
  }
  return { batches, continues: startOffset >= hole.to, startOffset };
}

/** Undefined if the replica does not respond. */
export async function readLogEnd(link: Link, replica: DamagedReplica): Promise<LogEnd | undefined> {
  const offset = await listOffset(link, replica, LATEST);
  if (offset === undefined) return undefined;
  const last = offset === 0 ? Buffer.alloc(0) : await read(link, replica, offset - 1);
  return last && { epoch: last.length === 0 ? -1 : batchLeaderEpoch(last, 0), offset };
}

async function listOffset(link: Link, replica: DamagedReplica, timestamp: number): Promise<number | undefined> {
  const topics = [{ name: replica.topic, partitions: [{ partitionIndex: replica.partition, timestamp }] }];
  const request = { replicaId: DEBUGGING_REPLICA_ID, isolationLevel: 0, topics };
  const response = await orUndefined(link.send(listOffsets, LIST_OFFSETS_VERSION, request));
  const result = response?.topics[0]?.partitions[0];
  return result?.errorCode === ErrorCode.NONE ? result.offset : undefined;
}

/** Complete, valid batches from `fetchOffset` on; empty if the replica has none. */
async function read(
  link: Link,
  { topic, partition }: DamagedReplica,
  fetchOffset: number,
): Promise<Buffer | undefined> {
  const response = await orUndefined(
    link.send(fetch, FETCH_VERSION, {
      replicaId: LOG_COPY_REPLICA_ID,
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: FETCH_BYTES,
      topics: [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: FETCH_BYTES }] }],
      forgottenTopicsData: [],
    }),
  );
  const result = response?.responses[0]?.partitions[0];
  if (result?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return Buffer.alloc(0);
  if (result?.errorCode !== ErrorCode.NONE) return undefined;
  const records = Buffer.concat(result.records ?? []);
  const checked = checkReplicated(records);
  if (checked.kind !== "refused") return records.subarray(0, checked.size);
  // Apache's brokers send corrupt batches. One that is not the first must not keep the first from being used.
  const first = records.subarray(0, Math.max(0, wholeBatchSize(records, 0, records.length)));
  return first.length > 0 && checkReplicated(first).kind !== "refused" ? first : undefined;
}

/**
 * Where the broker's records of `leaderEpoch`, or of the latest epoch before it, end. Undefined unless it is serving as
 * the partition's leader in `currentLeaderEpoch`. A damaged one is not.
 */
export async function readEpochEnd(
  link: Link,
  { topic, partition }: Pick<DamagedReplica, "topic" | "partition">,
  request: { readonly replicaId: number; readonly currentLeaderEpoch: number; readonly leaderEpoch: number },
): Promise<EpochEnd | undefined> {
  const { replicaId, ...epochs } = request;
  const topics = [{ topic, partitions: [{ partition, ...epochs }] }];
  const response = await orUndefined(link.send(offsetForLeaderEpoch, EPOCH_VERSION, { replicaId, topics }));
  const result = response?.topics[0]?.partitions[0];
  return result?.errorCode === ErrorCode.NONE ? { epoch: result.leaderEpoch, endOffset: result.endOffset } : undefined;
}

async function orUndefined<T>(response: Promise<T>): Promise<T | undefined> {
  try {
    return await response;
  } catch (error) {
    if (!isOperational(error)) throw error;
    return undefined;
  }
}
