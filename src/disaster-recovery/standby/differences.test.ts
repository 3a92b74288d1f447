// @tier gate
import { expect, test } from "vitest";
import { standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { alterConfigs } from "../../kafka/protocol/messages/alter-configs.ts";

const naming = (text: string) => [expect.stringContaining(text)];

async function following(configs: string[] = [], settings: string[] = []) {
  const sites = await standbySites({ settings });
  const { source, target, world } = sites;
  await source.succeed(["topics create t --partitions 1", ...configs].join(" --config "));
  for (const value of "ab") await source.write("t", value);
  await sites.follow();
  const deleteOnStandby = () => world.settle(target.admin.cluster.deleteTopics(["t"]));
  const copyAgain = async () => {
    await deleteOnStandby();
    await sites.caughtUp();
    expect(await sites.caughtUp()).toMatchObject({ ok: true, notices: [] });
    expect(await sites.logOf(target, "t")).toBe(await sites.logOf(source, "t"));
  };
  const rescueAfterForce = async () => {
    sites.operator.kill();
    expect((await target.succeed(`${TAKE_OVER} --force`)).stdout).not.toContain("Nothing was lost");
    return source.odradek("standby rescue /s");
  };
  return { ...sites, deleteOnStandby, copyAgain, rescueAfterForce };
}

test("records that were trimmed on the standby are a problem, and are rescued", async () => {
  const { target, caughtUp, rescueAfterForce } = await following();
  await target.succeed("topics trim t --before-offset 1");
  expect(await caughtUp()).toMatchObject({ ok: false, problems: naming("has deleted records of t-0") });
  expect((await rescueAfterForce()).stdout).toContain("2 records of t");
});

test("the standby keeps the first records that a topic without retention loses", async () => {
  const { source, target, caughtUp, copyAgain } = await following(["retention.ms=-1"]);
  await source.succeed("topics trim t --before-offset 1");
  await caughtUp();
  expect(await caughtUp()).toMatchObject({ ok: false, notices: naming("keeps the first records of t-0") });
  expect(await target.values("t")).toBe("a b");
  await target.succeed("topics trim t --before-offset 1");
  expect(await caughtUp()).toMatchObject({ ok: true, notices: [] });
  await copyAgain();
});

test("a damaged file stops only its topic, which can be copied again, and fails a rescue", async () => {
  const { source, target, operator, caughtUp, deleteOnStandby, copyAgain, rescueAfterForce } = await following();
  const damage = async (copy: number) => {
    operator.disk.corrupt(`/s/topics/${copy}-t/0/${"0".repeat(20)}.log`, 62);
    await deleteOnStandby();
    expect(await caughtUp()).toMatchObject({ problems: naming("a file is damaged"), doubt: expect.any(String) });
  };
  await damage(1);
  await source.succeed("topics create u --partitions 1");
  await source.write("u", "x");
  await source.commit("g", "u", 1);
  await caughtUp();
  expect(await target.offsets("g")).toBe("u-0@1");
  await copyAgain();
  await damage(3);
  expect(await rescueAfterForce()).toMatchObject({ code: 1, stderr: expect.stringContaining("t was not rescued") });
});

test("a missing file does not stall the runs: its topic stops, and has a new copy", async () => {
  const { source, target, world, operator, caughtUp, copyAgain } = await following();
  await source.succeed("topics create u --partitions 1");
  await world.settle(operator.host.disk.remove(`/s/topics/1-t/0/${"0".repeat(20)}.log`));
  for (const topic of ["t", "u"]) await source.write(topic, "x");
  expect(await caughtUp()).toMatchObject({ problems: naming("a file of it in the directory is damaged") });
  expect([await target.values("t"), await target.values("u")]).toEqual(["a b", "x"]);
  await copyAgain();
});

test("a missed tombstone is a problem, until the topic is copied again", async () => {
  const { source, world, operator, follow, status, copyAgain } = await following(
    ["cleanup.policy=compact", "segment.bytes=100", "delete.retention.ms=2000", "min.cleanable.dirty.ratio=0"],
    ["log.cleaner.backoff.ms=100"],
  );
  const timestamp = operator.host.clock.wallMs();
  operator.kill();
  await source.send("t", [{ key: Buffer.from("a"), value: null, timestamp }]);
  for (const value of "cdef") {
    await source.write("t", value);
    await world.run({ forMs: 3000 });
  }
  await follow();
  expect(await status()).toMatchObject({ ok: false, problems: naming("may still have deleted keys") });
  await copyAgain();
});

test("replacing all configs of a followed topic leaves it followed, and a full disk is named", async () => {
  const { target, world, operator, caughtUp, statusWhen } = await following();
  const resources = [{ resourceType: 2, resourceName: "t", configs: [{ name: "retention.ms", value: "5" }] }];
  const altering = target.admin.client.send(2, alterConfigs, () => ({ resources, validateOnly: false }));
  expect((await world.settle(altering)).response.responses).toMatchObject([{ errorCode: 0 }]);
  operator.disk.leaveFree("/s", 0);
  await statusWhen(({ problems }) => problems.join().includes("The disk of /s is full"));
  operator.disk.leaveFree("/s", 1e9);
  expect(await caughtUp()).toMatchObject({ ok: true });
});

test("a record that the standby's brokers lose inside a log stops its topic", async () => {
  const { target, brokers, launch, caughtUp, statusWhen, copyAgain } = await following();
  await brokers.stop(2);
  brokers.node(2).disk.corrupt(`/kafka/t-0/${"0".repeat(20)}.log`, 62);
  launch(2);
  await caughtUp();
  expect(await target.values("t")).toBe("b");
  await statusWhen(({ problems }) => problems.join().includes("brokers have lost some of its records"));
  await copyAgain();
});
