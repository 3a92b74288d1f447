import { describe, expect, test } from "vitest";
import { makeZxid, ZXID_ZERO, type Zxid } from "../../protocol/ids.ts";
import { logBytesMax, planSync, snapshotZxid, type LeaderHistory, type SyncPlan } from "./sync-plan.ts";

const z = makeZxid;
const NOTHING = Buffer.alloc(0);

function history(zxids: readonly Zxid[], options: Partial<LeaderHistory> = {}): LeaderHistory {
  const entries = zxids.map((zxid) => ({ zxid, payload: NOTHING }));
  return {
    lastZxid: zxids.at(-1) ?? ZXID_ZERO,
    window: { min: zxids[0], max: zxids.at(-1), from: (zxid) => entries.filter((entry) => entry.zxid >= zxid) },
    logStart: undefined,
    forceSnapshot: false,
    ...options,
  };
}

const LEADER = history([z(1, 3), z(1, 4), z(1, 5), z(2, 1), z(2, 2)]);

function summarize(plan: SyncPlan): unknown {
  if (plan.kind !== "history") return plan.kind;
  return [plan.head.kind, plan.head.zxid, plan.transactions.map(({ zxid }) => zxid)];
}

describe("a learner's synchronization", () => {
  test.each([
    ["has everything: an empty DIFF", z(2, 2), ["diff", z(2, 2), []]],
    ["is behind within the window: a DIFF with the rest", z(1, 4), ["diff", z(2, 2), [z(1, 5), z(2, 1), z(2, 2)]]],
    ["is at the window's first transaction", z(1, 3), ["diff", z(2, 2), [z(1, 4), z(1, 5), z(2, 1), z(2, 2)]]],
    ["has more than the leader: TRUNC", z(2, 9), ["trunc", z(2, 2), []]],
    ["has more of a later epoch: TRUNC", z(3, 1), ["trunc", z(2, 2), []]],
    ["has more of an epoch than the next leader kept: SNAP", z(1, 6), "snap"],
    // A snapshot with that zxid may lack (1,5), which was not yet committed at the time.
    ["is at the start of an epoch inside the window: SNAP", z(2, 0), "snap"],
    ["is at the start of a later epoch: SNAP", z(3, 0), "snap"],
    ["is older than the window, and the log is unusable: SNAP", z(1, 2), "snap"],
    ["has nothing: SNAP", ZXID_ZERO, "snap"],
  ])("%s", (_title, learner, expected) => {
    expect(summarize(planSync(learner, LEADER))).toEqual(expected);
  });

  test("zookeeper.forceSnapshotSync sends a snapshot whatever the learner has", () => {
    expect(planSync(z(2, 2), { ...LEADER, forceSnapshot: true })).toEqual({ kind: "snap" });
  });

  test("with an empty window, compares only with the leader's last zxid", () => {
    const empty = history([], { lastZxid: z(2, 2) });
    expect(summarize(planSync(z(2, 2), empty))).toEqual(["diff", z(2, 2), []]);
    expect(summarize(planSync(z(2, 3), empty))).toEqual(["trunc", z(2, 2), []]);
    expect(summarize(planSync(z(2, 1), empty))).toEqual("snap");
    expect(summarize(planSync(z(2, 1), { ...empty, logStart: z(2, 1) }))).toEqual("log");
  });

  test("sends SNAP instead of TRUNC to a zxid in no log, with a zxid above what the learner must discard", () => {
    for (const lastZxid of [ZXID_ZERO, z(2, 0)]) {
      expect(summarize(planSync(z(2, 3), history([], { lastZxid })))).toBe("snap");
      expect(snapshotZxid(z(2, 3), lastZxid, 4)).toBe(z(3, 0));
    }
    expect(snapshotZxid(z(2, 3), z(2, 4), 4)).toBe(z(2, 4));
    expect(snapshotZxid(z(3, 0), z(2, 4), 4)).toBe(z(2, 4));
  });

  test("the snapshot zxid does not cover the learner's outstanding proposals of the current epoch", () => {
    expect(snapshotZxid(z(2, 3), z(2, 1), 2)).toBe(z(2, 1));
    expect(snapshotZxid(z(2, 1), ZXID_ZERO, 2)).toBe(ZXID_ZERO);
  });

  test("never sends a DIFF across a gap in the window", () => {
    expect(summarize(planSync(z(1, 1), history([z(1, 1), z(1, 2), z(1, 4)])))).toEqual("snap");
    expect(summarize(planSync(z(1, 1), history([z(1, 1), z(1, 2), z(2, 2)])))).toEqual("snap");
  });
});

describe("from the log", () => {
  const LOG = { ...LEADER, logStart: z(1, 1) };

  function read(learner: Zxid, log: readonly Zxid[]): unknown {
    const plan = planSync(learner, LOG);
    if (plan.kind !== "log") return plan.kind;
    const sent = [...log.filter((zxid) => zxid <= plan.until), ...plan.rest.map(({ zxid }) => zxid)].filter(
      (zxid) => plan.walk.next(zxid) === "send",
    );
    return plan.walk.end() ? [plan.walk.head, sent] : "snap";
  }

  test("the log is read up to the window, and each transaction sent once", () => {
    expect(read(z(1, 1), [z(1, 1), z(1, 2), z(1, 3), z(1, 4)])).toEqual([
      { kind: "diff", zxid: z(2, 2) },
      [z(1, 2), z(1, 3), z(1, 4), z(1, 5), z(2, 1), z(2, 2)],
    ]);
    expect(read(z(1, 2), [z(1, 1), z(1, 2)])).toEqual([
      { kind: "diff", zxid: z(2, 2) },
      [z(1, 3), z(1, 4), z(1, 5), z(2, 1), z(2, 2)],
    ]);
  });

  test("a learner from before the start of the complete log is sent a snapshot", () => {
    expect(planSync(z(1, 0), LOG).kind).toBe("snap");
  });

  test("a log that begins too late, ends too early or has a gap is not used", () => {
    expect(read(z(1, 1), [z(1, 2), z(1, 3)])).toBe("snap");
    expect(read(z(1, 1), [z(1, 1)])).toBe("snap");
    expect(read(z(1, 1), [])).toBe("snap");
    expect(planSync(z(1, 1), { ...LOG, logStart: z(1, 2) }).kind).toBe("snap");
  });

  test("a learner with transactions that the leader lacks is sent a snapshot", () => {
    const plan = planSync(z(1, 7), history([z(3, 1)], { logStart: z(1, 1) }));
    expect(plan.kind).toBe("log");
    if (plan.kind !== "log") return;
    expect([z(1, 6), z(2, 1), z(3, 1)].map((zxid) => plan.walk.next(zxid))).toEqual(["skip", "broken", "broken"]);
    expect(plan.walk.end()).toBe(false);
  });

  test("zookeeper.snapshotSizeFactor limits how much of it is read", () => {
    expect(logBytesMax(0.33, 1000)).toBeCloseTo(330);
    expect(logBytesMax(0.5, 1000)).toBe(500);
    expect(logBytesMax(1.5, 1000)).toBeCloseTo(330);
    expect(logBytesMax(0, 1000)).toBe(Number.POSITIVE_INFINITY);
    expect(logBytesMax(-1, 1000)).toBeUndefined();
  });
});
