import type { Clock } from "../../host/clock.ts";
import { family, labels, single, type Family } from "../../lib/metrics.ts";
import type { TransactionCoordinator } from "../coordinators/transaction/transaction-coordinator.ts";
import type { PartitionLog } from "../log/log.ts";
import type { ReplicaManager } from "../replication/replica-manager.ts";
import type { PartitionVerifier } from "./producers/partition-verifier.ts";

export interface TransactionSources {
  readonly clock: Clock;
  readonly transactions: Pick<TransactionCoordinator, "view">;
  readonly verifier: Pick<PartitionVerifier, "failures">;
  readonly replicas: Pick<ReplicaManager, "partitions">;
  /** transaction.max.timeout.ms */
  readonly timeoutMsMax: number;
}

/** Source: ProducerStateManager.LateTransactionBufferMs at 3.8.0. */
const LATE_AFTER_TIMEOUT_MS = 5 * 60_000;

/** The metrics of transactions, named as in metrics.ts. */
export function transactionFamilies({
  clock,
  transactions,
  verifier,
  replicas,
  timeoutMsMax,
}: TransactionSources): Family[] {
  const openStarts = (): number[] =>
    Array.from(transactions.view.transactions("open"), ([, value]) => value.startWallMs);
  return [
    single(
      "gauge",
      "kafka_coordinator_transaction_transactionmarkerchannelmanager_unknowndestinationqueuesize",
      "Transactions with a marker that is being retried",
      () => transactions.view.retrying("markers"),
    ),
    single(
      "gauge",
      "kafka_coordinator_transaction_transactionmarkerchannelmanager_logappendretryqueuesize",
      "Transactions with a state record that is being retried",
      () => transactions.view.retrying("write"),
    ),
    single(
      "gauge",
      "kafka_server_replicamanager_partitionswithlatetransactionscount",
      "Led partitions with an open transaction that has been idle 5 minutes longer than transaction.max.timeout.ms",
      () => {
        const lateBefore = clock.wallMs() - timeoutMsMax - LATE_AFTER_TIMEOUT_MS;
        return replicas.partitions.filter(({ isLeader, log }) => isLeader && hasIdleTransaction(log, lateBefore))
          .length;
      },
    ),
    single(
      "counter",
      "kafka_server_addpartitionstotxnmanager_verificationfailurerate_total",
      "Transactional writes refused because their coordinator did not confirm the partition",
      () => verifier.failures,
    ),
    single(
      "gauge",
      "odradek_transactional_ids",
      "Transactional ids that this broker coordinates",
      () => transactions.view.idCount,
    ),
    single("gauge", "odradek_transactions_open", "Transactions that are ongoing or ending", () => openStarts().length),
    single("gauge", "odradek_transactions_oldest_open_seconds", "Age of the oldest open transaction, or 0", () => {
      const wallMs = clock.wallMs();
      return (wallMs - openStarts().reduce((oldest, start) => Math.min(oldest, start), wallMs)) / 1000;
    }),
    family(
      "counter",
      "odradek_transactions_completed_total",
      "Transactions completed by this coordinator",
      function* () {
        for (const result of ["committed", "aborted"] as const)
          yield [labels({ result }), transactions.view.counts[result]];
      },
    ),
    single(
      "counter",
      "odradek_transactions_timed_out_total",
      "Aborts started because a transaction exceeded its timeout",
      () => transactions.view.counts.timedOut,
    ),
  ];
}

function hasIdleTransaction(log: PartitionLog, sinceWallMs: number): boolean {
  if (log.lastStableOffset === log.highWatermark) return false;
  return [...log.producers.values()].some(
    (entry) => entry.currentTxnFirstOffset >= 0 && entry.lastTimestamp < sinceWallMs,
  );
}
