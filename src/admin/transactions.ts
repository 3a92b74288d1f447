import { brokerError } from "../kafka/client/kafka-client.ts";
import { partitionOffsets } from "../kafka/client/partition-offsets.ts";
import type {
  ActiveProducer,
  DescribedTransaction,
  ListedTransaction,
} from "../kafka/client/admin/transaction-admin.ts";
import { ErrorCode } from "../kafka/protocol/error-codes.ts";
import { TRANSACTION_STATE_TOPIC } from "../kafka/protocol/internal-topics.ts";
import type { TopicPartition } from "../kafka/protocol/topic-partition.ts";
import { isUndecidedTag } from "../kafka/protocol/extensions.ts";
import { OperationalError } from "../lib/error.ts";
import type { Long } from "../lib/bytes/long.ts";
import type { Admin } from "./admin.ts";
import { comparePartitions, partitionName } from "./partitions.ts";

/** The states in which a transaction holds back the last stable offset of its partitions. */
export const OPEN_STATES: readonly string[] = ["Ongoing", "PrepareCommit", "PrepareAbort", "PrepareEpochFence"];

/** Not one of Kafka's states: the transaction is open in a partition, but no coordinator will end it. */
export const HANGING = "Hanging";
/** Nor is this: its marker may have been in damaged bytes, and an operator must decide its outcome. */
export const UNDECIDED = "Undecided";

/** A transaction as one of its partitions sees it. */
export interface OpenTransaction extends TopicPartition {
  readonly startOffset: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly coordinatorEpoch: number;
  /** The timestamp of its last batch, which the producer may have chosen. */
  readonly lastTimestamp: Long;
  /** Null if no coordinator knows the producer id. */
  readonly transactionalId: string | null;
  /** One of `OPEN_STATES`, `HANGING` or `UNDECIDED`. */
  readonly state: string;
}

export interface StableOffset extends TopicPartition {
  readonly lastStableOffset: number;
  readonly highWatermark: number;
  /** Oldest first: the first one holds back the last stable offset. */
  readonly transactions: readonly OpenTransaction[];
}

export interface PartitionScope {
  /** Defaults to all topics, including the internal ones. */
  readonly topic?: string | undefined;
  readonly partition?: number | undefined;
  /** Only partitions with a replica on this broker. */
  readonly brokerId?: number | undefined;
}

export function listTransactions({ transactions }: Admin, { open = false } = {}): Promise<ListedTransaction[]> {
  return transactions.list(open ? { states: OPEN_STATES } : {});
}

/** Undefined if the id does not exist. It avoids the lookup where it can tell that this would create __transaction_state. */
export async function describeTransaction(admin: Admin, id: string): Promise<DescribedTransaction | undefined> {
  if (id === "" || (await lacksStateTopic(admin))) return undefined;
  const found = await admin.transactions.describe(id);
  return found === undefined ? undefined : { ...found, partitions: found.partitions.toSorted(comparePartitions) };
}

/** Sorted. Rejects with UNKNOWN_TOPIC_OR_PARTITION if the scope names something that does not exist. */
export async function partitionsIn(
  { client }: Pick<Admin, "client">,
  { topic, partition, brokerId }: PartitionScope,
): Promise<TopicPartition[]> {
  const { topics } = await client.metadata(topic === undefined ? null : [topic]);
  const found: TopicPartition[] = [];
  for (const { name, errorCode, partitions } of topics) {
    if (name === null) continue;
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw missing(`topic ${name}`);
    if (errorCode !== ErrorCode.NONE) throw brokerError(`failed to describe topic ${name}`, errorCode);
    const named = partitions.filter(({ partitionIndex }) => partition === undefined || partitionIndex === partition);
    if (partition !== undefined && named.length === 0) throw missing(`partition ${partition} of topic ${name}`);
    for (const { partitionIndex, replicaNodes } of named)
      if (brokerId === undefined || replicaNodes.some((id) => id === brokerId))
        found.push({ topic: name, partition: partitionIndex });
  }
  return found.toSorted(comparePartitions);
}

function missing(what: string): OperationalError {
  return new OperationalError("UNKNOWN_TOPIC_OR_PARTITION", `${what} does not exist`);
}

/**
 * The open transactions of these partitions on their leaders, or on `brokerId`, sorted by partition and start offset.
 * A coordinator forgets a partition only after its marker is written. So a transaction hangs, whatever its age, if it
 * is open both before and after its coordinator has denied it.
 */
