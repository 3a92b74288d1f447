import { expect, test } from "vitest";
import { LASTING_FAULTS } from "./zookeeper/lasting-faults.ts";
import { playShipped, Writers } from "./zookeeper/outage.ts";

// The short form of zookeeper-outages.test.ts.

test("a leader that its followers cannot reach is not elected again", () =>
  playShipped(async (s) => {
    const [leader, ...others] = s.roles;
    s.client([leader]);
    LASTING_FAULTS["is cut on the quorum port"](s.world.net, leader, others);
    await s.until("another leader", () => s.roles[0] !== leader, 5500);
    expect(await s.finish()).toBe("first");
  }));

test("a leader that resigned is elected again if the others have lost their data", () =>
  playShipped(async (s) => {
    const [, ...others] = s.roles;
    for (const member of others) member.replace();
    await s.world.run({ forMs: 10_000 });
    expect(await s.finish()).toBe("first");
  }));

test("a leader that does not hear its followers expires none of their sessions", () =>
  playShipped(
    async (s) => {
      const [leader, ...others] = s.roles;
      const writers = new Writers(s, others);
      await s.world.run({ forMs: 1000 });
      LASTING_FAULTS["cannot receive"](s.world.net, leader, others);
      await s.world.run({ forMs: 18_000 });
      expect(writers.expired).toBe(0);
    },
    { syncLimit: 5 },
  ));

test("a broker leaves a follower that is cut from the leader", () =>
  playShipped(
    async (s) => {
      const [leader, follower] = s.roles;
      const writers = new Writers(s, s.members);
      await s.world.run({ forMs: 1000 });
      s.world.net.partition([follower], [leader]);
      await s.world.run({ forMs: 12_000 });
      expect(writers.expired).toBe(0);
      expect(writers.longestWriteMs).toBeLessThan(4300);
    },
    { syncLimit: 5 },
  ));

test("the first follower to time out does not join a leader that hears no quorum", () =>
  playShipped(async (s) => {
    const [leader, first, second] = s.roles;
    const elections = () => first.log.lines().filter((line) => line.includes("Leader elected")).length;
    const before = elections();
    for (const follower of [first, second]) {
      LASTING_FAULTS["is cut on the quorum port"](s.world.net, leader, [follower]);
      await s.world.run({ forMs: 1000 });
    }
    await s.until("another leader", () => s.roles[0] !== leader, 5000);
    expect(elections() - before).toBe(1);
  }));
