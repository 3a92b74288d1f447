import { parseProperties } from "../../../lib/java/properties.ts";
import { readBrokerConfig } from "../../config/broker-config.ts";
import { followsBrokers } from "../../config/replication-defaults.ts";
import { expect, test } from "vitest";
import { World } from "../../../host/sim/world.ts";
import { must } from "../../../lib/assert.ts";
import { ZooKeeperModel } from "../../controller/testing/zookeeper-model.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { createPersistentPaths } from "../../znodes/operations.ts";
import { paths } from "../../znodes/paths.ts";
import { create, setData, type Step } from "../../znodes/requests.ts";
import type { ZooKeeperSession } from "../../znodes/zookeeper-session.ts";
import { CoordinatorTopic, offsetsTopicSpec, transactionTopicSpec } from "./coordinator-topic.ts";
import { metadataOf, updateCache, type TestBroker } from "../testing/served.ts";
import { TopicAdmin } from "./topic-admin.ts";

const OFFSETS = "__consumer_offsets";

async function setUp(
  brokers: readonly TestBroker[],
  config: { readonly partitions?: number; readonly replicas?: number; readonly spec?: object } = {},
) {
  const world = new World({ seed: 5 });
  const node = world.addNode("one");
  const { host } = node;
  const zk = new ZooKeeperModel();
  const state = { requests: 0, lost: false };
  const zookeeper = {
    run: async <T>(step: Step<T>): Promise<T> => {
      for (let result = step.next(); ;) {
        if (result.done === true) return result.value;
        const requests = result.value;
        await Promise.resolve();
        state.requests += requests.length;
        if (state.lost) throw new Error("no session");
        result = step.next(requests.map((request) => zk.apply(request)));
      }
    },
  } as unknown as ZooKeeperSession;
  await zookeeper.run(createPersistentPaths());
  const metadata = metadataOf(brokers, {});
  const topics = new TopicAdmin({
    host,
    zookeeper,
    metadata,
    numPartitions: 1,
    replicationFactor: 1,
    controllerTopics: () => undefined,
    whenPropagated: () => Promise.resolve(),
  });
  const sizes = {
    followsBrokers: followsBrokers(parseProperties("offsets.topic.replication.factor=2", "f")),
    offsetsTopicNumPartitions: config.partitions ?? 5,
    offsetsTopicReplicationFactor: config.replicas ?? 2,
    offsetsTopicPreferredReplicas: 1,
    offsetsTopicSegmentBytes: 4096,
  };
  const offsetsTopic = new CoordinatorTopic({
    host,
    zookeeper,
    metadata,
    topics,
    spec: { ...offsetsTopicSpec(sizes), ...config.spec },
    log: host.log,
  });
  const lines = (): string[] => node.log.lines().filter((line) => line.includes(OFFSETS));
  return { world, zk, state, metadata, offsetsTopic, lines };
}

const THREE: readonly TestBroker[] = [{ id: 1 }, { id: 2 }, { id: 3 }];

test("creates the topic compacted and with the broker's config, and reports it once it is in the metadata", async () => {
  const { zk, offsetsTopic, metadata, lines } = await setUp(THREE);
  expect(await offsetsTopic.ensure()).toBe(ErrorCode.LEADER_NOT_AVAILABLE);
  expect(zk.json(paths.config("topics", OFFSETS))).toEqual({
    version: 1,
    config: { "cleanup.policy": "compact", "segment.bytes": "4096", "compression.type": "producer" },
  });
  const { partitions } = zk.json(paths.topic(OFFSETS)) as { partitions: Record<string, number[]> };
  expect(Object.values(partitions).map((replicas) => new Set(replicas).size)).toEqual([2, 2, 2, 2, 2]);
  expect(lines().length).toBe(1);
  // Created, but not in the metadata yet.
  expect(await offsetsTopic.ensure()).toBe(ErrorCode.LEADER_NOT_AVAILABLE);
  updateCache(metadata, THREE, { [OFFSETS]: [1, 2, 3, 1, 2] });
  expect(await offsetsTopic.ensure()).toBe(ErrorCode.NONE);
  expect(lines().length).toBe(1);
});

test.for([
  { brokers: 4, afterMs: 1, replicas: 3, minIsr: "2" },
  { brokers: 2, afterMs: 10_001, replicas: 2, minIsr: "1" },
  { brokers: 1, afterMs: 10_001, replicas: 1, minIsr: "1" },
])("with three preferred replicas, $brokers brokers get $replicas", async ({ brokers, afterMs, replicas, minIsr }) => {
  const file = `zookeeper.connect=z
    transaction.state.log.replication.factor=1
    transaction.state.log.min.isr=1
    odradek.transaction.state.log.preferred.replicas=3`;
  const { preferredReplicas, configs } = transactionTopicSpec(readBrokerConfig(parseProperties(file, "f"), "f").config);
  const spec = { preferredReplicas, configs };
  const { world, zk, offsetsTopic, metadata, lines } = await setUp([{ id: 1 }], { replicas: 1, spec });
  expect(await offsetsTopic.ensure()).toBe(ErrorCode.LEADER_NOT_AVAILABLE);
  expect(lines()).toEqual([]);
  updateCache(metadata, [...THREE, { id: 4 }].slice(0, brokers), {});
  await world.run({ forMs: afterMs });
  await offsetsTopic.ensure();
  expect(zk.json(paths.topic(OFFSETS))).toHaveProperty("partitions.0.length", replicas);
  expect(zk.json(paths.config("topics", OFFSETS))).toMatchObject({ config: { "min.insync.replicas": minIsr } });
});

