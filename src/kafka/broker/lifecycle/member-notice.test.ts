// @tier release
import { expect, test } from "vitest";
import { ScriptedMember } from "../../../../test/support/simulated/scripted-member.ts";
import { OFFSETS, TransactionCluster } from "../../../../test/support/simulated/transaction-cluster.ts";
import { sleep } from "../../../host/wait.ts";
import { apis } from "../../protocol/apis.ts";
import { errorName } from "../../protocol/error-codes.ts";

/** Group g has a member that speaks only when the test says so, and only to its first coordinator. */
async function scene({ count = 3, protocol = "classic" } = {}) {
  const cluster = await TransactionCluster.start(count);
  const { brokers } = cluster;
  const { world } = brokers;
  const { clock, timers } = brokers.clientNode.host;
  await cluster.createTopic("t", brokers.ids);
  const member = new ScriptedMember(brokers.client(), { protocol, groupId: "g" });
  await world.settle(member.join().then(() => member.halt()));
  const id = cluster.leaderId(OFFSETS);
  const [memberId] = brokers.broker(id).groups.core.find("g").members.keys();
  const connection = await world.settle(brokers.connect(id));
  const self = { groupId: "g", memberId, generationId: 1, generationIdOrMemberEpoch: 1, memberEpoch: 1 };
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 0, committedMetadata: null }] }];
  const requests = {
    heartbeat: () =>
      protocol === "classic"
        ? connection.send(apis.heartbeat, 3, self)
        : connection.send(apis.consumerGroupHeartbeat, 1, self),
    commit: async () => (await connection.send(apis.offsetCommit, 8, { ...self, topics })).topics[0].partitions[0],
    stranger: () => connection.send(apis.heartbeat, 3, { ...self, memberId: "other" }),
  };
  const timed = async (work) => {
    const startMs = clock.monotonicMs();
    await world.settle(work);
    return clock.monotonicMs() - startMs;
  };
  /** Stops the coordinator and returns how long that took. Each request must get NOT_COORDINATOR at its time. */
  const stop = async (script = [], options = {}) => {
    const errors = script.map(async ([atMs, request]) => {
      await sleep(timers, atMs);
      return errorName((await requests[request]()).errorCode);
    });
    const tookMs = await timed(brokers.broker(id).stop(options));
    expect(await world.settle(Promise.all(errors))).toEqual(script.map(() => "NOT_COORDINATOR"));
    return tookMs;
  };
  return { brokers, id, member, stop, timed, timers };
}

const between = (least, most) => expect.toSatisfy((ms) => ms >= least && ms < most);

test.each([
  ["classic", "heartbeat"],
  ["classic", "commit"],
  ["consumer", "heartbeat"],
])("a stopping coordinator serves until a %s member has heard by its %s", async (protocol, request) => {
  const { stop } = await scene({ protocol });
  expect(
    await stop([
      [1000, "stranger"],
      [3000, request],
    ]),
  ).toEqual(between(3400, 4000));
});

test("a member that repeats its commit is served until its heartbeat", async () => {
  const { stop } = await scene();
  expect(
    await stop([
      [500, "commit"],
      [800, "commit"],
      [5000, "heartbeat"],
    ]),
  ).toEqual(between(5400, 6000));
});

test("a silent member delays the stop by 6 s", async () => {
  const { stop } = await scene({ count: 2 });
  expect(await stop()).toEqual(between(5900, 6500));
});

test("a second signal ends the wait", async () => {
  const { stop, timers } = await scene();
  const hurry = new AbortController();
  timers.after(1000, () => hurry.abort());
  expect(await stop([], { hurry: hurry.signal })).toEqual(between(1000, 1500));
});

test("brokers without members stop at once, also if they have groups", async () => {
  const { brokers, id, member, stop, timed } = await scene();
  const other = brokers.ids.find((one) => one !== id);
  expect(await timed(brokers.broker(other).stop())).toBeLessThan(500);
  expect(await brokers.world.settle(member.commit(0))).toBe(0);
  await brokers.world.settle(member.leave());
  expect(await stop()).toBeLessThan(500);
});

test("a broker with no successor stops at once", async () => {
  const { stop } = await scene({ count: 1 });
  expect(await stop()).toBeLessThan(500);
});

test.each([0, 20, 200])("members do not slow a whole cluster whose other brokers stop %i ms later", async (laterMs) => {
  const stopAll = async (hasMember) => {
    const { brokers, id, member, timed, timers } = await scene();
    if (!hasMember) await brokers.world.settle(member.leave());
    const stops = brokers.ids.map(async (one) => {
      await sleep(timers, one === id ? 0 : laterMs);
      await brokers.broker(one).stop();
    });
    return timed(Promise.all(stops));
  };
  expect(await stopAll(true)).toBeLessThan((await stopAll(false)) + 1000);
});
