// @tier gate
import { expect, test } from "vitest";
import { standbySites, STATUS, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";

const DEFAULT_LAGS = ["log.cleaner.min.compaction.lag.ms=0", "log.cleaner.max.compaction.lag.ms=9223372036854775807"];

test.each([
  ["log.cleaner.min.compaction.lag.ms=5000", "max.compaction.lag.ms=1000"],
  ["log.cleaner.max.compaction.lag.ms=1000", "min.compaction.lag.ms=5000"],
])("with %s and a topic's %s, the standby gets lags that do not conflict", async (setting, config) => {
  const { source, target, follow } = await standbySites({ settings: [setting], targetSettings: DEFAULT_LAGS });
  await source.succeed(`topics create t --partitions 1 --config cleanup.policy=compact --config ${config}`);
  await follow();
  expect(await target.configs("t")).toMatchObject({ "min.compaction.lag.ms": "5000", "max.compaction.lag.ms": "5000" });
});

test("the standby keeps every value while the source has no cleaner", async () => {
  const { source, target, world, brokers, follow, caughtUp } = await standbySites({
    settings: ["log.cleaner.enable=false", "log.cleaner.backoff.ms=500"],
    targetSettings: ["log.cleaner.enable=true"],
  });
  const configs = "--config cleanup.policy=compact --config segment.ms=1000 --config max.compaction.lag.ms=2000";
  await source.succeed(`topics create t --partitions 1 ${configs}`);
  await follow();
  for (let index = 0; index < 4; index++) {
    await source.write("t", `k${index}`);
    await world.run({ forMs: 3000 });
  }
  expect(await target.values("t")).toBe("k0 k1 k2 k3");

  await brokers.stop(1);
  brokers.launch(1, ["log.cleaner.enable=true"]);
  await brokers.whenAllRunning();
  await caughtUp();
  expect(await target.configs("t")).not.toHaveProperty(["min.compaction.lag.ms"]);
  expect(await target.configs("t")).toMatchObject({ "max.compaction.lag.ms": "2000" });
  await target.succeed(TAKE_OVER);
});

test("the status names a topic whose records the directory holds, until they are released", async () => {
  const { source, target, follow, caughtUp } = await standbySites();
  await source.succeed("topics create t --partitions 1 --config cleanup.policy=compact");
  await source.write("t", "a b");
  await follow();
  await source.succeed("topics alter t --set cleanup.policy=delete");
  await caughtUp();
  expect((await target.succeed(STATUS)).stdout).toMatch(/note: .* holds records of t .*backup .s --release --topic/);
  await source.succeed("backup /s --release --topic t");
  expect(await caughtUp()).toMatchObject({ ok: true, notices: [] });
});
