// @tier gate
import { expect, test } from "vitest";
import { parseExposition, sampleOf } from "../../../test/support/monitoring/exposition.ts";
import { movingCluster } from "../../../test/support/simulated/moving-cluster.ts";
import { renderMetrics } from "../../lib/metrics.ts";

const SEGMENT = "/kafka/t-0/00000000000000000000";
const SETTINGS = ["odradek.scrubber.period.ms=4000", "log.segment.bytes=10000"];

test.each([
  ["a leader's record", 1, ".log", 3000],
  ["a follower's record", 2, ".log", 3000],
  ["a base offset", 2, ".log", 6],
  ["a leader epoch", 1, ".log", 14],
  ["an offset index", 2, ".index", 7],
  ["a time index", 2, ".timeindex", 1],
])("%s that nobody reads is repaired once", async (_, id, suffix, position) => {
  const { create, brokers, world, odradek } = await movingCluster(2, SETTINGS);
  await create("t", "1:2", 30);
  const { disk } = brokers.node(id);
  const written = disk.peek(`${SEGMENT}.log`);
  if (suffix !== ".log") await brokers.stop(id);
  disk.corrupt(`${SEGMENT}${suffix}`, position);
  if (suffix !== ".log") {
    brokers.kill(id);
    await brokers.start(id);
  }
  await world.run({ forMs: 12_000 });
  const samples = parseExposition([...renderMetrics(brokers.broker(id).families)].join(""));
  const metric = (name: string) => sampleOf(samples, `odradek_${name}`);
  expect(["scrubber_damage_total", "scrubber_unrepaired_segments", "damaged_replicas"].map(metric)).toEqual([1, 0, 0]);
  expect(metric("scrubber_age_seconds")).toBeLessThan(4);
  expect(disk.peek(`${SEGMENT}.log`)).toEqual(written);
  expect(await odradek("verify t")).toMatchObject({ code: 0, stdout: expect.stringContaining("are equal (") });
});

test("can be turned off", async () => {
  const { create, brokers, world } = await movingCluster(1, [...SETTINGS, "odradek.scrubber.enable=false"]);
  await create("t", "1", 5);
  await world.run({ forMs: 5000 });
  expect(brokers.node(1).disk.peek("/kafka/scrubber-checkpoint")).toBeUndefined();
  expect([...renderMetrics(brokers.broker(1).families)].join("")).not.toContain("scrubber");
});
