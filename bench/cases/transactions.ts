import type { Case } from "../case.ts";
import { drive } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { withTopic } from "../topics.ts";

const TOPIC = "transactions";

/** With one producer the clients' pauses after CONCURRENT_TRANSACTIONS count in full; with many, the brokers' work does. */
function transactions(producers: number, core: boolean): Case {
  return {
    id: `transactions-${producers}`,
    title: `transactions of 100 records of 100 B, 3 partitions, ${producers} producer${producers === 1 ? "" : "s"}`,
    topology: "three",
    core,
    rounds: core ? 5 : 3,
    warmups: 2,
    figures: [
      { key: "transactionsPerSecond", title: "committed", unit: "1/s", better: "more", reach: 1 },
      { key: "p99Ms", title: "p99 of a transaction", unit: "ms", better: "less" },
    ],
    run: (contestant, meter) =>
      withTopic(contestant, TOPIC, 3, async () => {
        const place = { bootstrap: contestant.bootstrap, topic: TOPIC };
        const measured = await meter(() =>
          drive("transactions", { ...place, producers, records: 100, size: 100, seconds: scaled(5) }),
        );
        // A commit is acknowledged before its markers are written, so check that every record becomes readable.
        await drive("consume", {
          ...place,
          records: measured["records"] ?? 0,
          "set.isolation.level": "read_committed",
        });
        return measured;
      }),
  };
}

export const transactionCases: readonly Case[] = [transactions(1, true), transactions(16, false)];
