// @tier release
import { describe, expect, test } from "vitest";
import { crash, fromElsewhere, smallCluster, stateMetric } from "../../../test/support/simulated/small-cluster.ts";
import { OFFSETS } from "../../../test/support/simulated/transaction-cluster.ts";
import { apis } from "../protocol/apis.ts";
import { encodeAssignment, encodeSubscription } from "../protocol/consumer-protocol.ts";
import { errorName } from "../protocol/error-codes.ts";

const FULL = "GROUP_MAX_SIZE_REACHED";
const start = (...settings) => smallCluster(1, ["group.initial.rebalance.delay.ms=0", ...settings]);
const range = (length) => Array.from({ length }, (_, index) => index);
const names = (count, chars = 5) => range(count).map((index) => `${index}`.padEnd(chars, "x"));
const subscription = (bytes, topics = ["t"]) => encodeSubscription({ topics, userData: Buffer.alloc(bytes) }, 0);
const memberBytes = (cluster) => stateMetric(cluster, "group_members");
const fillOf = (cluster, kind) => stateMetric(cluster, kind) / stateMetric(cluster, kind, "limit_bytes");

function classicMember(cluster, groupId, groupInstanceId = null) {
  const member = { groupId, groupInstanceId, memberId: "", generationId: -1 };
  return {
    async join(metadata = subscription(0), fields = {}) {
      const { errorCode, memberId, generationId } = await cluster.send(
        OFFSETS,
        apis.joinGroup,
        groupInstanceId === null ? 3 : 5,
        {
          ...member,
          sessionTimeoutMs: 600_000,
          rebalanceTimeoutMs: 1000,
          protocolType: "consumer",
          protocols: [{ name: "range", metadata }],
          ...fields,
        },
      );
      if (errorCode === 0) Object.assign(member, { memberId, generationId });
      return errorName(errorCode);
    },
    async sync(assignment = Buffer.alloc(0)) {
      const assignments = [{ memberId: member.memberId, assignment }];
      return errorName((await cluster.send(OFFSETS, apis.syncGroup, 3, { ...member, assignments })).errorCode);
    },
    heartbeat: async () => errorName((await cluster.send(OFFSETS, apis.heartbeat, 3, member)).errorCode),
  };
}

/** Returns a function that sends the member's next heartbeat. */
function heartbeats(cluster, groupId, api = apis.consumerGroupHeartbeat, memberId = "m") {
  let memberEpoch = 0;
  return async (fields = {}) => {
    const joining = memberEpoch === 0 ? { subscribedTopicNames: ["t"] } : {};
    const request = { groupId, memberId, memberEpoch, rebalanceTimeoutMs: 1000, topicPartitions: [] };
    const response = await cluster.send(OFFSETS, api, 1, { ...request, ...joining, ...fields });
    if (response.errorCode === 0) ({ memberEpoch } = response);
    return errorName(response.errorCode);
  };
}

async function commit(cluster, groupId, committedMetadata = "", producer?) {
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata }] }];
  const api = producer === undefined ? apis.offsetCommit : apis.txnOffsetCommit;
  const response = await cluster.send(OFFSETS, api, 3, { ...producer, groupId, topics });
  return errorName(response.topics[0].partitions[0].errorCode);
}

/** Returns the first error. */
async function repeat(send) {
  for (const round of range(1000)) {
    const error = await send(round);
    if (error !== "NONE") return error;
  }
  return "never refused";
}

/** Other applications at the usual client's address fill the pool. */
const fillPool = (cluster) => repeat((round) => commit(cluster, `${round}`.padEnd(15_000, "x")));

async function expectRefusal(cluster, send, error = FULL) {
  const bytes = memberBytes(cluster);
  expect(await send()).toBe(error);
  expect(memberBytes(cluster)).toBe(bytes);
}

describe.each(["consumerGroupHeartbeat", "shareGroupHeartbeat"])("%s", (name) => {
  test.each([
    ["topic names", { subscribedTopicNames: names(100, 240) }],
    ["topic names in a second join", { subscribedTopicNames: names(100, 240), memberEpoch: 0 }],
    ["a rack", { rackId: "r".repeat(30_000) }],
  ])("members that add %s are refused at the limit, and stay as they were", async (_, fields) => {
    const cluster = await start();
    const members = range(40).map((index) => heartbeats(cluster, `g${index}`, apis[name]));
    for (const beat of members) await beat();
    expect(await repeat((round) => members[round](fields))).toBe(FULL);
    expect(fillOf(cluster, "group_members")).toBeLessThan(1.04);
    await expectRefusal(cluster, () => members.at(-1)(fields));
    expect([await members.at(-1)(), await members[0](fields)]).toEqual(["NONE", "NONE"]);
    expect(await heartbeats(await fromElsewhere(cluster), "other", apis[name])()).toBe("NONE");
  });

  test("a new member is charged for its subscription, unless the group has it", async () => {
    const cluster = await start();
    const join = (groupId, memberId) =>
      heartbeats(cluster, groupId, apis[name], memberId)({ subscribedTopicNames: names(1200, 240) });
    expect([await join("g", "a"), await join("g", "b"), await join("h", "a")]).toEqual(["NONE", "NONE", FULL]);
  });
});

