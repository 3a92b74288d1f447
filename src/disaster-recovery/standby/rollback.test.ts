// @tier gate
import { expect, test } from "vitest";
import { FOLLOW, standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { alterQuotas, listQuotas } from "../../admin/quotas.ts";
import { checkForRollback, mayHaveGoneBack } from "./rollback.ts";

const WITHOUT_ZOOKEEPER = FOLLOW.replace(" --from-zookeeper zookeeper:2181", "");

async function following(command: string, brokers = 1) {
  const sites = await standbySites({ source: brokers });
  const { source, target, world, caughtUp } = sites;
  for (const name of ["first", "second"]) await source.succeed(`topics create ${name} --replica-assignment 1`);
  await source.write("first", "a");
  await source.succeed("quotas set --user shop producer_byte_rate=1000");
  const follow = () => (void target.begin(command), caughtUp());
  await follow();
  return { ...sites, follow, remove: (topic: string) => world.settle(source.admin.cluster.deleteTopics([topic])) };
}

test.each([
  ["with", FOLLOW],
  ["without", WITHOUT_ZOOKEEPER],
])(
  "%s ZooKeeper, what vanishes across a restart that no run notices stays, and later deletions follow",
  async (_, command) => {
    const { source, target, world, brokers, operator, caughtUp, remove } = await following(command);
    operator.pause();
    await remove("first");
    await world.settle(alterQuotas(source.admin.client, { user: "shop" }, new Map([["producer_byte_rate", null]])));
    await brokers.stop(1);
    await brokers.start(1);
    operator.resume();
    await caughtUp();
    expect((await caughtUp()).problems.join()).toContain("Topic first has stopped following, because it vanished");
    await remove("second");
    await caughtUp();
    expect([await target.topics(), await target.values("first")]).toEqual([["first"], "a"]);
    expect(await world.settle(listQuotas(target.admin.client))).toHaveLength(1);
  },
);

test.each([
  ["with", FOLLOW, ["second"]],
  ["without", WITHOUT_ZOOKEEPER, ["first", "second"]],
])("%s ZooKeeper, a deletion while the follower is down follows only with proof", async (_, command, topics) => {
  const { target, operator, follow, remove } = await following(command);
  operator.kill();
  await remove("first");
  await follow();
  expect(await target.topics()).toEqual(topics);
});

test("without ZooKeeper, a deletion follows although one broker restarts and a transaction blocks the runs", async () => {
  const { source, target, world, brokers, operator, statusWhen, remove } = await following(
    `${WITHOUT_ZOOKEEPER} --timeout 2s`,
    2,
  );
  await world.settle((await source.openTransaction("second", "open")).flush());
  await source.write("second", "behind");
  await statusWhen(({ partialCut }) => partialCut !== null);
  operator.pause();
  await remove("first");
  await brokers.stop(2);
  await brokers.start(2);
  operator.resume();
  await world.run({ forMs: 10_000 });
  expect(await target.topics()).toEqual(["second"]);
});

test("without ZooKeeper, a deletion right before a planned take-over follows", async () => {
  const { target, remove } = await following(WITHOUT_ZOOKEEPER.replace("1s", "5s"));
  await remove("first");
  await target.succeed(TAKE_OVER);
  expect(await target.topics()).toEqual(["second"]);
});

function cutAfter(previous, count: number, zxid: number, hasAllEnds = true) {
  const manifest = { startedMs: (previous?.startedMs ?? 0) + 1, reports: [] };
  const uptime = { witnesses: ["broker"], counters: { "/brokers/topics": { count, zxid } } };
  const reading = { hasAllEnds, hasAllGroups: true };
  return { ...manifest, rollbackCheck: checkForRollback(manifest, { uptime, reading }, previous) };
}

test.each([
  ["stands still", 5, 50, false],
  ["goes on", 6, 60, false],
  ["has gone back", 4, 40, true],
  ["has caught up with other changes", 5, 70, true],
])("with the same brokers and a counter that %s", (_, count, zxid, isDoubted) => {
  const first = cutAfter(undefined, 5, 50);
  expect(mayHaveGoneBack(first, cutAfter(first, count, zxid))).toBe(isDoubted);
});

test("the doubt lasts up to the first run that reads all of the source", () => {
  const partial = cutAfter(cutAfter(undefined, 5, 50), 4, 40, false);
  const complete = cutAfter(partial, 4, 40);
  expect(mayHaveGoneBack(partial, complete)).toBe(true);
  expect(mayHaveGoneBack(complete, cutAfter(complete, 4, 40))).toBe(false);
});
