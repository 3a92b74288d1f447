// @tier release
import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import {
  crash,
  fromElsewhere,
  logOf,
  setDefault,
  smallCluster,
  stateMetric,
} from "../../../test/support/simulated/small-cluster.ts";
import { OFFSETS, TransactionCluster } from "../../../test/support/simulated/transaction-cluster.ts";
import { apis } from "../protocol/apis.ts";
import { errorName } from "../protocol/error-codes.ts";

async function commit(cluster, groupId, name = "t", committedMetadata = "") {
  const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata }] }];
  const response = await cluster.send(OFFSETS, apis.offsetCommit, 8, { groupId, topics });
  return errorName(response.topics[0].partitions[0].errorCode);
}

async function join(cluster, groupId) {
  const protocols = [{ name: "range", metadata: Buffer.alloc(20_000) }];
  const request = { groupId, sessionTimeoutMs: 6000, memberId: "", protocolType: "consumer", protocols };
  return errorName((await cluster.send(OFFSETS, apis.joinGroup, 0, request)).errorCode);
}

async function joinByHeartbeat(cluster, groupId) {
  const request = {
    groupId,
    memberId: "m",
    memberEpoch: 0,
    rebalanceTimeoutMs: 1000,
    subscribedTopicNames: Array.from({ length: 50 }, (_, index) => `t${index}`),
    topicPartitions: [],
  };
  return errorName((await cluster.send(OFFSETS, apis.consumerGroupHeartbeat, 1, request)).errorCode);
}

const job = (index) => `job-${index}`.padEnd(5000, "x");

/** One at a time, because the small heap also limits the items of a request. */
async function deleteGroups(cluster, names) {
  for (const name of names) await cluster.send(OFFSETS, apis.deleteGroups, 2, { groupsNames: [name] });
}

/** Returns the names that were accepted before `error`. */
async function fill(add, error) {
  const names = [];
  let result;
  while ((result = await add(job(names.length))) === "NONE" && names.length < 1000) names.push(job(names.length));
  expect(result).toContain(error);
  expect(names.length).toBeGreaterThan(2);
  return names;
}

test("at the limit, new share groups are refused, and stored states may still grow", async () => {
  const cluster = await smallCluster();
  const topics = [{ topicName: "t", partitions: [{ partitionIndex: 0, startOffset: 0 }] }];
  const reset = (groupId) => cluster.send(OFFSETS, apis.alterShareGroupOffsets, 0, { groupId, topics });
  const names = await fill(async (name) => errorName((await reset(name)).errorCode), "POLICY_VIOLATION");
  const joining = { groupId: job("new"), memberId: "m", memberEpoch: 0, subscribedTopicNames: ["t"] };
  expect(errorName((await cluster.send(OFFSETS, apis.shareGroupHeartbeat, 1, joining)).errorCode)).toBe(
    "POLICY_VIOLATION",
  );

  const [{ topicId }] = (await reset(job(0))).responses;
  const send = async (api, fields) => {
    const request = {
      groupId: job(0),
      topics: [{ topicId, partitions: [{ ...fields, partition: 0, leaderEpoch: 0 }] }],
    };
    return (await cluster.send(OFFSETS, api, 0, request)).results[0].partitions[0];
  };
  const stateBatches = Array.from({ length: 1500 }, (_, at) => ({
    firstOffset: at,
    lastOffset: at,
    deliveryState: 0,
    deliveryCount: 1,
  }));
  const bytes = stateMetric(cluster, "groups");
  const state = await send(apis.readShareGroupState, {});
  expect(await send(apis.writeShareGroupState, { ...state, stateBatches, nextStateEpoch: 1 })).toMatchObject({
    errorCode: 0,
  });
  expect(stateMetric(cluster, "groups")).toBeGreaterThan(bytes + 4500);
  await deleteGroups(cluster, names);
  expect(stateMetric(cluster, "groups")).toBe(0);
});

