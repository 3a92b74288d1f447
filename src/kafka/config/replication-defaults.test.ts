import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { loadBrokerConfig } from "./load.ts";
import { effectiveMinIsr } from "./replication-defaults.ts";

const SHIPPED = readFileSync(new URL("../../../config/server.properties", import.meta.url), "utf8");
const THREE = "zookeeper.connect=a:2181,b:2181,c:2181/kafka\n";

/** Topics' replicas and minimum ISR, the offsets topic's replicas, and the transaction log's replicas and minimum ISR. */
async function replication(added: string, ...args: readonly string[]): Promise<number[]> {
  const disk = { readFile: async () => Buffer.from(SHIPPED + added) };
  const { config, warnings } = await loadBrokerConfig(disk, "server.properties", args);
  expect(warnings.join()).not.toContain("odradek.replication.auto");
  return [
    config.defaultReplicationFactor,
    effectiveMinIsr(config.topicDefaults.minInsyncReplicas, config.defaultReplicationFactor),
    config.offsetsTopicReplicationFactor,
    config.transactionStateLogReplicationFactor,
    config.transactionStateLogMinIsr,
  ];
}

test.each([
  ["", [1, 1, 1, 1, 1]],
  ["zookeeper.connect=a:2181,\n", [1, 1, 1, 1, 1]],
  ["zookeeper.connect=a,b\n", [2, 1, 2, 2, 1]],
  [THREE, [3, 2, 3, 3, 2]],
  ["zookeeper.connect=a,b,c,d,e\n", [3, 2, 3, 3, 2]],
  [`${THREE}min.insync.replicas=1\n`, [3, 1, 3, 3, 2]],
  [`${THREE}offsets.topic.replication.factor=1\n`, [3, 2, 1, 3, 2]],
  [`${THREE}default.replication.factor=1\ntransaction.state.log.replication.factor=1\n`, [1, 1, 3, 1, 1]],
  [`${THREE}odradek.replication.auto=false\n`, [1, 1, 3, 3, 2]],
])("the shipped server.properties with %j replicates as %j", async (added, expected) => {
  expect(await replication(added)).toEqual(expected);
});

test("counts the servers of an override", async () => {
  expect(await replication("", "--override", THREE.trim())).toEqual([3, 2, 3, 3, 2]);
});

test.each([
  ["", false],
  [THREE, false],
  ["odradek.replication.auto=false\n", false],
  ["default.replication.factor=1\n", true],
])("whether the shipped server.properties with %j states the topics' factor", async (added, expected) => {
  const disk = { readFile: async () => Buffer.from(SHIPPED + added) };
  expect((await loadBrokerConfig(disk, "server.properties", [])).config.followsBrokers.topics).toBe(!expected);
});
