// @tier release
import { expect, test } from "vitest";
import { AclCluster } from "../../../test/support/clusters/acl-cluster.ts";
import { parseExposition, sampleOf } from "../../../test/support/monitoring/exposition.ts";
import { appendRecords, commitOffsets, valuesOf } from "../../../test/support/simulated/group-lag.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { prepareMetrics, renderMetrics } from "../../lib/metrics.ts";
import { runSteps } from "../../lib/async/steps.ts";
import { toBrokerId } from "../protocol/ids.ts";
import { createTopics } from "../protocol/messages/create-topics.ts";
import { deleteGroups } from "../protocol/messages/delete-groups.ts";
import { joinGroup } from "../protocol/messages/join-group.ts";
import { alterShareGroupOffsets } from "../protocol/messages/share-group-offsets.ts";

const LAG = "kafka_consumergroup_lag";
const OFFSETS_TOPIC = ["offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3"];

/** Broker n + 1 has the only replica of partition n. The group "g" is 9, 18 and 27 records behind. */
async function scene(cluster: SimulatedBrokers, client = cluster.client()) {
  const { world } = cluster;
  const assignments = cluster.ids.map((id) => ({ partitionIndex: id - 1, brokerIds: [toBrokerId(id)] }));
  const topics = [{ name: "t", numPartitions: -1, replicationFactor: -1, assignments, configs: [] }];
  await world.settle(client.send(1, createTopics, () => ({ topics, timeoutMs: 10_000, validateOnly: false })));
  await world.settle(appendRecords(client, "t", [10, 20, 30]));
  const commit = (group: string, offsets: readonly number[]) =>
    world.settle(commitOffsets(client, group, "t", offsets));
  await commit("g", [1, 2, 3]);
  const coordinator = await world.settle(client.coordinatorOf("g"));
  const scrape = async (id = coordinator) => {
    const { families } = cluster.broker(id);
    await world.settle(prepareMetrics(families));
    return parseExposition([...renderMetrics(families)].join(""));
  };
  return { world, client, coordinator, others: cluster.ids.filter((id) => id !== coordinator), commit, scrape };
}

test("only the coordinator reports a group's lag, for partitions on any broker, until the group is deleted", async () => {
  const { world, client, coordinator, others, commit, scrape } = await scene(
    await SimulatedBrokers.start(3, OFFSETS_TOPIC),
  );
  const requestsSeen = async () =>
    sampleOf(await scrape(others[0]), 'kafka_network_requestmetrics_totaltimems_count{request="ListOffsets"}') ?? 0;
  await world.run({ forMs: 5000 });
  expect(await requestsSeen()).toBe(0);

  const first = await scrape();
  expect(valuesOf(first, LAG)).toEqual([9, 18, 27]);
  expect(sampleOf(first, `${LAG}{consumergroup="g",partition="2",topic="t"}`)).toBe(27);
  expect(sampleOf(first, `${LAG}_sum{consumergroup="g",topic="t"}`)).toBe(54);
  expect(valuesOf(first, "kafka_consumergroup_current_offset")).toEqual([1, 2, 3]);
  expect(await requestsSeen()).toBe(1);
  for (const id of others) expect(valuesOf(await scrape(id), LAG)).toEqual([]);

  await world.settle(appendRecords(client, "t", [1, 1, 1]));
  await commit("g", [11, 2, 1000]);
  expect(valuesOf(await scrape(), LAG)).toEqual([0, 19, 0]);

  await world.settle(client.send(coordinator, deleteGroups, () => ({ groupsNames: ["g"] })));
  expect([...(await scrape()).keys()].filter((name) => name.startsWith("kafka_consumergroup"))).toEqual([]);
});

test("a share group's lag leaves out its finished records, and only it has redeliveries", async () => {
  const cluster = await SimulatedBrokers.start(3, OFFSETS_TOPIC);
  const { world, coordinator, scrape } = await scene(cluster);
  const topics = [{ topicName: "t", partitions: [{ partitionIndex: 0, startOffset: 2 }] }];
  const { responses } = await cluster.send(coordinator, alterShareGroupOffsets, 0, { groupId: "q", topics });
  const key = { groupId: "q", topicId: responses[0].topicId, partition: 0 };
  const { shareStates } = cluster.broker(coordinator).groups;
  const stateBatches = [{ firstOffset: 4, lastOffset: 6, deliveryState: 2, deliveryCount: 1 }];
  const state = await shareStates.read(key);
  await world.settle(
    shareStates.write(key, {
      ...state,
      stateBatches,
      redeliveries: 6,
      dropped: 3,
      deadLetters: 2,
      leaderEpoch: 0,
      nextStateEpoch: 1,
    }),
  );
  const families = await scrape();
  expect(valuesOf(families, LAG)).toEqual([9, 18, 27, 5, 20, 30]);
  expect(valuesOf(families, "odradek_share_group_redeliveries_total")).toEqual([6, 0, 0]);
  expect(valuesOf(families, "odradek_share_group_dropped_total")).toEqual([3, 0, 0]);
  expect(valuesOf(families, "odradek_share_group_dead_letters_total")).toEqual([2, 0, 0]);
});

