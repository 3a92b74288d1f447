// @tier release
import { expect, test } from "vitest";
import { IS_FULL } from "../test/support/harness/iterations.ts";
import { epochOf } from "../src/zookeeper/protocol/ids.ts";
import { EnsembleScenario } from "./zookeeper/scenario.ts";

/** Regression scenarios for ZooKeeper members, each found by a seed or by code review. */

/**
 * A follower is down for thousands of writes, and the leader's disk is slow. If the leader read all missing
 * transactions before it sent any, the learner would time out on every attempt.
 */
test.runIf(IS_FULL).each([
  ["catches up from many small log files on a slow disk", "0", 12, "diff"],
  ["gets a snapshot if sizing the leader's log files would take too long", "0.33", 40, "snap"],
])("a member that was down for a long time %s", async (_title, snapshotSizeFactor, rounds, by) => {
  await EnsembleScenario.play(
    async (s) => {
      const [leader, one, other] = s.roles;
      one.kill();
      const client = s.client([other]);
      await s.connected(client);
      // More transactions than the leader's in-memory commit log holds.
      for (let round = 0; round < rounds; round++)
        await s.world.settle(
          Promise.all(Array.from({ length: 100 }, (_, value) => client.setData("/value", Buffer.from(String(value))))),
        );
      await s.world.settle(client.close());
      leader.disk.options.latencyMs = [60, 60];
      s.syncs.length = 0;
      s.restart(one);
      await s.until("it serves", () => s.logged(one) === s.logged(leader), 60_000);
      // The first attempt must succeed: a retry would be no faster.
      expect(s.syncs.map(({ learner, kind }) => [learner, kind])).toEqual([[s.idOf(one), by]]);
      expect(await s.finish()).toBe("99");
    },
    { settings: ["snapCount=10", "preAllocSize=1", `snapshotSizeFactor=${snapshotSizeFactor}`] },
  );
});

test.runIf(IS_FULL)(
  "an ensemble grows from three to five members under load, by rolling restart, and then survives the loss of two",
  async () => {
    await EnsembleScenario.play(
      async (s) => {
        const client = s.client([s.member(1), s.member(2), s.member(3)]);
        await s.connected(client);
        const load = { written: 0, over: false };
        const write = async (): Promise<void> => {
          for (; !load.over; load.written += 1) {
            // Retry the same value after a connection loss.
            while (
              !(await client.setData("/value", Buffer.from(String(load.written))).then(
                () => true,
                () => false,
              ))
            )
              await s.world.settle(client.whenConnected());
          }
        };
        const writing = write();
        await s.grow(4);
        await s.grow(5);
        load.over = true;
        await s.world.settle(writing);
        await s.world.settle(client.close());
        expect(load.written).toBeGreaterThan(10);
        const [leader, one] = s.roles;
        leader.kill();
        one.kill();
        expect(await s.read("/value")).toBe(String(load.written - 1));
        expect(await s.finish()).toBe(String(load.written - 1));
      },
      { members: 5 },
    );
  },
);

/**
 * A follower reconnects while a proposal is outstanding, and is sent a snapshot. If the snapshot carried the next
 * epoch's zxid, the follower would reject the rest of the current epoch.
 */
test("a follower that reconnects with an uncommitted proposal continues in the same epoch from a snapshot", async () => {
  await EnsembleScenario.play(
    async (s) => {
      const [leader, one, other] = s.roles;
      const client = s.client([leader]);
      await s.connected(client);
      // Only `one` has a fast disk, so its proposal is still uncommitted when it reconnects.
      for (const slow of [leader, other]) slow.disk.options.syncMs = [1500, 1500];
      const last = client.setData("/value", Buffer.from("last"));
      await s.world.run({ forMs: 50 });
      s.syncs.length = 0;
      s.world.net.resetConnections(leader, one);
      await s.world.settle(last);
      expect(await s.read("/value", [one])).toBe("last");
      expect(s.syncs.map(({ learner, kind, zxid }) => [learner, kind, epochOf(zxid)])).toEqual([
        [s.idOf(one), "snap", 1],
      ]);
      await s.world.settle(client.close());
      expect(await s.finish()).toBe("last");
    },
    { settings: ["forceSnapshotSync=true", "preAllocSize=1"] },
  );
});

/**
 * A session moves to another member while a write is in flight, and reuses its xid there. kazoo does this: it restarts
 * its xids on each connection.
 */
test("a client that reuses an xid on another member does not get the response to its earlier request", async () => {
  for (const leads of [true, false]) {
    await EnsembleScenario.play(async (s) => {
      const [leader, left, other] = s.roles;
      const before = s.client([left]);
      const session = await s.connected(before);
      for (const member of s.roles) member.disk.options.syncMs = [500, 500];
      void before.create("/before", null);
      await s.world.run({ forMs: 50 });
      await s.world.settle(before.abandon());
      const after = s.client([leads ? leader : other], { session });
      expect((await s.connected(after)).id).toBe(session.id);
      expect(await s.world.settle(after.create("/after", null))).toEqual({ ok: true, value: "/after" });
      expect((await s.world.settle(after.exists("/before"))).ok).toBe(true);
      await s.world.settle(after.close());
      expect(await s.finish()).toBe("first");
    });
  }
});

/**
 * A member restarts with acceptedEpoch 9 while the leader is in epoch 1. Leaders that repeatedly fail to reach a quorum
 * can leave that state on a single member.
 */
test("a member whose accepted epoch is above the leader's rejoins after the leader steps down and a higher epoch starts", async () => {
  await EnsembleScenario.play(async (s) => {
    const [, one] = s.roles;
    const epochs = "/zookeeper/version-2";
    one.kill();
    const { files } = one.disk;
    files.write(files.file(`${epochs}/acceptedEpoch`), [Buffer.from("9")], 0);
    s.syncs.length = 0;
    s.restart(one);
    await s.until("it is synchronized", () =>
      s.syncs.some(({ learner, leader }) => [learner, leader].includes(s.idOf(one))),
    );
    expect(await s.finish()).toBe("first");
    expect([1, 2, 3].map((id) => String(s.member(id).disk.peek(`${epochs}/currentEpoch`)))).toEqual(["10", "10", "10"]);
  });
});
