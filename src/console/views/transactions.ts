import type { Admin } from "../../admin/admin.ts";
import { comparePartitions, partitionName } from "../../admin/partitions.ts";
import {
  abortTransaction,
  listTransactions,
  OPEN_STATES,
  openTransactions,
  partitionsIn,
  planAbort,
  planKey,
  type AbortTarget,
  type OpenTransaction,
} from "../../admin/transactions.ts";
import { fetchOnce } from "../../kafka/client/fetch/fetch-once.ts";
import type { DescribedTransaction } from "../../kafka/client/admin/transaction-admin.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { must } from "../../lib/assert.ts";
import { errorCode, isOperational, OperationalError, toError } from "../../lib/error.ts";
import { exactLong } from "./record-formats.ts";
import { LEADER_WAIT_MS } from "./records.ts";

/** A partition in which read_committed consumers cannot reach the end. */
export interface HeldPartition extends TopicPartition {
  readonly lastStableOffset: number;
  readonly highWatermark: number;
  /** From the batch at the last stable offset, so that they are known on any broker. Null if it cannot be read. */
  readonly producerId: number | null;
  readonly since: number | string | null;
  readonly transactionalId: string | null;
  /** One of `OPEN_STATES` or `HANGING`; null if the brokers cannot tell. */
  readonly state: string | null;
}

export interface TransactionsView {
  /** Oldest first. */
  readonly open: DescribedTransaction[];
  readonly held: HeldPartition[];
  /** How many partitions had no leader to ask. */
  readonly unchecked: number;
  /** Why transactional IDs and states are missing, if they are. */
  readonly missing: { readonly unsupported: boolean; readonly message: string } | null;
}

/** The most held partitions whose first open batch is read. */
const BATCHES_READ_MAX = 50;

export async function transactionsView(admin: Admin): Promise<TransactionsView> {
  const { held, unchecked } = await heldPartitions(admin);
  let missing: TransactionsView["missing"] = null;
  const orNone = (error: unknown): never[] => {
    if (!isOperational(error)) throw error;
    const code = errorCode(error) ?? "EIO";
    missing ??= { unsupported: code === "ERR_UNSUPPORTED_VERSION", message: toError(error).message };
    return [];
  };
  const [open, holders, batches] = await Promise.all([
    describeOpen(admin).catch(orNone),
    openTransactions(admin, held).catch(orNone),
    // One request each, because only the first batch of a response is sure to be whole.
    Promise.all(
      held.slice(0, BATCHES_READ_MAX).map(async ({ topic, partition, lastStableOffset: offset }) => {
        const wanted = { topic, partition, offset, bytesMax: 1 };
        return (await fetchOnce(admin.client, [wanted], { readCommitted: false, responseBytesMax: 1 }))[0]?.transaction;
      }),
    ),
  ]);
  const oldest = new Map<string, OpenTransaction>(holders.toReversed().map((one) => [partitionName(one), one]));
  const rows = held.flatMap((at, index): HeldPartition[] => {
    const holder = oldest.get(partitionName(at));
    // Its transaction has ended since the offsets were read.
    if (missing === null && (holder === undefined || holder.startOffset > at.lastStableOffset)) return [];
    const batch = batches[index];
    return [
      {
        ...at,
        producerId: holder?.producerId ?? batch?.producerId ?? null,
        since: batch === undefined ? null : exactLong(batch.timestamp),
        transactionalId: holder?.transactionalId ?? null,
        state: holder?.state ?? null,
      },
    ];
  });
  return { open, held: rows, unchecked, missing };
}

async function describeOpen(admin: Admin): Promise<DescribedTransaction[]> {
  const listed = await listTransactions(admin, { open: true });
  const described = await Promise.all(listed.map((one) => admin.transactions.describe(one.transactionalId)));
  return described
    .flatMap((one) => (one !== undefined && OPEN_STATES.includes(one.state) ? [one] : []))
    .map((one) => ({ ...one, partitions: one.partitions.toSorted(comparePartitions) }))
    .toSorted((a, b) => a.startTimeMs - b.startTimeMs);
}

async function heldPartitions(admin: Admin): Promise<{
  readonly held: Pick<HeldPartition, "topic" | "partition" | "lastStableOffset" | "highWatermark">[];
  readonly unchecked: number;
}> {
  const partitions = await partitionsIn(admin, {});
  // In this order, records that arrive between the two lookups cannot look like an open transaction.
  const high = await admin.cluster.offsets(partitions, "latest", { retryTimeoutMs: LEADER_WAIT_MS });
  const stable = await admin.cluster.offsets(partitions, "latest", { readCommitted: true, retryTimeoutMs: 0 });
  const known = partitions.flatMap((at, index) => {
    const [end, last] = [must(high[index], "offset"), must(stable[index], "offset")];
    if (end.code !== ErrorCode.NONE || last.code !== ErrorCode.NONE) return [];
    return [{ ...at, lastStableOffset: last.offset, highWatermark: end.offset }];
  });
  return {
    held: known.filter(({ lastStableOffset, highWatermark }) => lastStableOffset < highWatermark),
    unchecked: partitions.length - known.length,
  };
}

/** Aborts the target only if it is still the transaction of the plan whose `planKey` was confirmed. */
export async function abortConfirmed(admin: Admin, target: AbortTarget, confirmedKey: string): Promise<void> {
  const plan = await planAbort(admin, target);
  if (planKey(plan) !== confirmedKey)
    throw new OperationalError(
      "ERR_TRANSACTION_CHANGED",
      "the transaction has changed since it was shown, so nothing was done; look at it again",
    );
  await abortTransaction(admin, plan);
}
