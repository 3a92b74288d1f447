// @tier gate
import { expect, test } from "vitest";
import { standbySites, TAKE_OVER } from "../../../test/support/simulated/standby-sites.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { consumerGroupHeartbeat } from "../../kafka/protocol/messages/consumer-group-heartbeat.ts";
import { offsetForLeaderEpoch } from "../../kafka/protocol/messages/offset-for-leader-epoch.ts";
import { raiseLeaderEpochs } from "../../kafka/znodes/generation.ts";

const DISASTER = `${TAKE_OVER} --without-source`;
const STANDBY_BROKER = 2;

async function withTopic(partitions = 1) {
  const sites = await standbySites();
  await sites.source.succeed(`topics create t --partitions ${partitions}`);
  return sites;
}

test.each([
  { command: TAKE_OVER, end: 3 },
  { command: `${DISASTER} --offset-gap 100`, end: 103 },
])("a consumer's epoch from the source ends at the take-over, and a replica's where it did: $end", async (one) => {
  const { source, target, brokers, launch, follow, caughtUp } = await withTopic();
  await source.write("t", "a");
  await follow();
  await brokers.stop(STANDBY_BROKER);
  launch(STANDBY_BROKER);
  await brokers.whenAllRunning();
  await source.write("t", "b c");
  await caughtUp();
  await target.succeed(one.command);
  await target.write("t", "d");
  const endOf = async (leaderEpoch: number, version: number, replicaId?: number) => {
    const topics = [{ topic: "t", partitions: [{ partition: 0, leaderEpoch }] }];
    const response = await brokers.send(STANDBY_BROKER, offsetForLeaderEpoch, version, { replicaId, topics });
    return response.topics[0].partitions[0].endOffset;
  };
  const ends = async () => [await endOf(0, 2), await endOf(0, 4, -1), await endOf(50, 4, -1), await endOf(0, 3, 7)];
  expect(await ends()).toEqual([one.end, one.end, one.end, 1]);
  brokers.kill(STANDBY_BROKER);
  launch(STANDBY_BROKER);
  await brokers.whenAllRunning();
  await target.write("t", "e");
  expect(await ends()).toEqual([one.end, one.end, one.end, 1]);
});

test("a take-over passes the epoch of a source's leader that has written nothing", async () => {
  const { source, target, world, follow } = await withTopic();
  await source.write("t", "a");
  await source.inZooKeeper(raiseLeaderEpochs([{ topic: "t", partition: 0, latestEpoch: 0 }], 300_000));
  await world.run({ forMs: 2000 });
  await follow();
  await target.succeed(TAKE_OVER);
  await target.write("t", "b");
  expect((await target.records("t")).at(-1)?.leaderEpoch).toBeGreaterThan(300_000);
});

test("a running member of the consumer protocol is told to rejoin its copied group", async () => {
  const { source, target, brokers, follow } = await withTopic();
  await source.write("t", "a");
  await source.commit("g", "t", 1);
  await follow();
  await target.succeed(TAKE_OVER);
  const heartbeat = { groupId: "g", memberId: "m", memberEpoch: 5 };
  const { errorCode } = await brokers.send(STANDBY_BROKER, consumerGroupHeartbeat, 1, heartbeat);
  expect(errorCode).toBe(ErrorCode.UNKNOWN_MEMBER_ID);
});

test("a dry run gives the facts for a smaller gap, and its risk", async () => {
  const { source, target, brokers, follow } = await withTopic(3);
  const nowMs = brokers.clientNode.host.clock.wallMs();
  await source.write("t", "a b c d e", 0, nowMs - 7_200_000);
  await source.write("t", "a b c", 1, nowMs - 600_000);
  await source.write("t", "d", 1);
  await source.write("t", "a b", 2);
  await follow();
  const { stdout, stderr } = await target.succeed(`${DISASTER} --dry-run --json`);
  expect(stderr).toMatch(/The cut is .*second.* old/);
  expect(stderr).toContain("minute before the cut: 2 (t-2)");
  expect(stderr).toContain("hour before the cut: 4 (t-1)");
  expect(stderr).toContain("since it was created: 5 (t-0)");
  expect(stderr).toContain("skips new records without an error");
  expect(JSON.parse(stdout)).toMatchObject({ state: "following" });
  expect((await target.succeed(`${TAKE_OVER} --dry-run`)).stderr).not.toContain("--offset-gap");
  expect((await target.succeed(DISASTER)).stdout).toContain('"What applications need" in docs/operate/lost.md');
});

test("a rescue names the partitions in which the source has written beyond the gap", async () => {
  const { source, target, world, operator, follow } = await withTopic(2);
  await source.write("t", "a");
  await follow();
  operator.kill();
  await source.write("t", "b c d e", 0);
  await source.write("t", "a b", 1);
  await source.succeed("topics create later --partitions 2");
  await source.write("later", "a");
  await target.succeed(`${DISASTER} --offset-gap 2`);

  const { stdout } = await target.succeed("standby rescue /s");
  expect(stdout).toContain("beyond the gap of 2 offsets");
  expect(stdout).toContain("t-0: 3 to 4");
  expect(JSON.parse((await target.succeed("standby rescue /s --json")).stdout)).toMatchObject({
    offsetGap: 2,
    beyondGap: [
      { topic: "t", partition: 0, first: 3, last: 4 },
      { topic: "later", partition: 0, first: 0, last: 0 },
    ],
  });

  await world.settle(operator.host.disk.remove("/s/standby-offset-gap.txt"));
  expect((await target.succeed("standby rescue /s")).stdout).toMatch(/does not say[^]*t-0: 4 offsets from 1 on/);
});
