import { expect, test } from "vitest";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { crash, logOf, smallCluster, stateMetric } from "../../../test/support/simulated/small-cluster.ts";
import { OFFSETS } from "../../../test/support/simulated/transaction-cluster.ts";
import { apis } from "../protocol/apis.ts";
import { errorName } from "../protocol/error-codes.ts";

async function commit(cluster, groupId, name = "t", committedMetadata = "") {
  const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset: 7, committedMetadata }] }];
  const response = await cluster.send(OFFSETS, apis.offsetCommit, 8, { groupId, topics });
  return errorName(response.topics[0].partitions[0].errorCode);
}

async function join(cluster, groupId) {
  const protocols = [{ name: "range", metadata: Buffer.alloc(100) }];
  const request = { groupId, sessionTimeoutMs: 6000, memberId: "", protocolType: "consumer", protocols };
  return errorName((await cluster.send(OFFSETS, apis.joinGroup, 0, request)).errorCode);
}

async function joinByHeartbeat(cluster, groupId) {
  const request = {
    groupId,
    memberId: "m",
    memberEpoch: 0,
    rebalanceTimeoutMs: 1000,
    subscribedTopicNames: ["t"],
    topicPartitions: [],
  };
  return errorName((await cluster.send(OFFSETS, apis.consumerGroupHeartbeat, 1, request)).errorCode);
}

/** Returns the names that were accepted before `error`. */
async function fill(add, error) {
  const names = [];
  let result;
  while ((result = await add(`job-${names.length}`)) === "NONE" && names.length < 100)
    names.push(`job-${names.length}`);
  expect(result).toContain(error);
  expect(names.length).toBeGreaterThan(2);
  return names;
}

test("at the limit, new groups are refused, and stored ones commit, load, and can be listed and deleted", async () => {
  const cluster = await smallCluster("groups", 62_500);
  await cluster.createTopic("u", [1]);
  const names = await fill((name) => commit(cluster, name), "POLICY_VIOLATION");
  expect(logOf(cluster)).toMatch(/near its memory limit.*groups.*clientId: 'test'/);
  expect([await join(cluster, "new"), await joinByHeartbeat(cluster, "new")]).toEqual([
    "POLICY_VIOLATION",
    "POLICY_VIOLATION",
  ]);
  expect(await commit(cluster, "job-0", "u", "metadata")).toBe("NONE");
  const bytes = stateMetric(cluster, "groups");
  await crash(cluster, 0.5);
  expect(stateMetric(cluster, "groups")).toBe(bytes);
  expect(await commit(cluster, "job-1")).toBe("NONE");
  expect(await commit(cluster, "job-1", "t", "x".repeat(4000))).toBe("POLICY_VIOLATION");
  expect((await cluster.send(OFFSETS, apis.listGroups, 0, { statesFilter: [], typesFilter: [] })).groups).toHaveLength(
    names.length,
  );
  await cluster.send(OFFSETS, apis.deleteGroups, 2, { groupsNames: names });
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
  expect(stateMetric(cluster, "groups", "limit_bytes")).toBe(Math.floor(whole / 2));
  await cluster.brokers.stop(2);
  expect(stateMetric(cluster, "groups", "limit_bytes")).toBe(whole);
});

test.each([
  ["classic", join],
  ["consumer", joinByHeartbeat],
])("members of the %s protocol are limited until their sessions end", async (_, add) => {
  const cluster = await smallCluster("group_members", 30_000);
  await commit(cluster, "known");
  await fill((name) => add(cluster, name), "GROUP_MAX_SIZE_REACHED");
  expect(await add(cluster, "known")).toBe("NONE");
  await cluster.brokers.world.run({ forMs: 46_000 });
  expect(stateMetric(cluster, "group_members")).toBe(0);
});

test("transactional ids and open transactions are limited, and known producers go on", async () => {
  const cluster = await smallCluster("transactional_ids", 10_000, 1, [
    "transactional.id.expiration.ms=20000",
    "transaction.remove.expired.transaction.cleanup.interval.ms=1000",
  ]);
  const producer = await cluster.init();
  await cluster.write(producer, "t", 0, "a");
  await fill((name) => cluster.init(name).then(() => "NONE", String), "POLICY_VIOLATION");
  await fill(async (name) => cluster.add(await cluster.init(name, 2000), ["t"]), "CONCURRENT_TRANSACTIONS");
  await cluster.write(producer, "t", 1, "b");
  await crash(cluster, 0.5);
  expect(await cluster.end(producer, true)).toBe("NONE");
  await cluster.brokers.world.run({ forMs: 25_000 });
  expect(await cluster.read("t")).toEqual(["a", "b"]);
  expect([stateMetric(cluster, "transactional_ids"), stateMetric(cluster, "open_transactions")]).toEqual([0, 0]);
});

test("a deletion under many groups runs in slices, hides stale offsets at once, and spares new commits", async () => {
  const cluster = await smallCluster("groups", 1e8);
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