test("at the limit, new groups are refused, and stored ones commit, load, and can be listed and deleted", async () => {
  const cluster = await smallCluster();
  await cluster.createTopic("u", [1]);
  const names = await fill((name) => commit(cluster, name), "POLICY_VIOLATION");
  expect(logOf(cluster)).toMatch(/near its memory limit.*groups.*clientId: 'test'/);
  expect([await join(cluster, job("new")), await joinByHeartbeat(cluster, job("new"))]).toEqual([
    "POLICY_VIOLATION",
    "POLICY_VIOLATION",
  ]);
  expect(await commit(await fromElsewhere(cluster), job("other"))).toBe("NONE");
  names.push(job("other"));
  expect(await commit(cluster, job(0), "u", "metadata")).toBe("NONE");
  const bytes = stateMetric(cluster, "groups");
  await crash(cluster, 0.5);
  expect(stateMetric(cluster, "groups")).toBe(bytes);
  expect(await commit(cluster, job(1))).toBe("NONE");
  expect(await commit(cluster, job(1), "t", "x".repeat(4000))).toBe("POLICY_VIOLATION");
  expect((await cluster.send(OFFSETS, apis.listGroups, 0, { statesFilter: [], typesFilter: [] })).groups).toHaveLength(
    names.length,
  );
  await deleteGroups(cluster, names);
  expect(stateMetric(cluster, "groups")).toBe(0);
  expect(await commit(cluster, "new")).toBe("NONE");
});

test("a broker keeps room for the groups that it inherits", async () => {
  const cluster = {
    brokers: await SimulatedBrokers.start(2, ["offsets.topic.num.partitions=2", "offsets.topic.replication.factor=2"]),
  };
  const whole = stateMetric(cluster, "groups", "limit_bytes");
  await cluster.brokers.world.run({ forMs: 200 });
  await cluster.brokers.send(1, apis.findCoordinator, 2, { key: "g", coordinatorKeys: [] });
  await cluster.brokers.world.run({ forMs: 1000 });
  expect(stateMetric(cluster, "groups", "limit_bytes")).toBeCloseTo(whole / 2, -1);
  await cluster.brokers.stop(2);
  expect(stateMetric(cluster, "groups", "limit_bytes")).toBe(whole);
});

test.each([
  ["classic", join],
  ["consumer", joinByHeartbeat],
])("members of the %s protocol are limited until their sessions end", async (_, add) => {
  const cluster = await smallCluster();
  await commit(cluster, "known");
  await fill((name) => add(cluster, name.slice(0, 10)), "GROUP_MAX_SIZE_REACHED");
  expect(await add(cluster, "known")).toBe("NONE");
  await cluster.brokers.world.run({ forMs: 46_000 });
  expect(stateMetric(cluster, "group_members")).toBe(0);
});

test("transactional ids and open transactions are limited, others go on, and a lower expiry frees them", async () => {
  const cluster = await smallCluster();
  const producer = await cluster.init();
  await cluster.write(producer, "t", 0, "a");
  await fill((name) => cluster.init(name).then(() => "NONE", String), "POLICY_VIOLATION");
  await (await fromElsewhere(cluster)).init(job("other"));
  await cluster.write(producer, "t", 1, "b");
  await crash(cluster, 0.5);
  await fill(async (name) => cluster.add(await cluster.init(name, 2000), ["t"]), "CONCURRENT_TRANSACTIONS");
  expect(await cluster.end(producer, true)).toBe("NONE");
  await cluster.brokers.world.run({ forMs: 25_000 });
  await setDefault(cluster, "transactional.id.expiration.ms", "20000");
  await cluster.brokers.world.run({ forMs: 1000 });
  expect(await cluster.read("t")).toEqual(["a", "b"]);
  expect([stateMetric(cluster, "transactional_ids"), stateMetric(cluster, "open_transactions")]).toEqual([0, 0]);
});

test("a deletion under many groups runs in slices, hides stale offsets at once, and spares new commits", async () => {
  const cluster = await TransactionCluster.start(1);
  await cluster.createTopic("t", [1]);
  const { brokers } = cluster;
  const { groups } = brokers.broker(1);
  const commitAt = (groupId, offset) =>
    groups.commit({
      groupId,
      memberId: "",
      instanceId: null,
      generation: -1,
      partitions: [{ topic: "t", partition: 0, offset, leaderEpoch: -1, metadata: "" }],
    });
  const ids = () => Array.from(brokers.broker(1).groups.core.groups(), ({ id }) => id);
  await brokers.world.settle(Promise.all(Array.from({ length: 1500 }, (_, index) => commitAt(`job-${index}`, 1))));
  groups.partitionsDeleted([{ topic: "t", partition: 0 }]);
  expect(ids().length).toBeGreaterThan(500);
  expect(groups.fetchOffsets("job-1499", null, false).offsets).toEqual([]);
  await brokers.world.settle(Promise.all([commitAt("job-1498", 2), commitAt("new", 2)]));
  await brokers.world.run({ forMs: 500 });
  expect(ids()).toEqual(["job-1498", "new"]);
  expect(logOf(cluster).match(/Deleted group/g)).toHaveLength(10);
  await crash(cluster);
  expect(ids()).toEqual(["job-1498", "new"]);
});
