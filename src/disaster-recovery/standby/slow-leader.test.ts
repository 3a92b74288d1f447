// @tier release
import { expect, test } from "vitest";
import { standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";

/** The leader of `t` hears nothing from ZooKeeper for `ms`, from the moment when a take-over closes the source. */
async function takeOverWithSlowLeader(leader: number, ms: number) {
  const settings = ["zookeeper.session.timeout.ms=40000"];
  const { source, target, world, operator, follow } = await standbySites({ source: 3, settings, seed: 2 });
  await source.succeed(`topics create t --replica-assignment ${leader}`);
  await follow();
  const taking = target.begin(TAKE_OVER);
  const isClosing = () => operator.disk.files.find("/s/standby-closed-topics.txt") !== undefined;
  await world.run({ until: isClosing, withinMs: 60_000 });
  world.net.clog("zookeeper", `kafka${leader}`, ms);
  return { source, target, world, ...(await world.settle(taking, 120_000)) };
}

test.each([1, 2, 3])("a take-over waits until slow broker %i knows that its topic is closed", async (leader) => {
  const { source, stdout } = await takeOverWithSlowLeader(leader, 8000);
  expect(stdout).toContain("Nothing was lost:");
  await expect(source.write("t", "late")).rejects.toThrow("expected 44");
});

test.each([1, 2, 3])("standby reopen waits until slow broker %i takes writes again", async (leader) => {
  const { source, target, world } = await takeOverWithSlowLeader(leader, 1);
  world.net.clog("zookeeper", `kafka${leader}`, 8000);
  expect((await target.succeed("standby reopen /s")).stdout).toContain("takes writes again in 1 topic");
  await source.write("t", "again");
});

test.each([1, 2, 3])("standby reopen fails for as long as slow broker %i refuses writes", async (leader) => {
  const { source, target, world } = await takeOverWithSlowLeader(leader, 1);
  world.net.clog("zookeeper", `kafka${leader}`, 30_000);
  const command = "standby reopen /s --timeout 3s";
  for (const result of [await target.odradek(command), await target.odradek(command)]) {
    expect(result.code).not.toBe(0);
    expect(result.stdout).not.toContain("takes writes again");
  }
  await world.run({ forMs: 30_000 });
  await target.succeed(command);
  await source.write("t", "again");
});

test("standby reopen accepts a topic that has been created again with fewer partitions", async () => {
  const { source, target, follow } = await standbySites();
  await source.succeed("topics create t --partitions 3");
  await follow();
  await target.succeed(TAKE_OVER);
  for (const command of ["topics delete t", "topics create t --partitions 1"]) await source.succeed(command);
  expect((await target.succeed("standby reopen /s")).stdout).toContain("No topic");
});

test("standby reopen does not wait for a topic whose configs it may not read", async () => {
  const settings = [
    "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
    "allow.everyone.if.no.acl.found=true",
  ];
  const { source, target, follow, world } = await standbySites({
    settings,
    targetSettings: ["super.users=User:ANONYMOUS"],
  });
  for (const name of ["t", "u"]) await source.succeed(`topics create ${name} --partitions 1`);
  await follow();
  await source.succeed("acls add --principal ANONYMOUS --topic u --operation Read --operation Write");
  await world.run({ forMs: 1000 });
  await target.odradek(TAKE_OVER);
  await target.succeed("standby reopen /s");
  for (const name of ["t", "u"]) await source.write(name, "again");
});

test("a take-over names the topic whose leader does not confirm that in time", async () => {
  const { code, stdout } = await takeOverWithSlowLeader(3, 24_000);
  expect([code, stdout]).toEqual([
    0,
    expect.stringContaining("The source may still take writes in t, because a leader"),
  ]);
});
