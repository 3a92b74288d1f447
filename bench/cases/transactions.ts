import { milliseconds, perSecond, type Case, type Load, type Measured, type Meter } from "../case.ts";
import type { Contestant } from "../contestants/contestant.ts";
import { drive, type Arguments } from "../drivers/run.ts";
import { roundSeconds } from "../scale.ts";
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

export const transactionsCase: Case = {
  id: "transactions-16",
  title: "Transactions, 16 producers",
  topology: "three",
  core: true,
  timed: true,
  warmWith: [warming],
  figures: [perSecond("transactionsPerSecond", 1.5), milliseconds("p99Ms", "p99")],
  run: (contestant, meter) => transact(contestant, meter, { producers: 16, seconds: Math.ceil(roundSeconds()) }),
};
