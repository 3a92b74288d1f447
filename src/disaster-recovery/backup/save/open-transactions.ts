import { partitionName } from "../../../admin/partitions.ts";
import { fetchPartition, type PartitionFetchResult } from "../../../kafka/client/fetch/fetch-partition.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import {
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchProducerId,
  wholeBatchSize,
} from "../../../kafka/records/batch.ts";
import { readEndTxnMarker } from "../../../kafka/records/control.ts";
import { must } from "../../../lib/assert.ts";
import { errorCode } from "../../../lib/error.ts";
import { batchesIn } from "../format/record-files.ts";
import { fetchShared } from "../shared-fetches.ts";
import type { Transfer } from "../transfer.ts";
import { orFailure, readApart } from "./attempts.ts";

export interface Unstable extends TopicPartition {
  readonly highWatermark: number;
  /** The last stable offset, and the error code of the request for it. */
  end: number;
  code: number;
}

/** Most transactions end within this time. */
const FIRST_WAIT_MS = 500;

/**
 * Raises each partition's `end` until no committed record is left between it and `highWatermark`, for at most the
 * run's timeout. Returns the partitions in which there still may be one.
 */
export async function awaitStable(transfer: Transfer, partitions: readonly Unstable[]): Promise<Unstable[]> {
  const { client, cluster } = transfer.admin;
  const { blockedAt } = transfer.options;
  let blocked = partitions.filter(({ end, highWatermark }) => end < highWatermark);
  let hasFreshLeaders = true;
  const poll = async (): Promise<void> => {
    const found = await cluster.offsets(blocked, "latest", { readCommitted: true, retryTimeoutMs: 0, hasFreshLeaders });
    hasFreshLeaders = false;
    blocked = blocked.filter((one, index) => {
      const { code, offset } = must(found[index], "the last stable offset");
      one.code = code;
      one.end = Math.max(one.end, offset);
      return one.end < one.highWatermark;
    });
  };
  for (const isLast of [false, true]) {
    const retryTimeoutMs = isLast ? transfer.options.timeoutMs : FIRST_WAIT_MS;
    await client.retry({ again: () => blocked.length > 0, retryTimeoutMs }, poll);
    if (blocked.length === 0) break;
    const isOpen = await openProducers(transfer, isLast);
    const readable = blocked.filter(({ code }) => code === ErrorCode.NONE);
    const harmless = await passingToPresentEnd(transfer, readable, (batch) => isOfOpenTransaction(batch, isOpen));
    blocked = blocked.filter((one) => !harmless.has(one));
    if (blocked.some((one) => blockedAt?.get(partitionName(one)) === one.end)) break;
    if (isLast) for (const one of blocked) blockedAt?.set(partitionName(one), one.end);
  }
  return blocked.filter(({ code }) => code === ErrorCode.NONE);
}

/**
 * A missing marker does not show that a transaction is open: it may be on its way, or lost. Only before Kafka 3.0, whose
 * coordinators cannot be asked, does the whole wait without one count.
 */
async function openProducers(transfer: Transfer, hasWaited: boolean): Promise<(producerId: number) => boolean> {
  const listed = await readApart(transfer, ({ transactions }) => transactions.list({ states: ["Ongoing"] }));
  if (listed instanceof Error) return () => hasWaited && errorCode(listed) === "ERR_UNSUPPORTED_VERSION";
  const ids = new Set(listed.map(({ producerId }) => producerId));
  return (producerId) => ids.has(producerId);
}

function isOfOpenTransaction(batch: Buffer, isOpen: (producerId: number) => boolean): boolean {
  return batchIsTransactional(batch, 0) && !batchIsControl(batch, 0) && isOpen(batchProducerId(batch, 0));
}

/** Whether every transaction that has written to the partitions from their `end` on is still open. */
export async function hasOnlyOpenTransactions(transfer: Transfer, partitions: readonly Unstable[]): Promise<boolean> {
  const isOpen = await openProducers(transfer, false);
  const test = (batch: Buffer): boolean => !batchIsTransactional(batch, 0) || isOfOpenTransaction(batch, isOpen);
  return (await passingToPresentEnd(transfer, partitions, test)).size === partitions.length;
}

