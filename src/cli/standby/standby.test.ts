// @tier gate
import { expect, test } from "vitest";
import { FOLLOW, standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";

test("a take-over from a silent source takes little longer than one interval", async () => {
  const { source, target, world, operator, follow } = await standbySites();
  await source.succeed("topics create t --partitions 1");
  await source.write("t", "a");
  await source.commit("g", "t", 1);
  await follow();
  world.net.partition([operator], [{ name: "kafka1" }]);
  const startMs = world.nowMs;
  expect((await target.succeed(TAKE_OVER)).stderr).toContain("The source does not respond");
  expect(world.nowMs - startMs).toBeLessThan(7500);
});

test("a follower and a take-over find the source's other brokers while the named one is down", async () => {
  const sites = await standbySites({ source: 2, settings: ["offsets.topic.replication.factor=2"] });
  const { source, target, brokers, operator, follow } = sites;
  await source.succeed("topics create t --replica-assignment 2");
  await follow();
  operator.kill();
  await brokers.stop(1);
  await source.write("t", "a");
  await follow();
  operator.kill();
  await source.write("t", "b");
  expect((await target.succeed(TAKE_OVER)).stdout).toContain("Nothing was lost");
  expect(await target.values("t")).toBe("a b");
});

test("records keep their pace while the source's ZooKeeper is out of reach", async () => {
  const { source, target, world, caughtUp } = await standbySites();
  await source.succeed("topics create t --partitions 1");
  void target.begin(FOLLOW.replace("--from-zookeeper zookeeper:2181", "--from-zookeeper zookeeper:2199"));
  await caughtUp();
  await source.write("t", "a");
  await world.run({ forMs: 2500 });
  expect(await target.values("t")).toBe("a");
});

test("neither a take-over nor its dry run takes a source for lost that the follower still reaches", async () => {
  const { target, put, follow } = await standbySites();
  await follow();
  put("/s/standby-source.json", JSON.stringify({ bootstrap: "kafka1:9099" }));
  for (const command of [`${TAKE_OVER} --dry-run`, TAKE_OVER])
    expect((await target.odradek(command)).stderr).toContain("the follower still reaches it");
});