export async function openTransactions(
  admin: Admin,
  partitions: readonly TopicPartition[],
  brokerId?: number,
): Promise<OpenTransaction[]> {
  const all = (await admin.transactions.producers(partitions, brokerId)).filter(isInTransaction);
  // An undecided transaction is listed last, and also as an open one if its producer has written no marker since.
  const open = [...new Map(all.map((producer) => [transactionKey(producer), producer])).values()];
  if (open.length === 0) return [];
  const owners = await ownersOf(admin, [...new Set(open.map(({ producerId }) => producerId))]);
  const stateOf = (producer: ActiveProducer): string => {
    if (isUndecidedTag(producer.coordinatorEpoch)) return UNDECIDED;
    const owner = owners.get(producer.producerId);
    return owner?.partitions.some((at) => comparePartitions(at, producer) === 0) === true ? owner.state : HANGING;
  };
  const denied = open.filter((producer) => stateOf(producer) === HANGING);
  const suspects = [...new Map(denied.map((at) => [partitionName(at), at])).values()];
  const stillOpen = new Set((await admin.transactions.producers(suspects, brokerId)).map(transactionKey));
  return open
    .filter((producer) => stateOf(producer) !== HANGING || stillOpen.has(transactionKey(producer)))
    .map((producer) => ({
      topic: producer.topic,
      partition: producer.partition,
      startOffset: producer.currentTxnStartOffset,
      producerId: producer.producerId,
      producerEpoch: producer.producerEpoch,
      coordinatorEpoch: producer.coordinatorEpoch,
      lastTimestamp: producer.lastTimestamp,
      transactionalId: owners.get(producer.producerId)?.transactionalId ?? null,
      state: stateOf(producer),
    }))
    .toSorted((a, b) => comparePartitions(a, b) || a.startOffset - b.startOffset);
}

function isInTransaction({ currentTxnStartOffset }: ActiveProducer): boolean {
  return currentTxnStartOffset >= 0;
}

function transactionKey(producer: ActiveProducer): string {
  return `${partitionName(producer)} ${producer.producerId} ${producer.currentTxnStartOffset}`;
}

/**
 * The transactional ids that own these producer ids. An offline coordinator's ids would be missing from the list and
 * look like hanging transactions, so every partition of __transaction_state must have the same leader throughout.
 */
async function ownersOf(admin: Admin, producerIds: readonly number[]): Promise<Map<number, DescribedTransaction>> {
  const { client, transactions } = admin;
  const partitions = await statePartitions(admin);
  const leadership = async (): Promise<string> => {
    const ends = await partitionOffsets(
      client,
      partitions.map((at) => ({ ...at, at: "latest" })),
    );
    const offline = ends.find(({ code }) => code !== ErrorCode.NONE);
    if (offline !== undefined) throw uncertain(`${partitionName(offline)} has no working leader; start its brokers`);
    return partitions.map((at) => client.partition(at)?.leaderEpoch).join();
  };
  const before = await leadership();
  const coordinators = new Set(partitions.flatMap((at) => client.partition(at)?.leader ?? []));
  const listed = await transactions.list({ producerIds }, [...coordinators]);
  if ((await leadership()) !== before) throw uncertain("a transaction coordinator has just moved; try again");
  const described = await Promise.all(listed.map(({ transactionalId }) => transactions.describe(transactionalId)));
  return new Map(described.flatMap((owner) => (owner === undefined ? [] : [[owner.producerId, owner] as const])));
}

function uncertain(reason: string): OperationalError {
  return new OperationalError("COORDINATOR_NOT_AVAILABLE", `cannot tell which transactions hang: ${reason}`);
}

/** Empty if no client has used transactions yet. Asks for all topics, because a broker creates this one if named. */
async function statePartitions({ client }: Admin): Promise<TopicPartition[]> {
  const { topics } = await client.metadata(null);
  const partitions = topics.find(({ name }) => name === TRANSACTION_STATE_TOPIC)?.partitions ?? [];
  return partitions.map(({ partitionIndex }) => ({ topic: TRANSACTION_STATE_TOPIC, partition: partitionIndex }));
}

/** A topic is also missing from the list if this user may not describe it. */
async function lacksStateTopic(admin: Admin): Promise<boolean> {
  if ((await statePartitions(admin)).length > 0) return false;
  const resource = { type: "topic", name: TRANSACTION_STATE_TOPIC } as const;
  const [described] = await admin.cluster.describeConfigs([resource], { synonyms: false });
  return described?.code !== ErrorCode.TOPIC_AUTHORIZATION_FAILED;
}

export async function findHanging(admin: Admin, scope: PartitionScope): Promise<OpenTransaction[]> {
  const open = await openTransactions(admin, await partitionsIn(admin, scope), scope.brokerId);
  return open.filter(({ state }) => state === HANGING || state === UNDECIDED);
}

