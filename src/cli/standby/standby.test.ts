import { expect, test } from "vitest";
import { standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";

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
