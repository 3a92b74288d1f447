import { expect, test } from "vitest";
import { mayBecomeWhole } from "./cuts.ts";

test.each(["broker 2 cannot pause transactions, because it runs Apache Kafka", "other words"])(
  "whether the follower waits for a whole cut does not depend on the words: %s",
  (reason) => {
    const topics = [{ configs: {}, partitions: [{ transactionsEnd: 1 }] }];
    const waits = (run: object, transactions: object = { whole: false, reason }) =>
      mayBecomeWhole({ topics, transactions }, { reachedCut: true, ...run });
    expect(waits({ cannotPause: false })).toBe(true);
    expect(waits({ cannotPause: true })).toBe(false);
    expect(waits({ cannotPause: true, reachedCut: false })).toBe(true);
    expect(waits({ cannotPause: false }, { whole: true })).toBe(false);
  },
);
