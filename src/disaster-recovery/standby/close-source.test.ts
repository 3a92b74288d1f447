// @tier gate
import { expect, test } from "vitest";
import { PRODUCER } from "../../../test/support/simulated/backup-clusters.ts";
import { standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";
import { closingMarker } from "../backup/closing-marker.ts";

const OWN = { "max.message.bytes": "5000" };

async function following(sizes = {}) {
  const sites = await standbySites(sizes);
  const { source, world, brokers } = sites;
  await source.succeed("topics create t --partitions 1 --config max.message.bytes=5000");
  await source.succeed("topics create u --partitions 1");
  await source.write("t", "a");
  await sites.follow();
  const isClosed = () => brokers.broker(1).partitions.some(({ log }) => log.config.maxMessageBytes < 100);
  return {
    ...sites,
    untilClosed: () => world.run({ until: isClosed, withinMs: 60_000 }),
    configsOf: async (site) => [await site.configs("t"), await site.configs("u")],
  };
}

test("a planned move closes the source until it is reopened, and no copy gets that limit", async () => {
  const { source, target, world, configsOf } = await following();
  await source.succeed("backup /b");
  expect((await target.succeed(TAKE_OVER)).stdout).toContain("Nothing was lost:");
  await expect(source.write("u", "late")).rejects.toThrow("expected 44");
  const producer = new TransactionalProducer(source.admin.client, PRODUCER);
  await world.settle(producer.init().then(() => producer.begin()));
  await expect(world.settle(producer.send({ topic: "t", partition: 0, key: null, value: null }))).rejects.toThrow(
    "has moved",
  );
  await world.settle(producer.abort());
  // This waits for the marker.
  await world.settle(new TransactionalProducer(source.admin.client, PRODUCER).init());
  expect(await configsOf(target)).toEqual([OWN, {}]);

  for (const [directory, name] of [
    ["/b", "continued"],
    ["/new", "new"],
  ]) {
    await source.succeed(`backup ${directory}`);
    await target.succeed(`restore ${directory} --topic t --as ${name}`);
  }
  expect([await target.configs("continued"), await target.configs("new")]).toEqual([OWN, {}]);

  expect((await target.succeed("standby reopen /s")).stdout).toContain("2 topics");
  expect(await configsOf(source)).toEqual([OWN, {}]);
  expect((await target.succeed("standby reopen /s")).stdout).toContain("No topic");
});

test("a write that arrives just before its topic is closed is copied", async () => {
  const { source, target, world, operator } = await following();
  const taking = target.begin(TAKE_OVER);
  await world.run({
    until: () => operator.disk.files.find("/s/standby-closed-topics.txt") !== undefined,
    withinMs: 60_000,
  });
  operator.pause();
  await source.write("t", "last");
  operator.resume();
  expect((await world.settle(taking, 60_000)).stdout).toContain("Nothing was lost");
  expect(await target.values("t")).toBe("a last");
});

test("a take-over that refuses opens the source again", async () => {
  const { source, target, operator, configsOf } = await following();
  operator.kill();
  await target.succeed("topics alter t --partitions 2");
  expect(await target.odradek(TAKE_OVER)).toMatchObject({
    code: "ERR_STANDBY",
    stderr: expect.stringContaining("Closing 2 topics"),
  });
  expect(await configsOf(source)).toEqual([OWN, {}]);
});

test("the follower opens what an abandoned take-over has closed", async () => {
  const { source, target, operator, follow, caughtUp, untilClosed, configsOf } = await following();
  void target.begin(TAKE_OVER);
  await untilClosed();
  operator.powerLoss();
  await follow();
  await caughtUp();
  expect(await configsOf(source)).toEqual([OWN, {}]);
  expect(await target.configs("t")).toMatchObject(OWN);
});

test("a login that may not close a topic takes over, and says so", async () => {
  const settings = [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  ];
  const { source, target } = await following({ settings, targetSettings: ["super.users=User:ANONYMOUS"] });
  await source.succeed("acls add --principal ANONYMOUS --topic u --operation Read --operation DescribeConfigs");
  const { stdout } = await target.succeed(TAKE_OVER);
  expect(stdout).toMatch(/The source still takes writes in u, .*TOPIC_AUTHORIZATION_FAILED/);
  await expect(source.write("t", "late")).rejects.toThrow("expected 44");
});

test("every closed topic has room for exactly a marker, and gets its own compression back", async () => {
  const { source, target, configsOf } = await following();
  await source.succeed("topics alter t --set compression.type=lz4");
  const own = [{ ...OWN, "compression.type": "lz4" }, {}];
  expect((await target.succeed(TAKE_OVER)).stdout).toContain("Nothing was lost:");
  const closed = { "max.message.bytes": String(closingMarker(0, 0).length), "compression.type": "gzip" };
  expect(await configsOf(source)).toEqual([closed, closed]);
  await expect(source.write("u", "x")).rejects.toThrow("expected 44");
  await target.succeed("standby reopen /s");
  expect([await configsOf(source), await configsOf(target)]).toEqual([own, own]);
});

test("standby reopen opens what release 0.12.0 has closed, and leaves its compression alone", async () => {
  const { source, target, operator, put, configsOf } = await following();
  operator.kill();
  for (const topic of ["t", "u"])
    await source.succeed(`topics alter ${topic} --set max.message.bytes=7 --set compression.type=gzip`);
  put("/s/standby-closed-topics.txt", "t=5000\nu");
  await target.succeed("standby reopen /s");
  const gzip = { "compression.type": "gzip" };
  expect(await configsOf(source)).toEqual([{ ...OWN, ...gzip }, gzip]);
});
