import { Prng } from "../../src/lib/prng.ts";

/** What a seed chooses for the transaction workload. */
export interface TransactionsDraw {
  /** Lines of server.properties. */
  readonly brokerSettings: readonly string[];
  readonly copiers: number;
  readonly transactionTimeoutMs: number;
  readonly pauseMsMax: number;
  readonly incidentOneIn: number;
  readonly readerBytesMax: number;
  /** Of the compacted topic. */
  readonly cleanupPolicy: string;
  readonly segmentBytes: number;
}

export function drawTransactions(seed: string): TransactionsDraw {
  const draws = new Prng(seed).fork("transactions");
  return {
    brokerSettings: [
      `transaction.state.log.num.partitions=${draws.pick([1, 1, 2])}`,
      "transaction.state.log.replication.factor=3",
      `transaction.state.log.min.isr=${draws.between(1, 2)}`,
      `transaction.state.log.segment.bytes=${draws.pick([2048, 16_384])}`,
      `transaction.state.log.load.buffer.size=${draws.pick([1024, 5_242_880])}`,
      `transaction.abort.timed.out.transaction.cleanup.interval.ms=${draws.pick([300, 1000])}`,
    ],
    copiers: draws.pick([0, 1, 2, 2]),
    transactionTimeoutMs: draws.pick([2000, 3000]),
    pauseMsMax: draws.pick([800, 1600, 1600]),
    incidentOneIn: draws.pick([3, 6]),
    readerBytesMax: draws.pick([200, 100_000]),
    cleanupPolicy: draws.pick(["compact", "compact,delete"]),
    segmentBytes: draws.pick([600, 1500]),
  };
}