test("a partition without a commit makes the sum unknown while it has records, and bounds it", async () => {
  const { world, client, commit, scrape } = await scene(await SimulatedBrokers.start(3, OFFSETS_TOPIC));
  await commit("hung", [10]);
  const figures = async () => {
    const families = await scrape();
    const labels = '{consumergroup="hung",topic="t"}';
    return [`${LAG}_sum`, "odradek_group_lag_max"].map((name) => sampleOf(families, name + labels));
  };
  const trim = (partition, offset) =>
    world.settle(deletePartitionRecords(client, [{ topic: "t", partition, offset }], 5000));
  expect(await figures()).toEqual([undefined, 50]);
  await trim(1, 15);
  await trim(2, 30);
  expect(await figures()).toEqual([undefined, 5]);
  await trim(1, 20);
  expect(await figures()).toEqual([0, undefined]);
});

test("the series move with the coordinator", async () => {
  const cluster = await SimulatedBrokers.start(3, OFFSETS_TOPIC);
  const { world, coordinator, others, scrape } = await scene(cluster);
  await scrape();
  // Without ZooKeeper the broker runs on, and is replaced as the coordinator.
  world.net.partition([cluster.node(coordinator)], [cluster.zookeeperNode]);
  await world.run({
    until: () => others.some((id) => runSteps(cluster.broker(id).groups.list([], [])).groups.length > 0),
  });
  world.net.heal();
  await world.run({ until: () => runSteps(cluster.broker(coordinator).groups.list([], [])).groups.length === 0 });
  await world.run({ forMs: 1000 });
  expect(valuesOf(await scrape(coordinator), LAG)).toEqual([]);
  const reported = [];
  for (const id of others) reported.push(...valuesOf(await scrape(id), LAG));
  expect(reported).toEqual([9, 18, 27]);
});

test("a stalled leader delays one scrape by 2 s, and its partition has no lag until it responds", async () => {
  const cluster = await SimulatedBrokers.start(3, OFFSETS_TOPIC);
  const { world, others, scrape } = await scene(cluster);
  const [stalled = 0] = others;
  await scrape();
  cluster.node(stalled).pause();
  for (const delayMs of [2000, 0]) {
    const startMs = world.nowMs;
    const families = await scrape();
    expect(world.nowMs - startMs).toBeLessThan(delayMs + 100);
    expect(valuesOf(families, LAG)).toEqual([9, 18, 27].toSpliced(stalled - 1, 1));
    expect([valuesOf(families, `${LAG}_sum`), sampleOf(families, "odradek_group_lag_unknown_offsets")]).toEqual([
      [],
      1,
    ]);
  }
  cluster.node(stalled).resume();
  await world.run({ forMs: 500 });
  expect(valuesOf(await scrape(), LAG)).toEqual([9, 18, 27]);
});

test("reports whole groups up to the limit, those with members first, and counts the rest", async () => {
  const cluster = await SimulatedBrokers.start(3, [...OFFSETS_TOPIC, "odradek.metrics.group.offsets.max=5"]);
  const { world, client, coordinator, commit, scrape } = await scene(cluster);
  await commit("live", [1, 1, 1]);
  await commit("x".repeat(513), [1]);
  await commit('a "b"\n', [1]);
  const protocols = [{ name: "range", metadata: Buffer.alloc(0) }];
  const join = { groupId: "live", sessionTimeoutMs: 30_000, memberId: "", protocolType: "other", protocols };
  await cluster.send(coordinator, joinGroup, 0, join);
  const families = await scrape();
  expect(Object.fromEntries(families.get("kafka_consumergroup_members")?.samples ?? [])).toEqual({
    'kafka_consumergroup_members{consumergroup="live"}': 1,
    'kafka_consumergroup_members{consumergroup="a \\"b\\"\\n"}': 0,
  });
  expect(sampleOf(families, "odradek_group_lag_omitted_groups")).toBe(2);
  await world.settle(client.close());
});

test("a limit of 0 turns the metrics off", async () => {
  const cluster = await SimulatedBrokers.start(1, ["odradek.metrics.group.offsets.max=0"]);
  expect(cluster.broker(1).families.filter(({ name }) => /consumergroup|group_lag/.test(name))).toEqual([]);
});

test("brokers that have nothing but ClusterAction report the lag too", async () => {
  const cluster = await AclCluster.secured(3);
  const { scrape } = await scene(cluster, cluster.client({ host: cluster.adminNode.host }));
  expect(valuesOf(await scrape(), LAG)).toEqual([9, 18, 27]);
});
