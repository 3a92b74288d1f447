import { expect, test } from "vitest";
import { World } from "../../host/sim/world.ts";
import { AssertionFailure } from "../../lib/assert.ts";
import { OperationalError } from "../../lib/error.ts";
import { BrokerChannel, QUEUED_REQUESTS_MAX } from "./channel.ts";
import type { ControlExchange, ControlRequest } from "./effects.ts";
import type { BrokerLink } from "./ports.ts";

const request: ControlRequest = {
  api: "updateMetadata",
  body: { controllerId: 1, controllerEpoch: 1, topicStates: [], ungroupedPartitionStates: [], liveBrokers: [] },
};

function stage(
  outcome: "answer" | "failure",
  failure: Error = new OperationalError("ECONNREFUSED", "away"),
): {
  world: World;
  channel: BrokerChannel;
  sent: () => number;
  answered: ControlExchange[];
} {
  const world = new World({ seed: 3 });
  const { host } = world.addNode("one");
  let sent = 0;
  const link: BrokerLink = {
    send: () => {
      sent++;
      return new Promise((resolve, reject) => {
        host.timers.after(10, () => (outcome === "answer" ? resolve({ errorCode: 0 } as never) : reject(failure)));
      });
    },
    close: () => undefined,
  };
  const answered: ControlExchange[] = [];
  return {
    world,
    channel: new BrokerChannel({
      host,
      log: host.log,
      link,
      topics: new Map(),
      onResponse: (one) => answered.push(one),
    }),
    sent: () => sent,
    answered,
  };
}

test.each([
  new AssertionFailure("broken"),
  new TypeError("not a function"),
  Object.assign(new RangeError("out of range"), { code: "ERR_OUT_OF_RANGE" }),
])("a bug is not retried: %s", async (bug) => {
  const { world, channel, sent } = stage("failure", bug);
  channel.push(request);
  await expect(world.settle(channel.run())).rejects.toBe(bug);
  expect(sent()).toBe(1);
});

test.each(["EAI_AGAIN", "EPROTO", "ERR_SSL_BAD_RECORD_TYPE"])("%s is retried", async (code) => {
  const { world, channel, sent } = stage("failure", Object.assign(new Error("failed"), { code }));
  channel.push(request);
  const running = channel.run();
  await world.run({ until: () => sent() > 2 });
  channel.close();
  await expect(world.settle(running)).resolves.toBeUndefined();
});

test("ignores a response that arrives after close", async () => {
  const { world, channel, sent, answered } = stage("answer");
  channel.push(request);
  channel.push(request);
  const running = channel.run();
  await world.run({ forMs: 5 });
  channel.close();
  await world.settle(running);
  expect([sent(), answered.length]).toEqual([1, 0]);
});

test("flushed() waits for the requests queued so far, or until the channel is closed", async () => {
  const { world, channel, answered } = stage("answer");
  const told: string[] = [];
  void channel.flushed(1000).then(() => told.push(`nothing: ${answered.length}`));
  channel.push(request);
  channel.push(request);
  void channel.flushed(1000).then(() => told.push(`two: ${answered.length}`));
  channel.push({
    api: "stopReplica",
    body: {
      controllerId: 1,
      controllerEpoch: 1,
      deletePartitions: false,
      ungroupedPartitions: [],
      topics: [],
      topicStates: [],
    },
  });
  void channel.flushed(1000).then(() => told.push(`all: ${answered.length}`));
  const running = channel.run();
  await world.run({ forMs: 25 });
  expect(told).toEqual(["nothing: 0", "two: 2"]);
  channel.close();
  await world.settle(running);
  expect(told).toEqual(["nothing: 0", "two: 2", "all: 2"]);
});

test("a channel closed between two attempts stops at once", async () => {
  const { world, channel, sent } = stage("failure");
  channel.push(request);
  const running = channel.run();
  await world.run({ forMs: 30 });
  channel.close();
  const before = world.nowMs;
  await world.settle(running);
  expect([sent(), world.nowMs]).toEqual([1, before]);
});

test("logs an unreachable broker once, and again when it responds", async () => {
  const world = new World({ seed: 3 });
  const node = world.addNode("one");
  const { host } = node;
  let sent = 0;
  const link: BrokerLink = {
    send: () =>
      ++sent % 15 === 0
        ? Promise.resolve({ errorCode: 0 } as never)
        : Promise.reject(new OperationalError("ECONNREFUSED", "away")),
    close: () => undefined,
  };
  const channel = new BrokerChannel({ host, log: host.log, link, topics: new Map(), onResponse: () => undefined });
  channel.push(request);
  channel.push({
    api: "stopReplica",
    body: {
      controllerId: 1,
      controllerEpoch: 1,
      deletePartitions: false,
      ungroupedPartitions: [],
      topics: [],
      topicStates: [],
    },
  });
  await world.settle(channel.run());
  expect(sent).toBe(30);
  const said = node.log
    .lines()
    .map((line) => /is not responding|is responding to the controller again/.exec(line)?.[0]);
  expect(said.filter((words) => words !== undefined)).toEqual([
    "is not responding",
    "is responding to the controller again",
    "is not responding",
    "is responding to the controller again",
  ]);
});

test("flushed() gives up on an unresponsive broker", async () => {
  const { world, channel } = stage("failure");
  channel.push(request);
  void channel.run();
  await world.settle(channel.flushed(500));
  expect(world.nowMs).toBeGreaterThanOrEqual(500);
  channel.close();
});

test("merges the requests beyond the limit, and flushed() waits for the merged ones", async () => {
  const { world, channel, answered } = stage("answer");
  for (let count = 0; count < 1000; count++) channel.push(request);
  void channel.run();
  await world.settle(channel.flushed(60_000));
  expect(answered).toHaveLength(QUEUED_REQUESTS_MAX + 1);
});
