import { expect, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { movingCluster } from "../../../../test/support/simulated/moving-cluster.ts";
import { status } from "../health/status.ts";

test("describe shows offsets and sizes, except where a leader hangs or is missing", async () => {
  const { brokers, world, operator, odradek, create } = await movingCluster(2);
  await create("a", "1", 10);
  await create("b", "2");
  expect((await odradek("topics describe a --offsets")).stdout).toMatch(
    /\tIsr: 1\n +PARTITION +START-OFFSET +END-OFFSET +SIZE\n +0 +0 +10 +10(\.\d)? KiB\n$/,
  );
  brokers.node(2).pause();
  for (const leader of [2, -1]) {
    const startMs = operator.host.clock.monotonicMs();
    // A first connection to the broker that hangs would take the whole timeout.
    const { code, stdout, stderr } = await odradek("topics describe --json --bootstrap kafka1");
    expect([code, stderr]).toEqual([0, ""]);
    expect(JSON.parse(stdout)).toMatchObject([
      { partitions: [{ startOffset: 0, endOffset: 10, sizeBytes: expect.any(Number) }] },
      { partitions: [{ leader, startOffset: null, endOffset: null, sizeBytes: null }] },
    ]);
    expect(operator.host.clock.monotonicMs() - startMs).toBeLessThan(7000);
    await world.run({ forMs: 30_000 });
  }
  expect((await odradek("topics describe a")).stdout).toMatch(/\tIsr: 1\n$/);
  expect((await odradek("topics describe --unavailable")).stdout).toMatch(/Leader: none\tReplicas: 2\tIsr: 2\n$/);
});

test("status names users' partitions before internal ones", async () => {
  const { brokers, world, operator, odradek } = await movingCluster(2);
  await world.run({ until: () => brokers.broker(1).metadata.brokers.length === 2, withinMs: 1000 });
  for (const topic of ["__consumer_offsets -p 25", "_schemas -p 1", "orders -p 1"])
    expect((await odradek(`topics create ${topic} -r 2`)).code).toBe(0);
  brokers.node(2).pause();
  await world.run({ forMs: 30_000 });
  const io = new PrintedIo(operator.host);
  await world.settle(status({ bootstrap: "kafka1", dir: "/nowhere", timeout: 2000 }, io));
  expect(io.stdout).toContain("partitions under-replicated: 27 (orders-0, _");
});
