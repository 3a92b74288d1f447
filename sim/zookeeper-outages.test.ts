// @tier release
import { describe, expect, test } from "vitest";
import { checkMemberProblem } from "../src/admin/doctor/check-member-problem.ts";
import { memberText } from "../src/admin/health/wording.ts";
import { must } from "../src/lib/assert.ts";
import { memberState } from "../src/zookeeper/client/four-letter-word.ts";
import { CreateFlag } from "../src/zookeeper/protocol/op-codes.ts";
import { LASTING_FAULTS, type LastingFault } from "./zookeeper/lasting-faults.ts";
import { BROKER_SESSION, playShipped, Writers } from "./zookeeper/outage.ts";

const FAULTS = Object.keys(LASTING_FAULTS) as LastingFault[];
const TOLERATED_BY_LEADER = /one other|election port|fsync/;

describe.each([
  { members: 3, syncLimit: 2 },
  { members: 3, syncLimit: 5 },
  { members: 5, syncLimit: 2 },
])("$members members with syncLimit=$syncLimit", (options) => {
  describe.each(["leader", "follower"])("sessions and writes go on while a %s", (role) => {
    test.each(FAULTS)("%s", (fault) =>
      playShipped(async (s) => {
        const [leader, follower] = s.roles;
        const victim = role === "leader" ? leader : follower;
        const others = [...new Set([leader, ...s.members])].filter((member) => member !== victim);
        const writers = new Writers(s, [s.clientNode, ...(fault.includes("one other") ? s.members : others)]);
        await s.world.run({ forMs: 2000 });
        const { epoch } = s;
        LASTING_FAULTS[fault](s.world.net, victim, others);
        await s.world.run({ forMs: 30_000 });
        const moves = victim === leader && !TOLERATED_BY_LEADER.test(fault);
        expect(writers.expired).toBe(0);
        expect(s.epoch - epoch).toBe(moves ? 1 : 0);
        const electionMs = moves && !fault.includes("disk") ? options.syncLimit * 2000 : 0;
        expect(writers.longestWriteMs).toBeLessThan(Math.max(4300, electionMs + 3000));
        expect(await s.finish()).toBe("later");
      }, options),
    );
  });
});

test.each([
  ["follower", "is silent", 6700],
  ["leader", "is silent", 11_000],
  ["leader", "has a hung disk", 6700],
] as const)("a session expires on time when its client stops and a %s %s", async (role, fault, withinMs) => {
  for (const seed of ["1", "2", "3", "4", "5"])
    await playShipped(
      async (s) => {
        const [leader, follower, other] = s.roles;
        const victim = role === "leader" ? leader : follower;
        const [owner, watcher] = [s.client([other], BROKER_SESSION), s.client(undefined, BROKER_SESSION)];
        await s.world.settle(owner.create("/owned", null, { flags: CreateFlag.ephemeral }));
        await s.world.run({ forMs: 430 * Number(seed) });
        const deleted = new Promise((resolve) => void watcher.exists("/owned", resolve));
        const startMs = s.world.nowMs;
        await s.world.settle(owner.sync("/"));
        await s.world.settle(owner.abandon());
        LASTING_FAULTS[fault](s.world.net, victim);
        await s.world.settle(deleted);
        expect(s.world.nowMs - startMs).toBeGreaterThanOrEqual(6000);
        expect(s.world.nowMs - startMs).toBeLessThan(withinMs);
      },
      { seed },
    );
});

test("pauses of 2 s and 100 ms of delay move nothing", () =>
  playShipped(async (s) => {
    const { epoch } = s;
    const writers = new Writers(s, s.members);
    s.world.net.options.latencyMs = [100, 100];
    for (const paused of [...s.members.map((member) => [member]), s.roles.slice(1), s.members]) {
      await s.world.run({ forMs: 1500 });
      for (const node of paused) node.pause();
      await s.world.run({ forMs: 2000 });
      for (const node of paused) node.resume();
    }
    await s.world.run({ forMs: 8000 });
    expect([s.epoch, writers.expired]).toEqual([epoch, 0]);
  }));

