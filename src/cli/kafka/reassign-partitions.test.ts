// @tier release
import { expect, test } from "vitest";
import { movingCluster } from "../../../test/support/simulated/moving-cluster.ts";

const FILE = "--reassignment-json-file /file.json";
const CLEARED = "Clearing broker-level throttles on brokers 1,2\nClearing topic-level throttles on topic t\n";
const to = (replicas: unknown, more = {}) => ({ partitions: [{ topic: "t", partition: 0, replicas, ...more }] });
const json = (id: number): string =>
  `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[${id}],"log_dirs":["any"]}]}`;

test("generates, executes, lists, cancels and verifies a throttled reassignment", async () => {
  const { create, script, throttles, untilMoving } = await movingCluster(2, ["replica.fetch.max.bytes=2000"]);
  await create("t", "1", 100);
  const generate = "--generate --topics-to-move-json-file /file.json --broker-list 2";
  expect((await script(generate, { topics: [{ topic: "t" }] })).stdout).toBe(
    `Current partition replica assignment\n${json(1)}\n\nProposed partition reassignment configuration\n${json(2)}\n`,
  );
  expect((await script(`--execute ${FILE} --throttle 1024`, to([2]))).stdout).toBe(
    `Current partition replica assignment\n\n${json(1)}\n\n` +
      "Save this to use as the --reassignment-json-file option during rollback\n" +
      "Warning: You must run --verify periodically, until the reassignment completes, to ensure the throttle is removed.\n" +
      "The inter-broker throttle limit was set to 1024 B/s\nSuccessfully started partition reassignment for t-0\n",
  );
  expect((await script("--list")).stdout).toBe(
    "Current partition reassignments:\nt-0: replicas: 2,1. adding: 2. removing: 1.\n",
  );
  expect((await script(`--verify ${FILE}`, to([2]))).stdout).toMatch(/t-0 is still in progress.\n\n$/);
  expect(await script(`--execute ${FILE}`, to([2]))).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/^Cannot execute/),
  });
  expect(await script(`--execute ${FILE} --additional --throttle 1100`, to([2]))).toMatchObject({ code: 0 });
  expect(await throttles()).toEqual([
    ...[1, 2].flatMap((id) => [`${id} follower.rate=1100`, `${id} leader.rate=1100`]),
    "t follower.replicas=0:2",
    "t leader.replicas=0:1",
  ]);
  expect((await script(`--cancel ${FILE}`, to([2]))).stdout).toBe(
    `Successfully cancelled partition reassignment for: t-0\nNone of the specified partition moves are active.\n${CLEARED}`,
  );
  expect(await throttles()).toEqual([]);
  expect((await script(`--verify ${FILE} --preserve-throttles`, to([2]))).stdout).toMatch(/is 1 rather than 2.\n\n$/);

  const viaZooKeeper = await script(`--execute ${FILE}`, to([2]), "--zookeeper zookeeper:2181");
  expect(viaZooKeeper.stdout).toMatch(/^Warning: --zookeeper is deprecated.*Successfully started/s);
  await untilMoving(false);
  await throttles();
  expect((await script(`--verify ${FILE}`, to([2]))).stdout).toBe(
    `Status of partition reassignment:\nReassignment of partition t-0 is complete.\n\n${CLEARED}`,
  );

  for (const [line, content, error] of [
    [`--execute ${FILE}`, to([9]), "Unknown broker id 9"],
    [`--execute ${FILE}`, to([1, 1]), 'partitions[0]: "replicas" lists a broker twice'],
    [`--execute ${FILE}`, to(["1"]), "must be a list of broker ids"],
    [`--execute ${FILE}`, to([]), "t-0 has no replicas"],
    [`--execute ${FILE}`, to([1], { log_dirs: ["any", "any"] }), '"log_dirs" must have'],
    [`--execute ${FILE}`, to([1], { partition: 5 }), "Error reassigning partition(s):\nt-5: "],
    [generate, { topics: [{ topic: "none" }] }, "topic none does not exist"],
    ["--list --throttle 5", {}, "--throttle can only be used with --execute"],
  ] as const) {
    const { code, stdout, stderr } = await script(line, content);
    expect([code, stdout + stderr]).toEqual([1, expect.stringContaining(error)]);
  }
});

test("moves a replica to another log directory, and cancels that", async () => {
  const { create, script, world, throttles } = await movingCluster(2, ["log.dirs=/a,/b"]);
  await create("t", "1", 20);
  const onSecond = to([2], { log_dirs: ["/b"] });
  expect((await script(`--execute ${FILE}`, onSecond)).stdout).toMatch(/log directory move for: t-0-2\n$/);
  await world.run({ forMs: 3000 });
  expect((await script(`--verify ${FILE}`, onSecond)).stdout).toContain("replica t-0-2 completed successfully.\n");

  // A broker applies a throttle a moment after it has stored it, and this move would be over by then.
  const { stdout } = await script(`--execute ${FILE} --replica-alter-log-dirs-throttle 1`, onSecond);
  expect(stdout).toContain("The replica-alter-dir throttle limit was set to 1 B/s\n");
  await world.run({ forMs: 1000 });
  const onFirst = to([2], { log_dirs: ["/a"] });
  await script(`--execute ${FILE}`, onFirst);
  await world.run({ forMs: 3000 });
  expect((await script(`--verify ${FILE}`, onFirst)).stdout).toMatch(/replica t-0-2 is still in progress.\n$/);
  expect(await script(`--cancel ${FILE}`, onFirst)).toMatchObject({ code: 0 });
  expect((await script(`--verify ${FILE}`, onFirst)).stdout).toContain("is not being moved from log dir /b to /a.\n");
  expect(await throttles()).toEqual([]);
  const missing = await script(`--execute ${FILE}`, to([2], { log_dirs: ["/c"] }));
  expect([missing.code, missing.stderr]).toEqual([1, expect.stringContaining("Failed to alter dir for t-0-2")]);
});
