import { expect, test } from "vitest";
import { backupClusters } from "../../../../test/support/simulated/backup-clusters.ts";

test("a backup has what a producer commits after an aborted transaction", async () => {
  const { source, target, world } = await backupClusters();
  await source.succeed("topics create t --partitions 1");
  const producer = await source.openTransaction("t", "aborted");
  await world.settle(producer.abort());
  await world.settle(producer.begin());
  await world.settle(producer.send({ topic: "t", partition: 0, key: null, value: Buffer.from("committed") }));
  await world.settle(producer.commit());
  await source.succeed("backup /b");
  await target.succeed("restore /b");
  expect(await target.values("t")).toBe("committed");
});
