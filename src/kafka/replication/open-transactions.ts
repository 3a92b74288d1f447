import type { PartitionLog } from "../log/log.ts";
import type { ProducerEntry } from "../log/producers/producer-entry.ts";

/** A transaction that has records in a log, but no marker. */
export interface OpenTransaction {
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly coordinatorEpoch: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
  /** It may be the rest of an undecided transaction, or a later one. `firstOffset` is then the start of the hole. */
  readonly followsHole: boolean;
}

/** Leaves out what precedes an undecided hole, because the operator decides that. */
export function openTransactionOf(log: PartitionLog, producerId: number): OpenTransaction | undefined {
  const entry = log.producers.get(producerId);
  return entry === undefined || entry.currentTxnFirstOffset < 0 ? undefined : afterHoles(log, entry);
}

export function openTransactionsOf(log: PartitionLog): OpenTransaction[] {
  return Array.from(log.openTransactions, ({ producerId }) => openTransactionOf(log, producerId)).filter(
    (open) => open !== undefined,
  );
}

function afterHoles(log: PartitionLog, entry: ProducerEntry): OpenTransaction | undefined {
  const { producerId, epoch: producerEpoch, coordinatorEpoch, currentTxnFirstOffset, lastOffset } = entry;
  const hole = log.undecided.findLast(
    ({ from, transactions }) =>
      from > currentTxnFirstOffset && transactions.some((undecided) => undecided.producerId === producerId),
  );
  if (hole !== undefined && lastOffset < hole.from) return undefined;
  const firstOffset = hole?.from ?? currentTxnFirstOffset;
  return { producerId, producerEpoch, coordinatorEpoch, firstOffset, lastOffset, followsHole: hole !== undefined };
}
