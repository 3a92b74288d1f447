// @tier release
import { expect, test } from "vitest";
import { standbySites } from "../../../test/support/simulated/standby-sites.ts";

const HOUR_MS = 3_600_000;

/** The topics have two records that are two hours old. */
async function withTopics(configs: Record<string, string>) {
  const sites = await standbySites({ settings: ["log.retention.check.interval.ms=1000"] });
  const { source, brokers, operator, caughtUp } = sites;
  for (const [name, config] of Object.entries(configs)) {
    await source.succeed(`topics create ${name} --partitions 1 --config ${config}`);
    await source.write(name, "a b", 0, brokers.clientNode.host.clock.wallMs() - 2 * HOUR_MS);
  }
  /** To the follower, this looks like a start from older disks. */
  const restartAfter = async (change: () => Promise<unknown>) => {
    operator.pause();
    await change();
    await brokers.stop(1);
    await brokers.start(1);
    operator.resume();
    await caughtUp();
    return caughtUp();
  };
  return { ...sites, restartAfter };
}

test("a topic that keeps less after a restart stops with its records and configs, and other changes follow", async () => {
  const forEver = "retention.ms=-1";
  const sites = await withTopics({ shorter: forEver, compacted: forEver, longer: `retention.ms=${5 * HOUR_MS}` });
  const { source, target, world, follow, caughtUp, statusWhen, restartAfter, logOf } = sites;
  const set = (name: string, key: string, value: string) =>
    world.settle(source.admin.cluster.alterConfigs({ type: "topic", name }, [{ name: key, value }]));
  await follow();
  await restartAfter(async () => {
    await set("shorter", "retention.ms", String(HOUR_MS));
    await set("compacted", "cleanup.policy", "compact");
    await set("longer", "retention.ms", "-1");
  });
  await world.run({ forMs: 45_000 });
  expect((await caughtUp()).problems.toSorted()).toEqual(
    ["compacted", "shorter"].map((name) =>
      expect.stringContaining(`Topic ${name} has stopped following, because the source had a shorter retention`),
    ),
  );
  expect([await logOf(source, "shorter"), await logOf(target, "shorter")]).toEqual(["2..2", "0..2 0=a 1=b"]);
  for (const name of ["shorter", "longer"]) expect(await target.configs(name)).toMatchObject({ "retention.ms": "-1" });

  await world.settle(target.admin.cluster.deleteTopics(["shorter", "compacted"]));
  await set("longer", "retention.ms", String(9 * HOUR_MS));
  await caughtUp();
  await statusWhen(({ ok }) => ok);
  expect(await logOf(target, "shorter")).toBe("2..2");
  expect(await target.configs("longer")).toMatchObject({ "retention.ms": String(9 * HOUR_MS) });
});

test("a topic stops if the cluster's default keeps less after a restart", async () => {
  const { source, target, world, follow, caughtUp, restartAfter, logOf } = await withTopics({ t: "flush.ms=9999" });
  await follow();
  const shorter = { name: "log.retention.ms", value: String(HOUR_MS) };
  await restartAfter(() => world.settle(source.admin.cluster.alterConfigs({ type: "broker", name: "" }, [shorter])));
  await world.run({ forMs: 45_000 });
  expect((await caughtUp()).problems).toEqual([expect.stringContaining("Topic t has stopped following")]);
  expect([await logOf(source, "t"), await logOf(target, "t")]).toEqual(["2..2", "0..2 0=a 1=b"]);
});

test("a config that a topic gains across a restart stops it only if it keeps less than the default", async () => {
  const gained = {
    longer: { name: "retention.ms", value: "-1" },
    policy: { name: "cleanup.policy", value: "delete" },
    shorter: { name: "retention.ms", value: String(9 * HOUR_MS) },
  };
  const plain = "flush.ms=9999";
  const sites = await withTopics({ longer: plain, policy: plain, shorter: plain });
  const { source, world, follow, caughtUp, restartAfter } = sites;
  await follow();
  await restartAfter(async () => {
    for (const [name, change] of Object.entries(gained))
      await world.settle(source.admin.cluster.alterConfigs({ type: "topic", name }, [change]));
  });
  expect((await caughtUp()).problems).toEqual([expect.stringContaining("Topic shorter has stopped following")]);
});

test("a shorter retention in the brokers' config files is followed", async () => {
  const { target, world, brokers, follow, caughtUp } = await withTopics({ t: "flush.ms=9999" });
  await follow();
  await brokers.stop(1);
  brokers.launch(1, [`log.retention.ms=${9 * HOUR_MS}`]);
  await brokers.whenAllRunning();
  await world.run({ forMs: 45_000 });
  expect(await caughtUp()).toMatchObject({ ok: true, problems: [] });
  expect(await target.configs("t")).toMatchObject({ "retention.ms": String(9 * HOUR_MS) });
});

test("a group's offsets that vanish across a restart stay, and a later deletion follows", async () => {
  const sites = await withTopics({ a: "retention.ms=-1", b: "retention.ms=-1", c: "retention.ms=-1" });
  const { source, target, world, follow, caughtUp, restartAfter } = sites;
  const remove = (topic: string) => world.settle(source.admin.groups.deleteOffsets("g", [{ topic, partition: 0 }]));
  for (const topic of ["a", "b", "c"]) await source.commit("g", topic, 1);
  await follow();
  await restartAfter(() => remove("b"));
  await remove("c");
  expect(await caughtUp()).toMatchObject({ ok: true, notices: [expect.stringContaining("the source has none: g.")] });
  expect(await target.offsets("g")).toBe("a-0@1 b-0@1");
});

test.each(["before", "after"])(
  "records that a restore brings back reach a follower that began %s their deletion",
  async (when) => {
    const { source, target, follow, caughtUp, logOf } = await withTopics({ t: `retention.ms=${5 * HOUR_MS}` });
    await source.write("t", "c");
    await source.commit("g", "t", 2);
    await source.succeed("backup /b");
    if (when === "before") await follow();
    await source.succeed("topics trim t --before-offset 2");
    await (when === "before" ? caughtUp() : follow());
    expect(await logOf(target, "t")).toBe("2..3 2=c");
    await source.succeed("restore /b --topic t --yes");
    await source.write("t", "d");
    await caughtUp();
    expect(await caughtUp()).toMatchObject({ ok: true });
    expect([await target.values("t"), await logOf(target, "t"), await target.offsets("g")]).toEqual([
      "a b c d",
      await logOf(source, "t"),
      await source.offsets("g"),
    ]);
  },
);
