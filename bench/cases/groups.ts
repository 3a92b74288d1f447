import type { Case } from "../case.ts";
import { drive, driveOurs } from "../drivers/run.ts";
import { scaled } from "../scale.ts";
import { withTopic } from "../topics.ts";

const MEMBERS = 10;

/** Each round uses a new group. */
let groups = 0;

/** The topology and rounds of both cases. */
const usual = { topology: "three", rounds: 5, warmups: 1 } as const;

/** Uses our own client on both sides: librdkafka pauses for 0.5 to 2 s when one generation supersedes another. */
const rebalance: Case = {
  ...usual,
  id: "group-rebalance-10",
  title: "a group of 10 members, 30 partitions",
  figures: [
    { key: "joinMs", title: "rebalance when all join at once", unit: "ms", better: "less" },
    { key: "leaveMs", title: "rebalance when one leaves", unit: "ms", better: "less" },
  ],
  run: (contestant, meter) =>
    withTopic(contestant, 3 * MEMBERS, (topic) =>
      meter(() =>
        driveOurs("rebalance", {
          bootstrap: contestant.bootstrap,
          topic,
          group: `bench-${++groups}`,
          members: MEMBERS,
          partitions: 3 * MEMBERS,
        }),
      ),
    ),
};

const commits: Case = {
  ...usual,
  id: "group-commits-10000",
  title: "10,000 sequential commits",
  rounds: 3,
  figures: [{ key: "commitSeconds", title: "time", unit: "s", better: "less" }],
  run: (contestant, meter) =>
    withTopic(contestant, MEMBERS * 3, (topic) =>
      meter(() =>
        drive("group", {
          bootstrap: contestant.bootstrap,
          topic,
          group: `bench-${++groups}`,
          members: MEMBERS,
          commits: scaled(10_000),
        }),
      ),
    ),
};

export const groupCases: readonly Case[] = [rebalance, commits];
