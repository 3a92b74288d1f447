import { expect, test } from "vitest";
import { mayBecomeWhole } from "./cuts.ts";

test.each(["broker 2 cannot pause transactions, because it runs Apache Kafka", "other words"])(
  "whether the follower waits for a whole cut does not depend on the words: %s",
  (reason) => {
    const waits = (run: object) =>
      mayBecomeWhole({ topics: [] }, { reachedCut: true, transactions: { whole: false, reason }, ...run });
    expect(waits({ cannotPause: false })).toBe(true);
    expect(waits({ cannotPause: true })).toBe(false);
    expect(waits({ cannotPause: true, reachedCut: false })).toBe(true);
    expect(waits({ cannotPause: false, transactions: { whole: true } })).toBe(false);
  },
);