test.each([
  ["a rejoin", null, {}],
  ["a static member's restart", "instance", { memberId: "" }],
])("%s with far more metadata is refused, and the member stays", async (_, instanceId, fields) => {
  const cluster = await start();
  const member = classicMember(cluster, "g", instanceId);
  await member.join();
  await member.sync();
  await fillPool(cluster);
  await expectRefusal(cluster, () => member.join(subscription(200_000), fields));
  expect(await member.heartbeat()).toBe("NONE");
  expect(await member.join(subscription(2000), fields)).toBe("NONE");
});

test("partitions that are created later are assigned only while there is room, and no member fails", async () => {
  const cluster = await start();
  const members = range(150).map((index) => heartbeats(cluster, `g${index}`));
  for (const beat of members) expect(await beat({ subscribedTopicNames: ["late"] })).toBe("NONE");
  const topics = [{ name: "late", numPartitions: 20, replicationFactor: 1, assignments: [], configs: [] }];
  const created = await cluster.brokers.send(1, apis.createTopics, 5, { topics, timeoutMs: 5000, validateOnly: false });
  expect(errorName(created.topics[0].errorCode)).toBe("NONE");
  await fillPool(cluster);
  const grows = async (beat) => {
    const bytes = memberBytes(cluster);
    expect(await beat()).toBe("NONE");
    return memberBytes(cluster) > bytes;
  };
  const grown = [];
  for (const beat of members) grown.push(await grows(beat));
  expect([grown[10], grown.at(-1)]).toEqual([true, false]);
  for (const beat of members.slice(0, 20)) await beat({ memberEpoch: -1 });
  expect(await grows(members.at(-1))).toBe(true);
});

test("assignments that do not fit are refused, and the leader may try again", async () => {
  const cluster = await start();
  const member = classicMember(cluster, "g");
  await member.join();
  await fillPool(cluster);
  await expectRefusal(cluster, () => member.sync(Buffer.alloc(200_000)), "COORDINATOR_NOT_AVAILABLE");
  expect([await member.join(), await member.sync(Buffer.alloc(50_000))]).toEqual(["NONE", "NONE"]);
});

test("a member that grows in small steps is stopped, and others still join and rebalance", async () => {
  const cluster = await start();
  const member = classicMember(cluster, "g");
  await member.join();
  await fillPool(cluster);
  expect(await repeat((round) => member.join(subscription(round * 5000)))).toBe(FULL);
  expect(memberBytes(cluster)).toBeLessThan(150_000);
  const other = classicMember(await fromElsewhere(cluster), "other");
  const errors = [await other.join(), await other.join(subscription(8000)), await other.sync(Buffer.alloc(8000))];
  expect(errors).toEqual(["NONE", "NONE", "NONE"]);
});

test("a group rebalances although another application at its address has grown as far as it may", async () => {
  const cluster = await start();
  const member = classicMember(cluster, "g");
  await member.join();
  const beat = heartbeats(cluster, "leaking");
  await beat();
  await fillPool(cluster);
  expect(await repeat((round) => beat({ subscribedTopicNames: names(2 * round + 1, 240) }))).toBe(FULL);
  expect([await member.join(subscription(4000)), await member.sync(Buffer.alloc(4000))]).toEqual(["NONE", "NONE"]);
});

test("classic metadata is charged for its parsed size only in a consumer group", async () => {
  const cluster = await start();
  const manyTopics = subscription(0, names(9000));
  expect(await classicMember(cluster, "classic").join(manyTopics)).toBe("NONE");
  expect(memberBytes(cluster)).toBeLessThan(2 * manyTopics.length);
  await expectRefusal(cluster, heartbeats(cluster, "classic"));

  await heartbeats(cluster, "mixed")();
  const member = classicMember(cluster, "mixed");
  expect(await member.join()).toBe("NONE");
  await expectRefusal(cluster, () => member.join(manyTopics));
});

