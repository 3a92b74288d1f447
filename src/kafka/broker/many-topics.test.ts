// @tier release
import { beforeAll, expect, test } from "vitest";
import { ACL_SETTINGS } from "../../../test/support/clusters/acl-cluster.ts";
import { counting } from "../../../test/support/requests/work-counter.ts";
import { SimulatedBrokers } from "../../../test/support/simulated/simulated-brokers.ts";
import { aclsThroughBrokers } from "../../admin/acls.ts";
import type { Acl } from "../protocol/acls.ts";
import { createTopics } from "../protocol/messages/create-topics.ts";
import { describeLogDirs } from "../protocol/messages/describe-log-dirs.ts";
import { incrementalAlterConfigs } from "../protocol/messages/incremental-alter-configs.ts";
import { metadata } from "../protocol/messages/metadata.ts";

/** Counts what requests cost a broker at two numbers of topics and ACLs, ten times apart. */

const SETTINGS = [
  `authorizer.class.name=${ACL_SETTINGS["authorizer.class.name"]}`,
  "super.users=User:ANONYMOUS",
  "log.dirs=/kafka/a,/kafka/b",
  "odradek.scrubber.enable=false",
];
const UNKNOWN_ID = "00000000-0000-0000-0000-000000000007";
const REPEATS = 20;

const aclOf = (name: string): Acl => ({
  resourceType: "Topic",
  name,
  patternType: "Literal",
  principal: "User:reader",
  host: "*",
  operation: "Read",
  permission: "Allow",
});

async function countWork(size: number) {
  const cluster = await SimulatedBrokers.start(1, SETTINGS);
  const { world } = cluster;
  const acls = aclsThroughBrokers(cluster.client());
  const names = Array.from({ length: size }, (_, index) => `t${index}`);
  const last = `t${size - 1}`;
  const work: Record<string, number> = {};
  const count = async (name: string, task: () => Promise<unknown>) => {
    const counter = { work: 0 };
    await counting(counter, task, { scans: true });
    work[name] = counter.work;
  };
  const countEach = (name: string, task: (topic: string) => Promise<unknown>) =>
    count(name, async () => {
      for (const topic of names.slice(0, REPEATS)) await task(topic);
    });
  const retentionOf = (topic: string) =>
    cluster.broker(1).partitions.find(({ log }) => log.topic === topic)?.log.config.retentionMs;
  const setRetention = async (topics: readonly string[], value: string) => {
    const configs = [{ name: "retention.ms", value, configOperation: 0 }];
    const resources = topics.map((resourceName) => ({ resourceType: 2, resourceName, configs }));
    const { responses } = await cluster.send(1, incrementalAlterConfigs, 0, { resources, validateOnly: false });
    expect(new Set(responses.map(({ errorCode }) => errorCode))).toEqual(new Set([0]));
  };

  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }));
  await count("creating all topics", () =>
    cluster.send(1, createTopics, 4, { topics, timeoutMs: 30_000, validateOnly: false }),
  );
  await world.run({ forMs: 3000 });
  expect(cluster.broker(1).partitions).toHaveLength(size);

  await countEach("a topic's config change", (topic) => setRetention([topic], "1000000"));
  await countEach("describing a log", async (topic) => {
    const { results } = await cluster.send(1, describeLogDirs, 1, { topics: [{ topic, partitions: [0] }] });
    expect(results.flatMap((result) => result.topics.map(({ name }) => name))).toEqual([topic]);
  });
  await countEach("asking for an unknown topic id", () =>
    cluster.send(1, metadata, 12, { topics: [{ name: null, topicId: UNKNOWN_ID }], allowAutoTopicCreation: false }),
  );

  await count("creating all ACLs", () => world.settle(acls.add(names.map(aclOf))));
  await countEach("creating an ACL", (topic) => world.settle(acls.add([aclOf(`new-${topic}`)])));
  await world.run({ forMs: 1000 });
  await countEach("describing an ACL", async (topic) => {
    expect(await world.settle(acls.find({ name: `new-${topic}` }))).toEqual([aclOf(`new-${topic}`)]);
  });
  await countEach("deleting an ACL", async (topic) => {
    expect(await world.settle(acls.remove([aclOf(topic)]))).toHaveLength(1);
    expect(await world.settle(acls.find(aclOf(topic)))).toEqual([]);
  });

  await count("changing all configs", async () => {
    await setRetention(names, "2000000");
    await world.run({ forMs: 1000 });
  });
  expect(retentionOf(last)).toBe(2_000_000);
  await count("a restart after that", async () => {
    await cluster.stop(1);
    await cluster.start(1);
    await world.run({ forMs: 3000 });
  });
  expect(retentionOf(last)).toBe(2_000_000);
  return work;
}

let small: Record<string, number>;
let large: typeof small;
beforeAll(async () => {
  [small, large] = [await countWork(100), await countWork(1000)];
}, 120_000);

test.each([
  ["a topic's config change", 1.2],
  ["describing a log", 1.2],
  ["asking for an unknown topic id", 1.2],
  ["describing an ACL", 1.2],
  // All notifications are listed again at times, but the more rarely the more there are.
  ["creating an ACL", 2.5],
  ["deleting an ACL", 2.5],
])("%s costs at most %d times as much among ten times as many", (name, times) => {
  expect(large[name]).toBeLessThan(times * small[name]);
});

test.each(["creating all topics", "creating all ACLs", "changing all configs", "a restart after that"])(
  "%s costs no more for each of ten times as many",
  (name) => {
    expect(large[name]).toBeLessThan(15 * small[name]);
  },
);
