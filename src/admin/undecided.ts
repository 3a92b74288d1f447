import { fetchPartition } from "../kafka/client/fetch/fetch-partition.ts";
import { readFetched } from "../kafka/client/fetch/fetched-batches.ts";
import { partitionOffsets } from "../kafka/client/partition-offsets.ts";
import type { ActiveProducer } from "../kafka/client/admin/transaction-admin.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import {
  decodeGapOffset,
  INDEXED_ABORT_EPOCH,
  isUndecidedTag,
  type TransactionOutcome,
} from "../kafka/protocol/extensions.ts";
import {
  batchBaseOffset,
  batchIsControl,
  batchLastOffset,
  batchProducerId,
  wholeBatchSize,
} from "../kafka/records/batch.ts";
import { readEndTxnMarker } from "../kafka/records/control.ts";
import { OperationalError } from "../lib/error.ts";
import type { Admin } from "./admin.ts";
import { partitionName } from "./partitions.ts";
import { partitionsIn } from "./transactions.ts";

const RECORDS_SHOWN_MAX = 20;
const TEXT_BYTES_MAX = 60;
const FETCH_BYTES = 1024 * 1024;

/** A transaction whose marker may have been in damaged bytes, with the records that its outcome applies to. */
export interface UndecidedDescription extends TopicPartition {
  readonly producerId: number;
  readonly startOffset: number;
  /** The first offset that was lost. */
  readonly gapOffset: number;
  /** The transaction index, which has no checksum, had its abort marker there. */
  readonly wasIndexedAsAborted: boolean;
  /** What the producer's first marker after the damage says; null if there is none. */
  readonly nextMarker: "committed" | "aborted" | null;
  readonly recordCount: number;
  /** The first ones, with the beginnings of their keys and values. */
  readonly records: readonly { readonly offset: number; readonly key: string | null; readonly value: string | null }[];
}

/** Oldest first. */
export async function describeUndecided(admin: Admin, at: TopicPartition): Promise<UndecidedDescription[]> {
  const described: UndecidedDescription[] = [];
  for (const entry of await undecidedIn(admin, at)) described.push(await withRecords(admin, entry));
  return described;
}

/** Resolves once the partition's leader has applied the outcome. */
export async function decideTransaction(
  admin: Admin,
  at: TopicPartition & { readonly startOffset: number },
  outcome: TransactionOutcome,
  { dryRun = false }: { readonly dryRun?: boolean | undefined } = {},
): Promise<UndecidedDescription> {
  const all = await undecidedIn(admin, at);
  const entry = all.find(({ currentTxnStartOffset }) => currentTxnStartOffset === at.startOffset);
  if (entry === undefined)
    throw new OperationalError(
      "ERR_NOT_DECIDED",
      `no undecided transaction starts at offset ${at.startOffset} of ${partitionName(at)}` +
        (all[0] === undefined ? "" : `; the oldest starts at ${all[0].currentTxnStartOffset}`),
    );
  const described = await withRecords(admin, entry);
  if (dryRun) return described;
  // A marker that changes nothing must not take an offset that another transaction's marker needs.
  const isShared = all.length > 1 && all.every((one) => one === entry || one.producerId !== entry.producerId);
  await admin.transactions.decide(entry, isShared && described.nextMarker === outcome ? "continued" : outcome);
  const isLeft = await admin.client.retry({ again: (left: boolean) => left }, async () => {
    const left = await undecidedIn(admin, at);
    return left.some((one) => one.producerId === entry.producerId && one.coordinatorEpoch === entry.coordinatorEpoch);
  });
  if (!isLeft) return described;
  throw new OperationalError(
    "ERR_NOT_DECIDED",
    `the leader of ${partitionName(at)} has not applied the decision yet; check its log, and list the transactions again`,
  );
}

async function undecidedIn(admin: Admin, at: TopicPartition): Promise<ActiveProducer[]> {
  const producers = await admin.transactions.producers(await partitionsIn(admin, at));
  return producers.filter(({ coordinatorEpoch }) => isUndecidedTag(coordinatorEpoch));
}

async function withRecords({ client }: Admin, entry: ActiveProducer): Promise<UndecidedDescription> {
  const { topic, partition, producerId, currentTxnStartOffset: startOffset } = entry;
  const gapOffset = decodeGapOffset(startOffset, entry.lastSequence);
  const records: UndecidedDescription["records"][number][] = [];
  const textOf = (bytes: Buffer | null): string | null => bytes?.toString("utf8", 0, TEXT_BYTES_MAX) ?? null;
  const [earliest] = await partitionOffsets(client, [{ topic, partition, at: "earliest" }]);
  const [latest] = await partitionOffsets(client, [{ topic, partition, at: "latest" }]);
  let recordCount = 0;
  let nextMarker: UndecidedDescription["nextMarker"] = null;
  for (
    let offset = Math.max(startOffset, earliest?.offset ?? 0), from = -1;
    from < offset && offset < Math.max(gapOffset, latest?.offset ?? 0) && nextMarker === null;
  ) {
    from = offset;
    const query = { topic, partition, offset, bytesMax: FETCH_BYTES, readCommitted: false, channel: "undecided" };
    let { bytes = Buffer.alloc(0) } = await fetchPartition(client, query);
    for (let size; (size = wholeBatchSize(bytes, 0, bytes.length)) > 0; bytes = bytes.subarray(size)) {
      offset = batchLastOffset(bytes, 0) + 1;
      if (batchProducerId(bytes, 0) !== producerId) continue;
      const marker = batchIsControl(bytes, 0) ? readEndTxnMarker(bytes, 0, size) : undefined;
      if (marker !== undefined) nextMarker ??= marker.committed ? "committed" : "aborted";
      if (batchBaseOffset(bytes, 0) >= gapOffset) continue;
      for (const record of readFetched({ topic, partition, bytes: bytes.subarray(0, size), from, aborted: undefined })
        .records)
        if (recordCount++ < RECORDS_SHOWN_MAX)
          records.push({ offset: record.offset, key: textOf(record.key), value: textOf(record.value) });
    }
  }
  const wasIndexedAsAborted = entry.producerEpoch === INDEXED_ABORT_EPOCH;
  return {
    topic,
    partition,
    producerId,
    startOffset,
    gapOffset,
    wasIndexedAsAborted,
    nextMarker,
    recordCount,
    records,
  };
}