test("concurrent callers create it once", async () => {
  const { offsetsTopic, state, lines } = await setUp(THREE);
  const before = state.requests;
  const one = await setUp(THREE);
  const oneBefore = one.state.requests;
  await one.offsetsTopic.ensure();
  const codes = await Promise.all(Array.from({ length: 10 }, () => offsetsTopic.ensure()));
  expect(codes).toEqual(Array.from({ length: 10 }, () => ErrorCode.LEADER_NOT_AVAILABLE));
  expect(state.requests - before).toBe(one.state.requests - oneBefore);
  expect(lines().length).toBe(1);
});

test("leaves the config of a topic that another broker created unchanged", async () => {
  const { zk, offsetsTopic } = await setUp(THREE);
  zk.apply(create(paths.config("topics", OFFSETS), Buffer.from("theirs")));
  zk.apply(create(paths.topic(OFFSETS), Buffer.from('{"version":1,"partitions":{"0":[9]}}')));
  expect(await offsetsTopic.ensure()).toBe(ErrorCode.LEADER_NOT_AVAILABLE);
  expect(String(zk.data(paths.config("topics", OFFSETS)))).toBe("theirs");
});

test("creates nothing with too few brokers, and warns once for all requests", async () => {
  const { zk, offsetsTopic, metadata, lines } = await setUp([{ id: 1 }]);
  for (let time = 0; time < 3; time++) expect(await offsetsTopic.ensure()).toBe(ErrorCode.INVALID_REPLICATION_FACTOR);
  expect(zk.children(paths.topics)).toEqual([]);
  expect(lines().filter((line) => /Cannot create.*liveBrokers: 1, replicationFactor: 2/.test(line)).length).toBe(1);
  updateCache(metadata, THREE, {});
  expect(lines().at(-1)).toContain("Enough brokers are alive");
  expect(await offsetsTopic.ensure()).toBe(ErrorCode.LEADER_NOT_AVAILABLE);
  expect(zk.children(paths.topics)).toEqual([OFFSETS]);
});

test.each(["exists", "closed"])("repeats the warning, with reason and action, until: %s", async (end) => {
  const { world, offsetsTopic, metadata, lines } = await setUp([{ id: 1 }]);
  await offsetsTopic.ensure();
  await world.run({ forMs: 16_000 });
  const warning = expect.stringMatching(/Cannot create.*reason.*fewer brokers.*action.*start more brokers/);
  expect(lines()).toEqual([warning, warning, warning]);
  if (end === "closed") offsetsTopic.close();
  else updateCache(metadata, [{ id: 1 }], { [OFFSETS]: [1] });
  await world.run({ forMs: 100_000 });
  expect(lines().slice(3)).toEqual(end === "closed" ? [] : [expect.stringContaining("topic exists")]);
});

test("uses racks if every broker has one, and ignores them otherwise", async () => {
  const all = await setUp([
    { id: 1, rack: "a" },
    { id: 2, rack: "a" },
    { id: 3, rack: "b" },
  ]);
  await all.offsetsTopic.ensure();
  const { partitions } = all.zk.json(paths.topic(OFFSETS)) as { partitions: Record<string, number[]> };
  for (const replicas of Object.values(partitions)) expect(replicas).toContain(3);
  const some = await setUp([{ id: 1, rack: "a" }, { id: 2 }]);
  expect(await some.offsetsTopic.ensure()).toBe(ErrorCode.LEADER_NOT_AVAILABLE);
});

test("the next caller retries a failed creation", async () => {
  const { zk, offsetsTopic, state } = await setUp(THREE);
  state.lost = true;
  await expect(offsetsTopic.ensure()).rejects.toThrow("no session");
  state.lost = false;
  expect(await offsetsTopic.ensure()).toBe(ErrorCode.LEADER_NOT_AVAILABLE);
  expect(zk.has(paths.topic(OFFSETS))).toBe(true);
});

test("keeps the first partition count read from the znode, whatever is configured or changed later", async () => {
  const { zk, offsetsTopic, state } = await setUp(THREE, { partitions: 5 });
  expect(await offsetsTopic.partitionCount()).toBe(5);
  zk.apply(create(paths.topic(OFFSETS), Buffer.from('{"version":1,"partitions":{"0":[1],"1":[1],"2":[1]}}')));
  expect(await offsetsTopic.partitionCount()).toBe(3);
  zk.apply(setData(paths.topic(OFFSETS), Buffer.from('{"version":1,"partitions":{"0":[1],"1":[1],"2":[1],"3":[1]}}')));
  const requested = state.requests;
  expect(await offsetsTopic.partitionCount()).toBe(3);
  expect(state.requests).toBe(requested);
});

test("creates the configured number of partitions", async () => {
  const { zk, offsetsTopic } = await setUp(THREE, { partitions: 7, replicas: 1 });
  await offsetsTopic.ensure();
  expect(
    Object.keys(must((zk.json(paths.topic(OFFSETS)) as { partitions?: object }).partitions, "partitions")).length,
  ).toBe(7);
});
