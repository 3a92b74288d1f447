import { expect, test } from "vitest";
import { epochOf } from "../src/zookeeper/protocol/ids.ts";
import { EnsembleScenario } from "./zookeeper/scenario.ts";

/** What seeds have found of members, each by hand. */

/** Seed 6092 of whole nodes: what the leader read was sent all at once, and until then it was silent for longer than a learner waits, each time anew. */
test.each([
  ["is brought up to date from many small log files on a slow disk", "0", 12, "diff"],
  ["gets a snapshot where the leader would be silent for too long to size all its log files", "0.33", 40, "snap"],
])("a member that was away for long %s", async (_title, snapshotSizeFactor, rounds, by) => {
  await EnsembleScenario.play(
    async (s) => {
      const [leader, one, other] = s.roles;
      one.kill();
      const client = s.client([other]);
      await s.connected(client);
      // More than the leader's window of what it has committed last.
      for (let round = 0; round < rounds; round++)
        await s.world.settle(
          Promise.all(Array.from({ length: 100 }, (_, value) => client.setData("/value", Buffer.from(String(value))))),
        );
      await s.world.settle(client.close());
      leader.disk.options.latencyMs = [30, 30];
      s.syncs.length = 0;
      s.restart(one);
      await s.until("it serves", () => s.logged(one) === s.logged(leader), 60_000);
      // At the first try: none takes less than the one before.
      expect(s.syncs.map(({ learner, kind }) => [learner, kind])).toEqual([[s.idOf(one), by]]);
      expect(await s.finish()).toBe("99");
    },
    { settings: ["snapCount=10", "preAllocSize=1", `snapshotSizeFactor=${snapshotSizeFactor}`] },
  );
});

test("an ensemble of three grows to five, one member at a time, while a client writes on: each reads its new zoo.cfg, and then any two may be gone", async () => {
  await EnsembleScenario.play(
    async (s) => {
      const client = s.client([s.member(1), s.member(2), s.member(3)]);
      await s.connected(client);
      const load = { written: 0, over: false };
      const write = async (): Promise<void> => {
        for (; !load.over; load.written += 1) {
          // Lost with its connection: written again, with the same value.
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
});

/** By reading: the snapshot stood for the epoch after the one that was going on, and the follower took nothing more of that one. */
test("a follower that loses its leader for a moment, with a proposal that is not committed yet, goes on in the same epoch from a snapshot", async () => {
  await EnsembleScenario.play(
    async (s) => {
      const [leader, one, other] = s.roles;
      const client = s.client([leader]);
      await s.connected(client);
      // Only `one` is quick: what it has is not committed when it comes back.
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

/** By reading: kazoo begins its xids anew on each connection, and its session may come to a member before the transactions that it has asked another one for. */
test("a client that has changed members, and counts anew there, is not given the answer to what it had asked of the other one", async () => {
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

/** By reading: a leader that was never established may have left its promise with one member alone, again and again. */
test("a member that has promised a much later epoch than the leader's is let in: once the leader steps down, and the next epoch is above both", async () => {
  await EnsembleScenario.play(async (s) => {
    const [, one] = s.roles;
    const epochs = "/zookeeper/version-2";
    one.kill();
    const { files } = one.disk;
    files.write(files.file(`${epochs}/acceptedEpoch`), [Buffer.from("9")], 0);
    s.syncs.length = 0;
    s.restart(one);
    await s.until("it is brought up to date", () =>
      s.syncs.some(({ learner, leader }) => [learner, leader].includes(s.idOf(one))),
    );
    expect(await s.finish()).toBe("first");
    expect([1, 2, 3].map((id) => String(s.member(id).disk.peek(`${epochs}/currentEpoch`)))).toEqual(["10", "10", "10"]);
  });
});
