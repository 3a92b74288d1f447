// @tier gate
import { expect, test } from "vitest";
import { standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { listQuotas } from "../../admin/quotas.ts";
import { alterScramUser } from "../../kafka/client/admin/scram-users.ts";
import { readConfig } from "../../kafka/znodes/operations.ts";
import { userEntity } from "../../kafka/znodes/users.ts";
import { LOST_CONFIGS } from "../../kafka/marks/suspended-retention.ts";

const naming = (text: string) => expect.arrayContaining([expect.stringContaining(text)]);
const SETTINGS = [
  "unclean.leader.election.enable=true",
  "authorizer.class.name=kafka.security.authorizer.AclAuthorizer",
  "super.users=User:ANONYMOUS",
];

/** Only the topic `onSecond` is on the source's second broker. The follower has copied everything, and is down. */
async function followed(onSecond: string) {
  const sites = await standbySites({ source: 2, settings: SETTINGS });
  const { source, world, brokers, operator } = sites;
  for (const name of ["__consumer_offsets", "old", "still", "young"])
    await source.succeed(`topics create ${name} --replica-assignment ${name === onSecond ? 2 : 1}`);
  for (const name of ["old", "still", "young"]) await source.write(name, "a b");
  const alterUser = (change) => world.settle(alterScramUser(source.admin.client, "shop", change));
  const setPassword = (password: string) =>
    alterUser({ set: [{ mechanism: "SCRAM-SHA-256", password, iterations: 4096 }] });
  await setPassword("first");
  await source.commit("g", "still", 1);
  await source.succeed("acls add --principal shop --topic still --operation Read");
  await source.succeed("quotas set --user shop producer_byte_rate=1000");
  await sites.follow();
  operator.kill();
  return {
    ...sites,
    setPassword,
    removeUser: () => alterUser({ remove: ["SCRAM-SHA-256"] }),
    passwordAt: async (site) => (await site.inZooKeeper(readConfig(userEntity("shop")))).get("SCRAM-SHA-256"),
    emptySecondBroker: async () => {
      await brokers.stop(2);
      brokers.replace(2);
      await brokers.start(2);
    },
  };
}

test("what vanishes together with records stays on the standby, and later changes follow again", async () => {
  const sites = await followed("old");
  const { source, target, world, follow, caughtUp, passwordAt } = sites;
  const password = await passwordAt(source);
  await sites.emptySecondBroker();
  await world.settle(source.admin.cluster.deleteTopics(["young"]));
  await world.settle(source.admin.groups.delete(["g"]));
  await source.succeed("acls remove --principal shop --yes");
  await source.succeed("quotas remove --user shop producer_byte_rate");
  await sites.removeUser();
  await follow();
  await caughtUp();
  expect(await caughtUp()).toMatchObject({
    problems: naming("Topic young has stopped following, because it vanished"),
    notices: naming("Only the standby has these users: shop"),
  });
  expect([await target.values("young"), await target.offsets("g"), await passwordAt(target)]).toEqual([
    "a b",
    "still-0@1",
    password,
  ]);
  expect((await target.succeed("acls list")).stdout).toContain("User:shop");
  expect(await world.settle(listQuotas(target.admin.client))).toHaveLength(1);

  await sites.setPassword("second");
  await world.settle(source.admin.cluster.deleteTopics(["still"]));
  await caughtUp();
  expect([await target.topics(), await passwordAt(target)]).toEqual([["old", "young"], await passwordAt(source)]);
  await sites.removeUser();
  await world.settle(target.admin.cluster.deleteTopics(["old", "young"]));
  await caughtUp();
  expect([(await caughtUp()).ok, await passwordAt(target)]).toEqual([true, undefined]);
});

test("the standby keeps the groups of a source that has lost its offsets topic", async () => {
  const { source, target, follow, caughtUp, emptySecondBroker } = await followed("__consumer_offsets");
  await emptySecondBroker();
  await follow();
  await caughtUp();
  expect([await source.offsets("g"), await target.offsets("g")]).toEqual(["", "still-0@1"]);
});

test("the standby keeps the configs and users of a recovered source, until that has configs again", async () => {
  const { source, target, follow, caughtUp, removeUser, passwordAt } = await followed("old");
  const configs = await target.configs("still");
  const settings = Object.entries(LOST_CONFIGS).map(([key, value]) => `--set ${key}=${value}`);
  await source.succeed(`topics alter still ${settings.join(" ")}`);
  await removeUser();
  await follow();
  expect(await caughtUp()).toMatchObject({ ok: true, notices: naming("keeps the configs of still") });
  expect([await target.configs("still"), await passwordAt(target)]).toEqual([configs, expect.any(String)]);
  await source.succeed("topics alter still --set retention.bytes=5000");
  await caughtUp();
  expect(await target.configs("still")).toMatchObject({ "retention.bytes": "5000" });
});

test("a source whose brokers all crash and return shows no loss", async () => {
  const { source, target, world, brokers, follow, caughtUp } = await standbySites({ source: 2 });
  for (const name of ["__consumer_offsets", "t", "deleted"])
    await source.succeed(`topics create ${name} --replica-assignment 1:2`);
  const { ended } = await follow();
  await source.commit("g", "t", 0);
  await caughtUp();
  for (const id of [1, 2]) brokers.kill(id);
  await brokers.start(1);
  await caughtUp();
  await brokers.start(2);
  await world.settle(source.admin.cluster.deleteTopics(["deleted"]));
  await caughtUp();
  expect(await target.topics()).toEqual(["t"]);
  await target.succeed(TAKE_OVER);
  expect((await world.settle(ended)).stdout).not.toContain("has lost data");
});
