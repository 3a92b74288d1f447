import { fetchPartition } from "../../kafka/client/fetch/fetch-partition.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import {
  batchIsControl,
  batchIsTransactional,
  batchLastOffset,
  batchProducerId,
  wholeBatchSize,
} from "../../kafka/records/batch.ts";
import { readEndTxnMarker } from "../../kafka/records/control.ts";
import { must } from "../../lib/assert.ts";
import { errorCode } from "../../lib/error.ts";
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
  let blocked = partitions.filter(({ end, highWatermark }) => end < highWatermark);
  const poll = async (): Promise<void> => {
    const found = await cluster.offsets(blocked, "latest", { readCommitted: true, retryTimeoutMs: 0 });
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
    const harmless = new Set<Unstable>();
    await transfer.inLanes(
      blocked.filter(({ code }) => code === ErrorCode.NONE),
      async (one, channel) => {
        if ((await orFailure(isAllOpen(transfer, one, isOpen, channel))) === true) harmless.add(one);
      },
    );
    blocked = blocked.filter((one) => !harmless.has(one));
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

/** Reads on to the present end, where a marker would show that a producer's open transaction is a later one. */
async function isAllOpen(
  transfer: Transfer,
  { topic, partition, end, highWatermark }: Unstable,
  isOpen: (producerId: number) => boolean,
  channel: string,
): Promise<boolean> {
  const [present] = await transfer.admin.cluster.offsets([{ topic, partition }], "latest", { retryTimeoutMs: 0 });
  if (present?.code !== ErrorCode.NONE) return false;
  const range = { topic, partition, end, highWatermark: Math.max(present.offset, highWatermark) };
  return everyBatch(
    transfer,
    range,
    channel,
    (bytes, at) => batchIsTransactional(bytes, at) && !batchIsControl(bytes, at) && isOpen(batchProducerId(bytes, at)),
  );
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
  const harmless = new Set<Unstable>();
  await transfer.inLanes(unstable, async (one, channel) => {
    const unended = new Set<number>();
    const isUncommitted = (bytes: Buffer, at: number, size: number): boolean => {
      if (!batchIsTransactional(bytes, at)) return false;
      const producerId = batchProducerId(bytes, at);
      if (!batchIsControl(bytes, at)) {
        unended.add(producerId);
        return true;
      }
      const hasRecordsHere = unended.delete(producerId);
      return !hasRecordsHere || readEndTxnMarker(bytes, at, size)?.committed === false;
    };
    const hasNoCommit = (await orFailure(everyBatch(transfer, one, channel, isUncommitted))) === true;
    if (hasNoCommit && [...unended].every((producerId) => open.has(producerId))) harmless.add(one);
  });
  return unstable.filter((one) => !harmless.has(one));
}

/** Whether all batches from `end` to `highWatermark` can be read and pass the test. */
async function everyBatch(
  transfer: Transfer,
  { topic, partition, end, highWatermark }: Omit<Unstable, "code">,
  channel: string,
  test: (bytes: Buffer, at: number, size: number) => boolean,
): Promise<boolean> {
  const { client } = transfer.admin;
  const query = { topic, partition, bytesMax: transfer.requestBytes, readCommitted: false, channel, retryTimeoutMs: 0 };
  for (let offset = end; offset < highWatermark;) {
    const { bytes } = await fetchPartition(client, { ...query, offset });
    if (bytes === undefined || wholeBatchSize(bytes, 0, bytes.length) <= 0) return false;
    await transfer.pace(bytes.length);
    for (
      let at = 0, size = 0;
      offset < highWatermark && (size = wholeBatchSize(bytes, at, bytes.length)) > 0;
      at += size
    ) {
      if (!test(bytes, at, size)) return false;
      offset = batchLastOffset(bytes, at) + 1;
    }
    client.host.buffers.release(bytes);
  }
  return true;
}
