import type { Case, Load } from "../case.ts";
import { drive } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { withTopic } from "../topics.ts";

const smallTransactions: Load = (contestant) =>
  withTopic(contestant, 3, (topic) =>
    drive("transactions", {
      bootstrap: contestant.bootstrap,
      topic,
      producers: 16,
      records: 30,
      size: 100,
      seconds: 3,
    }),
  );

/** With one producer the clients' pauses after CONCURRENT_TRANSACTIONS count in full; with many, the brokers' work does. */
function transactions(producers: number, core: boolean): Case {
  return {
    id: `transactions-${producers}`,
    title: `Transactions, ${producers} producer${producers === 1 ? "" : "s"}`,
    topology: "three",
    ...(core ? { seconds: 22, peers: ["apache"] } : {}),
    rounds: 3,
    warmWith: [smallTransactions],
    figures: [
      { key: "transactionsPerSecond", title: "", unit: "/s", better: "more", goal: 1.5 },
      { key: "p99Ms", title: "p99", unit: "ms", better: "less" },
    ],
    run: (contestant, meter) =>
      withTopic(contestant, 3, async (topic) => {
        const place = { bootstrap: contestant.bootstrap, topic };
        const measured = await meter(() =>
          drive("transactions", { ...place, producers, records: 100, size: 100, seconds: scaled(3) }),
        );
        // A commit is acknowledged before its markers are written, so check that every record becomes readable.
        await drive("consume", {
          ...place,
          // createTopic wrote one record to each partition.
          records: (measured["records"] ?? 0) + 3,
          "set.isolation.level": "read_committed",
        });
        return measured;
      }),
  };
}

export const transactionCases: readonly Case[] = [transactions(16, true), transactions(1, false)];
