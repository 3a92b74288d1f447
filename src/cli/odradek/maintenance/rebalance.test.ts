// @tier release
import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { movingCluster } from "../../../../test/support/simulated/moving-cluster.ts";

/** Small fetches, so that a throttle slows down a few kilobytes. */
const SMALL_FETCHES = ["replica.fetch.max.bytes=2000"];

test("prints a plan, carries it out with a progress bar, and then has nothing to do", async () => {
  const { create, odradek, begin, world, partitions, throttles } = await movingCluster(2);
  await create("t", "1,1", 10);
  const { stdout } = await odradek("rebalance");
  expect(stdout.replaceAll(/\d+ K?i?B/g, "N").replaceAll(/ +/g, " ")).toMatch(
    new RegExp(
      String.raw`^PARTITION REPLICAS TO COPY\nt-\d 1 -> 2 N\n\nBROKER RACK REPLICAS LEADERS SIZE\n` +
        String.raw`1 - 2 -> 1 2 -> 1 N -> N\n2 - 0 -> 1 0 -> 1 N -> N\n\n` +
        String.raw`1 partition to change, 1 replica to copy \(N\).\nAdd --execute`,
    ),
  );
  expect(JSON.parse((await odradek("rebalance --json")).stdout)).toMatchObject({
    executed: false,
    moves: [{ topic: "t", from: [1], to: [2] }],
    brokers: [{ id: 1, before: { replicas: 2 }, after: { replicas: 1, leaders: 1 } }, { id: 2 }],
    inProgress: [],
  });
  const terminal = Object.assign(new PassThrough({ encoding: "utf8" }), { isTTY: true, columns: 80 });
  const executed = await world.settle(begin("rebalance --execute", terminal).ended);
  expect(executed).toMatchObject({ code: 0, stdout: expect.stringMatching(/50 MiB\/s.*balanced.\n$/s), stderr: "" });
  expect(terminal.read()).toContain(`[${"=".repeat(20)}] 100% 1 of 1 partitions`);
  expect((await partitions()).map(({ leader }) => leader).toSorted((a, b) => a - b)).toEqual([1, 2]);
  expect(await throttles()).toEqual([]);
  expect(JSON.parse((await odradek("rebalance --execute --json")).stdout)).toMatchObject({ executed: true, moves: [] });
  for (const line of ["--throttle 1", "--throttle fast", "--drain x", "--cancel --execute"])
    expect(await odradek(`rebalance ${line}`)).toMatchObject({ code: "usage" });
  expect((await odradek("rebalance --drain 9")).stderr).toMatch(/^Broker 9 is not running/);
});

test("a second run finishes or cancels what a killed one began, and removes only their throttles", async () => {
  const cluster = await movingCluster(3, SMALL_FETCHES);
  const { odradek, begin, world, admin, operator, untilMoving, throttles, partitions } = cluster;
  await cluster.create("t", "1:2", 100);
  await odradek("topics alter t --set leader.replication.throttled.replicas=0:1");
  const rate = { kind: "set", name: "leader.replication.throttled.rate", value: "5000" } as const;
  await world.settle(admin.cluster.alterConfigs({ type: "broker", name: "2" }, [rate]));
  const before = await throttles();
  const interrupt = async (): Promise<void> => {
    const { io } = begin("rebalance --drain 1 --execute --throttle 1K");
    await untilMoving();
    await world.run({ forMs: 3000 });
    operator.kill();
    expect(io.stderr).toMatch(/^Broker 2 already had a throttle rate/);
    expect(await throttles()).toEqual(expect.arrayContaining(["2 leader.rate=5000", "3 follower.rate=1024"]));
  };

  await interrupt();
  expect((await odradek("rebalance --drain 1")).stdout).toMatch(/^1 move in progress.*Nothing to move/s);
  expect((await odradek("rebalance --cancel --dry-run")).stdout).toBe("Would cancel 1 move.\n");
  expect(await odradek("rebalance --cancel")).toEqual({ code: 0, stdout: "Cancelled 1 move.\n", stderr: "" });
  expect(await throttles()).toEqual(before);
  expect((await partitions())[0]?.replicas.toSorted((a, b) => a - b)).toEqual([1, 2]);

  await interrupt();
  const resumed = await odradek("rebalance --drain 1 --execute --throttle 1M");
  expect(resumed.stdout).toMatch(/^Waiting for 1 move in progress.*\n1 of 1 partitions.*Broker 1 holds no replicas/s);
  expect(await throttles()).toEqual(before);
  expect((await partitions())[0]?.replicas.toSorted((a, b) => a - b)).toEqual([2, 3]);
});

test("stops when another command cancels its moves", async () => {
  const { create, begin, odradek, untilMoving, world, throttles } = await movingCluster(2, SMALL_FETCHES);
  await create("t", "1", 100);
  const { ended } = begin("rebalance --drain 1 --execute --throttle 1K");
  await untilMoving();
  expect((await odradek("rebalance --cancel --json")).stdout).toBe('{"cancelled":[{"topic":"t","partition":0}]}\n');
  expect(await world.settle(ended)).toMatchObject({ code: "ERR_MOVE", stderr: expect.stringContaining("cancelled") });
  expect(await throttles()).toEqual([]);
});

test("changes the replication factor, and drains a dead broker unless it has the only replica", async () => {
  const { brokers, create, odradek, partitions, world, throttles } = await movingCluster(3, ["min.insync.replicas=2"]);
  await create("t", "1,3", 4);
  await create("alone", "3");
  const raised = await odradek("topics alter t --replication-factor 3 --json");
  expect(raised.stdout).toBe('{"name":"t","replicationFactor":3,"set":{},"unset":[]}\n');
  const inSync = async () => (await partitions()).filter(({ topic }) => topic === "t").map(({ isr }) => isr.length);
  expect(await inSync()).toEqual([3, 3]);
  expect(await odradek("topics alter t --replication-factor 4")).toMatchObject({ code: "ERR_PLAN" });
  expect((await odradek("rebalance --drain 3 --execute")).stderr).toMatch(/2 brokers would remain, .* of t\./);

  brokers.kill(3);
  await world.run({ forMs: 8000 });
  expect(await odradek("topics alter t --replication-factor 2")).toMatchObject({ code: 0, stderr: "" });
  expect(await inSync()).toEqual([2, 2]);
  expect((await odradek("rebalance")).stderr).toMatch(/^broker 3 is down, with replicas of alone-0/);
  expect((await odradek("rebalance --drain 3")).stderr).toMatch(/^there is no leader to copy alone-0 from/);
  expect((await odradek("topics alter t --replication-factor 1")).stderr).toMatch(/^min.insync.replicas is 2/);
  expect(await throttles()).toEqual([]);
});
