import { expect, test } from "vitest";
import { healthReports } from "../../../../test/support/simulated/health-reports.ts";
import type { LeaderStatus } from "../../replication/leader-status.ts";
import { findFaults } from "../../znodes/demotion-policy.ts";
import { decideHandOver, followersToDrop } from "./leader-policy.ts";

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
  const rules = { inSyncMin: min, lagMsMax: 1000, isRegistered: () => true };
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
    hasUncommittedAcks: false,
    commitLagMs: Math.max(...lagsMs),
    hasTransactions: false,
    progress: "unknown",
    ...rest,
  };
  const decision = decideHandOver(faults, status, rules);
  if (decision !== "stay") return decision === "handOver" ? "hands over" : "lets them catch up";
  const dropped = followersToDrop(faults, status, rules);
  return dropped.length === 0 ? "stays" : `drops ${dropped.join()}`;
}

const ACKS_1 = { leaderOnlyEnd: 100, hasUncommittedAcks: true };
const WAITING_ACKS_1 = { leaderOnlyEnd: 100 };
const UNVERIFIED = { links: "1>2 1>3", hasTransactions: true };
const CUT_OFF = { links: "2>1 3>1", lagsMs: [6000, 6000] };
const STALLED = { disks: "stalled ok ok" };

test.each<[string, string, Situation]>([
  ["one cut link", "drops 2", { links: "2>1 1>2", lagsMs: [6000, 0] }],
  ["one cut link and no new records", "stays", { links: "2>1", lagsMs: [6000, 0], endOffset: 90 }],
  ["a link that fails only for pings", "stays", { links: "2>1", lagsMs: [200, 0] }],
  ["a lag that no fault explains", "stays", { links: "2>3", lagsMs: [6000, 0] }],
  ["no follower and acks=all", "hands over", CUT_OFF],
  ["no follower and acks=1", "drops 2,3", { ...CUT_OFF, ...ACKS_1 }],
  ["no follower and an acks=1 write that waits", "drops 2,3", { ...CUT_OFF, ...WAITING_ACKS_1 }],
  ["no follower, acks=1 and transactions", "drops 2,3", { ...CUT_OFF, ...ACKS_1, hasTransactions: true }],
  [
    "followers that lack the latest acks=1 records",
    "lets them catch up",
    { ...UNVERIFIED, ...ACKS_1, lagsMs: [50, 50] },
  ],
  [
    "followers that lack only unacknowledged records",
    "hands over",
    { ...UNVERIFIED, ...WAITING_ACKS_1, lagsMs: [50, 50] },
  ],
  ["a second follower that cannot catch up", "drops 3", { ...UNVERIFIED, ...ACKS_1, lagsMs: [0, 1500] }],
  ["a successor that could not commit either", "drops 2", { ...CUT_OFF, lagsMs: [6000] }],
  ["followers that fetch, though it reaches nobody", "stays", { links: "1>2 1>3" }],
  ["transactions that it cannot verify", "hands over", UNVERIFIED],
  ["markers that it cannot send", "hands over", { links: "1>2 1>3", topic: "__transaction_state" }],
  ["a full directory, like most brokers", "hands over", { disks: "full full ok" }],
  ["a full directory, like all followers", "stays", { disks: "full full ok", lagsMs: [0] }],
  ["a full directory and uncopied acks=1 records", "stays", { disks: "full ok ok", lagsMs: [2000, 2000], ...ACKS_1 }],
  [
    "a full directory, like a follower that lacks acks=1 records",
    "drops 2",
    { disks: "full full ok", lagsMs: [2000, 0], ...ACKS_1 },
  ],
  ["a full directory and an internal topic", "stays", { disks: "full ok ok", topic: "__consumer_offsets" }],
  ["a stalled disk and no writes", "hands over", STALLED],
  ["a stalled disk that takes the writes", "stays", { ...STALLED, progress: "steady" }],
  ["a stalled disk that serves no reads", "hands over", { ...STALLED, progress: "steady", lagsMs: [6000, 6000] }],
  [
    "a stalled disk and followers that lack acks=1 records",
    "stays",
    { ...STALLED, ...ACKS_1, progress: "steady", lagsMs: [4000, 4000] },
  ],
  [
    "a stalled disk that takes the writes, and a cut link",
    "drops 2",
    { ...STALLED, progress: "steady", links: "2>1", lagsMs: [6000, 0] },
  ],
  ["a stalled disk that a successor would need", "stays", { ...STALLED, lagsMs: [0] }],
  ["a stalled disk and stuck writes", "hands over", { ...STALLED, lagsMs: [0], progress: "stuck" }],
  [
    "stuck writes and uncopied acks=1 records",
    "stays",
    { ...STALLED, ...ACKS_1, lagsMs: [3000, 3000], progress: "stuck" },
  ],
])("a leader with %s %s", (_, decision, situation) => {
  expect(decide(situation)).toBe(decision);
});