/** How far read_committed consumers can read in each partition, and the transactions that stop them. */
export async function stableOffsets(admin: Admin, scope: PartitionScope): Promise<StableOffset[]> {
  const partitions = await partitionsIn(admin, scope);
  const open = await openTransactions(admin, partitions);
  const latest = async (readCommitted: boolean): Promise<number[]> => {
    const queries = partitions.map((at) => ({ ...at, at: "latest" as const }));
    return (await partitionOffsets(admin.client, queries, { readCommitted })).map((result) => {
      if (result.code !== ErrorCode.NONE)
        throw brokerError(`failed to get the offsets of ${partitionName(result)}`, result.code);
      return result.offset;
    });
  };
  const stable = await latest(true);
  const high = await latest(false);
  return partitions.map((at, index) => ({
    ...at,
    lastStableOffset: stable[index] ?? -1,
    highWatermark: high[index] ?? -1,
    transactions: open.filter((transaction) => comparePartitions(transaction, at) === 0),
  }));
}

export type AbortTarget = { readonly transactionalId: string } | (TopicPartition & { readonly startOffset: number });

/** The steps that abort a transaction, in order. At least one is set. */
export interface AbortPlan {
  /** The id whose producer is fenced. Its coordinator aborts its ongoing transaction, if it has one. */
  readonly fence: DescribedTransaction | null;
  /** The hanging transaction that gets an abort marker. */
  readonly marker: OpenTransaction | null;
}

/** Changes nothing. Rejects with ERR_NOTHING_TO_ABORT unless the target is ongoing or hanging. */
export async function planAbort(admin: Admin, target: AbortTarget): Promise<AbortPlan> {
  if ("transactionalId" in target) return { fence: await ongoing(admin, target.transactionalId), marker: null };
  const open = await openTransactions(admin, await partitionsIn(admin, target));
  const found = open.find(({ startOffset }) => startOffset === target.startOffset);
  if (found === undefined)
    throw nothingToAbort(
      `no open transaction starts at offset ${target.startOffset} of ${partitionName(target)}` +
        (open.length === 0 ? "" : `; the oldest starts at ${open[0]?.startOffset}`),
    );
  if (found.state === UNDECIDED)
    throw nothingToAbort("the marker of this transaction may be lost; use odradek transactions decide");
  if (found.transactionalId === null) return { fence: null, marker: found };
  if (found.state !== HANGING) return { fence: await ongoing(admin, found.transactionalId), marker: null };
  // With the same epoch, the producer could write here again before the marker, and commit without those records.
  const owner = await admin.transactions.describe(found.transactionalId);
  return { fence: owner?.producerEpoch === found.producerEpoch ? owner : null, marker: found };
}

async function ongoing(admin: Admin, transactionalId: string): Promise<DescribedTransaction> {
  const found = await describeTransaction(admin, transactionalId);
  if (found === undefined) throw nothingToAbort(`transactional ID ${transactionalId} does not exist`);
  if (found.state === "Ongoing") return found;
  throw nothingToAbort(
    OPEN_STATES.includes(found.state)
      ? `the transaction of ${transactionalId} is already ending (${found.state}); it completes once all of its ` +
          "partitions have a leader and enough in-sync replicas"
      : `transactional ID ${transactionalId} has no open transaction (state ${found.state})`,
  );
}

function nothingToAbort(reason: string): OperationalError {
  return new OperationalError("ERR_NOTHING_TO_ABORT", `nothing to abort: ${reason}`);
}

/**
 * Carries out a plan, however old it is. Rejects with ERR_TRANSACTION_CHANGED if the transaction is no longer the one
 * that was planned for, or if it ended by itself while its producer was being fenced.
 */
export async function abortTransaction(admin: Admin, plan: AbortPlan): Promise<void> {
  const { fence, marker } = await planAbort(admin, plan.marker === null ? byId(plan) : byOffset(plan.marker));
  if (planKey({ fence, marker }) !== planKey(plan))
    throw changed("the transaction has changed since it was described, so nothing was done; look at it again");
  if (fence !== null) {
    const { producerId, producerEpoch } = await admin.transactions.fence(fence);
    // An abort uses up an epoch of its own.
    if (marker === null && producerId === fence.producerId && producerEpoch === fence.producerEpoch + 1)
      throw changed(
        `the producer of ${fence.transactionalId} was fenced, but it had just ended its transaction itself`,
      );
  }
  if (marker !== null) await admin.transactions.writeAbortMarker(marker);
}

function byId({ fence }: AbortPlan): AbortTarget {
  return { transactionalId: fence?.transactionalId ?? "" };
}

function byOffset({ topic, partition, startOffset }: OpenTransaction): AbortTarget {
  return { topic, partition, startOffset };
}

/** Equal for two plans that abort the same transaction. */
export function planKey({ fence, marker }: AbortPlan): string {
  const fenced = [fence?.producerId, fence?.producerEpoch, marker === null ? fence?.startTimeMs : undefined];
  return [...fenced, marker?.producerId, marker?.producerEpoch].join();
}

function changed(message: string): OperationalError {
  return new OperationalError("ERR_TRANSACTION_CHANGED", message);
}
