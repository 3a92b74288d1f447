import { expect, test } from "vitest";
import { GroupCore } from "./group-core.ts";
import { consumerHeartbeatGrowth, joinGrowth, shareHeartbeatGrowth } from "./member-growth.ts";
import { testEnvironment } from "./testing/consumer-environment.ts";

const LONG = "x".repeat(3000);
const consumers = testEnvironment({ small: 1, large: 500 });
const now = { ms: 0, wallMs: 0 };
const JOIN = {
  groupId: "g",
  memberId: "m",
  memberEpoch: 0,
  instanceId: null,
  rackId: null,
  clientId: "client",
  clientHost: "/10.0.0.1",
  rebalanceTimeoutMs: 1000,
  topicNames: ["small"],
  pattern: null,
  assignor: null,
  owned: [],
};
const PROTOCOLS = {
  consumer: { growthOf: consumerHeartbeatGrowth, send: (core, request) => core.consumerHeartbeat(request, 1, now) },
  share: {
    growthOf: shareHeartbeatGrowth,
    send: (core, request) => core.shares.heartbeat({ request, ticket: 1, admitsPartitions: () => true }, now),
  },
};

test.each([
  ...Object.keys(PROTOCOLS).flatMap((kind) => [
    [kind, "a client id", { clientId: LONG }],
    [kind, "a rack", { rackId: LONG }],
    [kind, "a missing topic", { topicNames: ["small", LONG] }],
    [kind, "a topic's partitions", { topicNames: ["small", "large"] }],
    [kind, "a member like the first", { memberId: "n" }],
    [kind, "a member with other topics", { memberId: "n", topicNames: ["large"] }],
  ]),
  ["consumer", "an instance id", { instanceId: LONG }],
  ["consumer", "a pattern", { pattern: "l.*", match: { pattern: "l.*", version: "1", topics: new Set(["large"]) } }],
])("a %s heartbeat that adds %s asks for what is then counted", (kind, _, fields) => {
  const { growthOf, send } = PROTOCOLS[kind];
  const core = new GroupCore({ rules: {}, consumers, partitionCount: 1 });
  core.loading(0, 0);
  core.loaded(0, 0, [], now);
  const bytesAfter = (request) => {
    send(core, request);
    for (const effect of core.effects) if (effect.kind === "append") core.appended(effect.token, 0, 0, now);
    core.effects.length = 0;
    return core.usage.memberBytes;
  };
  const request = { ...JOIN, ...fields };
  const asked = () => growthOf(core.find("g"), request, consumers.topics).memberBytes;
  const expected = bytesAfter(JOIN) + asked();
  expect(bytesAfter(request)).toBe(expected);
  expect(asked()).toBe(0);
  bytesAfter({ ...request, memberEpoch: -1 });
  expect(bytesAfter({ ...JOIN, memberEpoch: -1 })).toBe(0);
});

test("a classic member asks for its names, and for the protocol type that stays with its group", () => {
  const growth = joinGrowth(
    undefined,
    { ...JOIN, clientId: LONG, protocolType: LONG, protocols: [] },
    consumers.topics,
  );
  expect(growth.memberBytes).toBeGreaterThan(2 * LONG.length);
  expect(growth.groupBytes).toBe(LONG.length);
});