test("a conversion is charged for the partitions that classic members claim", async () => {
  const cluster = await start();
  const member = classicMember(cluster, "g");
  await member.join();
  await member.sync(encodeAssignment({ assignedPartitions: [{ topic: "t", partitions: range(20_000) }] }, 0));
  await expectRefusal(cluster, heartbeats(cluster, "g"));
  expect(await member.heartbeat()).toBe("NONE");
});

test("offset metadata that grows in small steps is stopped, and the same size can still be committed", async () => {
  const cluster = await start("offset.metadata.max.bytes=10000");
  for (const index of range(10)) await commit(cluster, `g${index}`);
  await fillPool(cluster);
  await crash(cluster, 0.5);
  const metadata = (round) => "名".repeat(64 * Math.floor(round / 10));
  expect(await repeat((round) => commit(cluster, `g${round % 10}`, metadata(round)))).toBe("POLICY_VIOLATION");
  expect(await commit(cluster, "g0", metadata(100))).toBe("NONE");
});

test("offsets in open transactions are limited until a transaction ends", async () => {
  const cluster = await start("offset.metadata.max.bytes=30000");
  const metadata = "x".repeat(30_000);
  await commit(cluster, "g", metadata);
  const producers = [];
  for (const index of range(50)) {
    producers.push(await cluster.init(`p${index}`));
    await cluster.addOffsets(producers[index]);
  }
  const stage = (index) => commit(cluster, "g", metadata, producers[index]);
  expect(await repeat(stage)).toBe("COORDINATOR_LOAD_IN_PROGRESS");
  expect(fillOf(cluster, "groups")).toBeLessThan(1.15);
  expect(await stage(0)).toBe("NONE");
  await cluster.end(producers[0], true);
  await cluster.brokers.world.run({ forMs: 2500 });
  expect(await stage(producers.length - 1)).toBe("NONE");
});

test("a transaction at the limit may repeat its partitions, but not add any", async () => {
  const cluster = await start();
  const producers = [];
  for (const index of range(30)) {
    producers.push(await cluster.init(`p${index}`));
    await cluster.add(producers[index], ["t"]);
  }
  await fillPool(cluster);
  await crash(cluster, 0.5);
  expect(await cluster.add(producers[0], ["t"])).toBe("NONE");
  expect(await cluster.addOffsets(producers[0])).toBe("CONCURRENT_TRANSACTIONS");
});

test("ACLs are charged for their names", async () => {
  const cluster = await start(
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "super.users=User:ANONYMOUS",
  );
  const acl = { resourceType: 2, host: "*", operation: 3, permissionType: 3, principal: "User:".padEnd(15_000, "x") };
  const errors = new Set();
  for (const resourceName of names(100)) {
    const { results } = await cluster.brokers.send(1, apis.createAcls, 2, { creations: [{ ...acl, resourceName }] });
    errors.add(errorName(results[0].errorCode));
  }
  expect([...errors]).toEqual(["NONE", "POLICY_VIOLATION"]);
});

test.each([
  ["is full", async () => {}],
  ["holds twice its size after a restart", (cluster) => crash(cluster, 0.5)],
])("running applications rebalance and commit while the pool %s", async (_, prepare) => {
  const cluster = await start();
  await cluster.createTopic("u", [1]);
  const classic = classicMember(cluster, "g");
  const others = [heartbeats(cluster, "consumers"), heartbeats(cluster, "workers", apis.shareGroupHeartbeat)];
  const producer = await cluster.init();
  for (const groupId of ["g", "simple"]) await commit(cluster, groupId);
  // More than the kind has outside the pool.
  await classic.join(subscription(20_000));
  await classic.sync();
  for (const beat of others) await beat();
  await fillPool(cluster);
  await prepare(cluster);
  const errors = new Set();
  for (const round of range(30)) {
    const bytes = (round * 1777) % 4000;
    errors.add(await classic.join(subscription(20_000 + bytes))).add(await classic.sync(Buffer.alloc(bytes)));
    for (const beat of others) errors.add(await beat({ subscribedTopicNames: round % 2 === 0 ? ["t", "u"] : ["t"] }));
    errors.add(await commit(cluster, "simple", "x".repeat(bytes % 60)));
    errors.add(await cluster.addOffsets(producer)).add(await commit(cluster, "g", "", producer));
    errors.add(await cluster.end(producer, true));
  }
  expect([...errors]).toEqual(["NONE"]);
});
