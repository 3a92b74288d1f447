import { expect, test } from "vitest";
import { healthReports } from "../../../../test/support/simulated/health-reports.ts";
import type { LeaderStatus } from "../../replication/leader-status.ts";
import { findFaults } from "../../znodes/demotion-policy.ts";
import { followersToDrop, shouldHandOver } from "./leader-policy.ts";

interface Situation extends Partial<LeaderStatus> {
  disks?: string;
  links?: string;
  /** Of brokers 2, 3 and so on. One that lags has 90 records. */
  lagsMs?: number[];
  min?: number;
}

/** Broker 1 leads, and has 100 records. */
function decide({ disks = "ok ok ok", links = "", lagsMs = [0, 0], min = 2, ...rest }: Situation): string {
  const faults = findFaults(healthReports(disks, links));
  const rules = { inSyncMin: min, lagMsMax: 1000, handOverMs: 9000, isRegistered: () => true };
  const status: LeaderStatus = {
    topic: "t",
    partition: 0,
    leader: 1,
    followers: lagsMs.map((lagMs, at) => ({
      id: at + 2,
      isInSync: true,
      endOffset: lagMs > 0 ? 90 : 100,
      lagMs,
      silentMs: lagMs,
    })),
    endOffset: 100,
    leaderOnlyEnd: -1,
    awaitsFollowers: false,
    hasTransactions: false,
    progress: "unknown",
    ...rest,
  };
  if (shouldHandOver(faults, status, rules)) return "hands over";
  const dropped = followersToDrop(faults, status, rules);
  return dropped.length === 0 ? "stays" : `drops ${dropped.join()}`;
}

const ACKS_1 = { leaderOnlyEnd: 100 };
const ACKS_ALL = { awaitsFollowers: true };
const CUT_OFF = { links: "2>1 3>1", lagsMs: [6000, 6000] };
const STALLED = { disks: "stalled ok ok" };

test.each<[string, string, Situation]>([
  ["one cut link", "drops 2", { links: "2>1 1>2", lagsMs: [6000, 0], ...ACKS_ALL }],
  ["one cut link and no new records", "stays", { links: "2>1", lagsMs: [6000, 0], endOffset: 90 }],
  ["a link that fails only for pings", "stays", { links: "2>1", lagsMs: [200, 0] }],
  ["a lag that no fault explains", "stays", { links: "2>3", lagsMs: [6000, 0] }],
  ["no follower and acks=all", "hands over", { ...CUT_OFF, ...ACKS_ALL }],
  ["no follower and acks=1", "drops 2,3", { ...CUT_OFF, ...ACKS_1 }],
  ["no follower and both", "hands over", { ...CUT_OFF, ...ACKS_1, ...ACKS_ALL }],
  ["no follower and both, which it can commit alone", "drops 2,3", { ...CUT_OFF, ...ACKS_1, ...ACKS_ALL, min: 1 }],
  ["no follower, acks=1 and transactions", "hands over", { ...CUT_OFF, ...ACKS_1, hasTransactions: true }],
  ["no follower for long, and both", "drops 2,3", { ...CUT_OFF, ...ACKS_1, ...ACKS_ALL, lagsMs: [20_000, 20_000] }],
  ["a successor that could not commit either", "drops 2", { ...CUT_OFF, ...ACKS_ALL, lagsMs: [6000] }],
  ["followers that fetch, though it reaches nobody", "stays", { links: "1>2 1>3", ...ACKS_ALL }],
  ["transactions that it cannot verify", "hands over", { links: "1>2 1>3", hasTransactions: true }],
  ["markers that it cannot send", "hands over", { links: "1>2 1>3", topic: "__transaction_state" }],
  ["a full directory, like most brokers", "hands over", { disks: "full full ok" }],
  ["a full directory, like all followers", "stays", { disks: "full full ok", lagsMs: [0] }],
  ["a full directory and uncopied acks=1 records", "stays", { disks: "full ok ok", lagsMs: [50, 50], ...ACKS_1 }],
  ["a full directory and an internal topic", "stays", { disks: "full ok ok", topic: "__consumer_offsets" }],
  ["a stalled disk and no writes", "hands over", STALLED],
  ["a stalled disk that takes the writes", "stays", { ...STALLED, progress: "steady" }],
  [
    "a stalled disk that serves no reads",
    "hands over",
    { ...STALLED, ...ACKS_ALL, progress: "steady", lagsMs: [6000, 6000] },
  ],
  [
    "a stalled disk and followers that lack acks=1 records",
    "stays",
    { ...STALLED, ...ACKS_1, ...ACKS_ALL, progress: "steady", lagsMs: [4000, 4000] },
  ],
  [
    "a stalled disk that takes the writes, and a cut link",
    "drops 2",
    { ...STALLED, progress: "steady", links: "2>1", lagsMs: [6000, 0] },
  ],
  ["a stalled disk that a successor would need", "stays", { ...STALLED, lagsMs: [0] }],
  ["a stalled disk and stuck writes", "hands over", { ...STALLED, lagsMs: [0], progress: "stuck" }],
])("a leader with %s %s", (_, decision, situation) => {
  expect(decide(situation)).toBe(decision);
});
