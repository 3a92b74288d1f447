import type { Case, Load, Measured, Meter } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, type Arguments } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { withTopic } from "../topics.ts";

/** Runs transactions on a new topic. A commit is acknowledged before its markers are written, so it also reads them. */
function transact(contestant: Contestant, meter: Meter, given: Arguments): Promise<Measured> {
  return withTopic(contestant, 3, async (topic) => {
    const place = { bootstrap: contestant.bootstrap, topic };
    const measured = await meter(() => drive("transactions", { ...place, records: 100, size: 100, ...given }));
    // createTopic wrote one record to each partition.
    const records = (measured["records"] ?? 0) + 3;
    await drive("consume", { ...place, records, "set.isolation.level": "read_committed" });
    return measured;
  });
}

const warming: Load = (contestant) =>
  transact(contestant, (load) => load(), { producers: 48, records: 30, seconds: 3 });

/** With one producer the clients' pauses after CONCURRENT_TRANSACTIONS count in full; with many, the brokers' work does. */
function transactions(producers: number): Case {
  return {
    id: `transactions-${producers}`,
    title: `Transactions, ${producers} producer${producers === 1 ? "" : "s"}`,
    topology: "three",
    rounds: 3,
    warmWith: [warming],
    figures: [
      { key: "transactionsPerSecond", title: "", unit: "/s", better: "more", goal: 1.5 },
      { key: "p99Ms", title: "p99", unit: "ms", better: "less" },
    ],
    run: (contestant, meter) => transact(contestant, meter, { producers, seconds: scaled(3) }),
  };
}

export const transactionCases: readonly Case[] = [transactions(16), transactions(1)];
