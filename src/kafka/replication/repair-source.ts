import { errorCode } from "../../lib/error.ts";
import type { BrokerLink } from "../client/broker-link.ts";
import type { Damage, OffsetRange } from "../log/recovery/damage-file.ts";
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
const FETCH_BYTES = 1024 * 1024;

export type RepairLink = Pick<BrokerLink, "send" | "close">;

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
}

/**
 * Reads the hole's batches, up to about `bytesMax`, from a replica in any role. Takes only batches with the leader epoch
 * that the damaged log had at their offset, because any other is a different record. Undefined if the replica does not
 * respond.
 */
export async function readHole(
  link: RepairLink,
  replica: DamagedReplica,
  hole: OffsetRange,
  bytesMax: number,
): Promise<HoleContent | undefined> {
  const epochAt = (offset: number): number => replica.epochs.findLast((one) => one.startOffset <= offset)?.epoch ?? -1;
  const batches: Buffer[] = [];
  let from = hole.from;
  for (let bytes = 0; bytes < bytesMax && from < hole.to;) {
    const records = await read(link, replica, Math.max(from, replica.startOffset));
    if (records === undefined) return batches.length > 0 ? { batches, continues: false } : undefined;
    if (records.length === 0) break;
    for (let at = 0; at < records.length;) {
      const batch = records.subarray(at, at + wholeBatchSize(records, at, records.length));
      const baseOffset = batchBaseOffset(batch, 0);
      const lastOffset = batchLastOffset(batch, 0);
      const epoch = batchLeaderEpoch(batch, 0);
      const matches = baseOffset >= from && (epoch === epochAt(lastOffset) || epoch === -1);
      if (!matches || lastOffset >= hole.to) return { batches, continues: matches };
      batches.push(batch);
      from = lastOffset + 1;
      at += batch.length;
      bytes += batch.length;
    }
  }
  return { batches, continues: false };
}

/** A replica's log end offset and the leader epoch of its last batch, or -1. Undefined if it does not respond. */
export async function readLogEnd(
  link: RepairLink,
  replica: DamagedReplica,
): Promise<{ readonly epoch: number; readonly offset: number } | undefined> {
  const topics = [{ name: replica.topic, partitions: [{ partitionIndex: replica.partition, timestamp: LATEST }] }];
  const request = { replicaId: DEBUGGING_REPLICA_ID, isolationLevel: 0, topics };
  const response = await orUndefined(link.send(listOffsets, LIST_OFFSETS_VERSION, request));
  const result = response?.topics[0]?.partitions[0];
  if (result?.errorCode !== ErrorCode.NONE) return undefined;
  const last = result.offset === 0 ? Buffer.alloc(0) : await read(link, replica, result.offset - 1);
  return last && { epoch: last.length === 0 ? -1 : batchLeaderEpoch(last, 0), offset: result.offset };
}

/** Complete, valid batches from `fetchOffset` on; empty if the replica has none. */
async function read(
  link: RepairLink,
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

/** Whether the broker is serving as the partition's leader in this epoch. A damaged one is not. */
export async function isLeading(
  link: RepairLink,
  { topic, partition }: DamagedReplica,
  request: { readonly replicaId: number; readonly leaderEpoch: number },
): Promise<boolean> {
  const { replicaId, leaderEpoch } = request;
  const topics = [{ topic, partitions: [{ partition, currentLeaderEpoch: leaderEpoch, leaderEpoch }] }];
  const response = await orUndefined(link.send(offsetForLeaderEpoch, EPOCH_VERSION, { replicaId, topics }));
  return response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE;
}

async function orUndefined<T>(response: Promise<T>): Promise<T | undefined> {
  try {
    return await response;
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return undefined;
  }
}