/** Reads on to the present end, where a marker would show that a producer's open transaction is a later one. */
async function passingToPresentEnd(
  transfer: Transfer,
  partitions: readonly Unstable[],
  test: Scan["test"],
): Promise<Set<Unstable>> {
  const present = await orFailure(transfer.admin.cluster.offsets(partitions, "latest", { retryTimeoutMs: 0 }));
  if (present instanceof Error) return new Set();
  const scans = partitions.flatMap((one, index) => {
    const { code, offset } = must(present[index], "the partition's end");
    return code === ErrorCode.NONE
      ? { ...one, one, test, next: one.end, highWatermark: Math.max(offset, one.highWatermark) }
      : [];
  });
  return new Set((await passingScans(transfer, scans)).map(({ one }) => one));
}

/**
 * The partitions that may have a committed record between `end` and `highWatermark`. These offsets and the `open`
 * producers must be from one pause, in which every committed transaction has its markers below the high watermarks.
 */
export async function findBehindOpen(
  transfer: Transfer,
  partitions: readonly Unstable[],
  open: ReadonlySet<number>,
): Promise<Unstable[]> {
  const unstable = partitions.filter(({ end, highWatermark }) => end < highWatermark);
  const scans = unstable.map((one) => {
    const unended = new Set<number>();
    const isUncommitted = (batch: Buffer): boolean => {
      if (!batchIsTransactional(batch, 0)) return false;
      const producerId = batchProducerId(batch, 0);
      if (!batchIsControl(batch, 0)) {
        unended.add(producerId);
        return true;
      }
      const hasRecordsHere = unended.delete(producerId);
      return !hasRecordsHere || readEndTxnMarker(batch, 0, batch.length)?.committed === false;
    };
    return { ...one, one, unended, test: isUncommitted, next: one.end };
  });
  const harmless = new Set<Unstable>();
  for (const { one, unended } of await passingScans(transfer, scans))
    if ([...unended].every((producerId) => open.has(producerId))) harmless.add(one);
  return unstable.filter((one) => !harmless.has(one));
}

interface Scan extends TopicPartition {
  next: number;
  readonly highWatermark: number;
  readonly test: (batch: Buffer) => boolean;
}

/** The scans in which all batches from `next` to `highWatermark` can be read and pass the test. */
async function passingScans<T extends Scan>(transfer: Transfer, scans: readonly T[]): Promise<T[]> {
  const { client } = transfer.admin;
  const failed = new Set<Scan>();
  const goesOn = (scan: Scan): boolean => scan.next < scan.highWatermark && !failed.has(scan);
  const visit = async (scan: Scan, { bytes }: PartitionFetchResult): Promise<void> => {
    if (bytes === undefined || wholeBatchSize(bytes, 0, bytes.length) <= 0) return void failed.add(scan);
    await transfer.pace(bytes.length);
    for (const batch of batchesIn(bytes)) {
      if (!scan.test(batch)) failed.add(scan);
      scan.next = batchLastOffset(batch, 0) + 1;
      if (!goesOn(scan)) return;
    }
  };
  await fetchShared(transfer, scans.filter(goesOn), { readCommitted: false, offsetOf: ({ next }) => next, visit });
  await transfer.inLanes(scans, async (scan, channel) => {
    const query = { ...scan, bytesMax: transfer.requestBytes, readCommitted: false, channel, retryTimeoutMs: 0 };
    while (goesOn(scan)) {
      const fetched = await orFailure(fetchPartition(client, { ...query, offset: scan.next }));
      if (fetched instanceof Error) return void failed.add(scan);
      await visit(scan, fetched);
      if (fetched.bytes !== undefined) client.host.buffers.release(fetched.bytes);
    }
  });
  return scans.filter((scan) => !failed.has(scan));
}