test("when every fsync takes 5 s, nobody resigns and writes complete", () =>
  playShipped(async (s) => {
    const { epoch } = s;
    const writers = new Writers(s, [s.clientNode]);
    await s.world.run({ forMs: 1000 });
    for (const { disk } of s.members) disk.hang({ of: ["sync"], ms: 5000 });
    await s.world.run({ forMs: 90_000 });
    expect([s.epoch, writers.expired]).toEqual([epoch, 0]);
    expect(writers.longestWriteMs).toBeLessThan(35_000);
  }));

test("a new session is granted when every fsync takes 2.5 s", () =>
  playShipped(async (s) => {
    for (const { disk } of s.members) disk.hang({ of: ["sync"], ms: 2500 });
    expect(await s.world.settle(s.client(undefined, BROKER_SESSION).whenConnected(), 20_000)).toBe(true);
  }));

test("a leader with a hung disk stays while the others are no quorum", () =>
  playShipped(async (s) => {
    const { epoch, roles } = s;
    roles[0].disk.hang();
    await s.read("/value");
    roles[1].kill();
    await s.world.run({ forMs: 40_000 });
    await s.finish();
    expect(s.epoch).toBe(epoch);
  }));

test("a leader whose reads hang syncs a learner from memory", () =>
  playShipped(
    async (s) => {
      const [leader, follower] = s.roles;
      follower.kill();
      const client = s.client([leader]);
      await s.world.settle(
        Promise.all(Array.from({ length: 600 }, () => client.setData("/value", Buffer.from("later")))),
      );
      leader.disk.hang({ of: ["read"] });
      s.restart(follower);
      expect(await s.read("/value", [follower])).toBe("later");
      expect(s.syncs.at(-1)?.kind).toBe("snap");
    },
    { settings: ["snapshotSizeFactor=0"] },
  ));

test("a flapping link moves leadership once", () =>
  playShipped(async (s) => {
    const { epoch } = s;
    const [leader, ...others] = s.roles;
    const writers = new Writers(s, others);
    for (const downMs of [1000, 3000, 4200, 5000, 8000, 4200, 6000]) {
      await s.world.run({ forMs: 3000 });
      s.world.net.partition([leader], others);
      await s.world.run({ forMs: downMs });
      s.world.net.heal();
    }
    expect([s.epoch, writers.expired]).toEqual([epoch + 1, 0]);
  }));

test("sessions outlive a long outage of all members, also if one stays silent", () =>
  playShipped(async (s) => {
    const writers = new Writers(s, [s.clientNode, s.clientNode]);
    await s.world.run({ forMs: 2000 });
    for (const member of s.members) member.powerLoss();
    s.world.net.isolate(s.member(1));
    await s.world.run({ forMs: 120_000 });
    for (const member of s.members.slice(1)) s.restart(member);
    await s.world.run({ forMs: 10_000 });
    expect(writers.expired).toBe(0);
    expect(writers.longestWriteMs).toBeLessThan(120_000 + 3500);
  }));

test.each([
  ["has a hung disk", /a write to \S+ has not completed for \d+ s/],
  ["is cut on the quorum port", /failed to connect to the leader at \S+:2888/],
  ["is cut from the others", /no response from member \d \S+ and member \d/],
] as const)("status and doctor name the cause when a leader %s", (fault, cause) =>
  playShipped(async (s) => {
    const [leader, ...others] = s.roles;
    LASTING_FAULTS[fault](s.world.net, leader, others);
    s.client();
    await s.world.run({ forMs: 25_000 });
    const state = await s.world.settle(memberState(s.clientNode.host, { host: leader.name, port: 2181 }, 1000));
    const problem = must("problem" in state ? state.problem : undefined, "problem");
    expect(memberText(state)).toMatch(cause);
    expect(checkMemberProblem("Member", problem).message).toMatch(cause);
  }),
);
