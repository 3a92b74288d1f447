import { expect, test } from "vitest";
import { backupClusters, renumberRestores } from "../../../test/support/simulated/backup-clusters.ts";
import { describeBroker, valuesFrom } from "../backup/cluster-reads.ts";
import { readConsumerOffset, writeConsumerOffset } from "../../kafka/znodes/operations.ts";
import { changesBetween } from "./plan/configs.ts";

test.each([
  ["an empty cluster gets them", false, { "log.retention.ms": "-1" }, {}],
  ["beside another topic, the restored one gets them", true, {}, { "retention.ms": "-1" }],
])("dynamic defaults: %s", async (_, hasOtherTopic, defaults, configs) => {
  const { source, target, world } = await backupClusters({ targetSettings: ["num.io.threads=2"] });
  const set = (name: string, values) =>
    world.settle(source.admin.cluster.alterConfigs({ type: "broker", name }, changesBetween({}, values)));
  await set("", { "log.retention.ms": "-1", "num.io.threads": "16" });
  await set("1", { "log.cleaner.backoff.ms": "7000" });
  await source.succeed("topics create t --partitions 1");
  await source.write("t", "old", 0, 1);
  await source.succeed("backup /b");
  if (hasOtherTopic) await target.succeed("topics create other");
  const found = async () => valuesFrom(await world.settle(describeBroker(target.admin, "")));
  await target.succeed("restore /b --dry-run");
  expect(await found()).toEqual({});

  const { stderr } = await target.succeed("restore /b");
  expect(stderr).toMatch(/not set for the whole cluster: .*num.io.threads=16/);
  expect(stderr).toContain("broker 1 are not restored: log.cleaner.backoff.ms=7000");
  expect(stderr).not.toContain("will delete");
  expect(await found()).toEqual(defaults);
  expect(await target.configs("t")).toEqual(configs);
});

test("an offset in ZooKeeper waits for a complete run, and is translated", async () => {
  renumberRestores();
  const { source, target, world, operator, brokers } = await backupClusters();
  const restored = () => target.inZooKeeper(readConsumerOffset("billing", "t", 0));
  const backUp = "backup /b --zookeeper zookeeper:2181 --timeout 1000";
  const restore = "restore /b --zookeeper zookeeper:2181/target";
  await source.succeed("topics create t --partitions 1");
  await world.settle((await source.openTransaction("t", "aborted")).abort());
  await world.run({ forMs: 500 });
  await source.write("t", "a b c");
  await source.inZooKeeper(writeConsumerOffset("billing", "t", 0, 3));
  await source.succeed(backUp);
  expect((await source.succeed("backup /b --without-zookeeper")).stderr).toContain("the earlier ones are kept");
  world.net.partition([operator], [brokers.zookeeperNode]);
  expect((await target.succeed("restore /b --timeout 2s")).stderr).toContain(
    "are not restored: billing. Add --zookeeper",
  );
  world.net.heal();

  const producer = await source.openTransaction("t", "open");
  await source.write("t", "result");
  await source.inZooKeeper(writeConsumerOffset("billing", "t", 0, 4));
  expect((await source.odradek(backUp)).code).toBe(1);
  await target.succeed(`${restore} --allow-incomplete`);
  expect(await restored()).toBe(1);
  await world.settle(producer.abort());
  await source.succeed(backUp);
  await target.succeed("topics delete t");
  await world.run({ forMs: 1000 });
  await target.succeed(restore);
  expect(await restored()).toBe(2);
});

test("a topic gets the source's default compaction lag, even beside a lower maximum of its own", async () => {
  const lag = "log.cleaner.min.compaction.lag.ms";
  const { source, target } = await backupClusters({ settings: [`${lag}=5000`], targetSettings: [`${lag}=0`] });
  await source.succeed("topics create t --partitions 1 --config max.compaction.lag.ms=1000");
  await source.write("t", "a");
  await source.succeed("backup /b");
  await target.succeed("restore /b");
  expect(await target.configs("t")).toEqual({ "min.compaction.lag.ms": "5000", "max.compaction.lag.ms": "5000" });
});
