// @tier gate
import { PassThrough } from "node:stream";
import { expect, test } from "vitest";
import { movingCluster } from "../../../../test/support/simulated/moving-cluster.ts";
import { produceBatch } from "../../../../test/support/requests/produce-batch.ts";

test("reports equal replicas with a progress bar, and a stopped broker's as not verified", async () => {
  const { create, odradek, begin, world, brokers } = await movingCluster(3);
  await create("t", "1:2:3,2:3:1", 20);
  await create("single", "1", 2);
  const terminal = Object.assign(new PassThrough({ encoding: "utf8" }), { isTTY: true, columns: 80 });
  expect(await world.settle(begin("verify", terminal).ended)).toEqual({
    code: 0,
    stdout: expect.stringMatching(/^The replicas of 3 partitions are equal \(6\d KiB read\).\nIn 1 partition with one/),
    stderr: "",
  });
  expect(terminal.read()).toContain(`[${"=".repeat(20)}] 100% 3 of 3 partitions`);
  expect(await odradek("verify nothing")).toMatchObject({ code: "UNKNOWN_TOPIC_OR_PARTITION" });

  await brokers.stop(3);
  expect(await odradek("verify t --timeout 2000")).toMatchObject({
    code: 3,
    stdout: expect.stringMatching(
      /^Not verified on broker 3 \(the broker is down\): t-0, t-1\nNo difference found, but/,
    ),
  });
  expect(JSON.parse((await odradek("verify t --json --timeout 2000")).stdout)).toMatchObject({
    verdict: "incomplete",
    partitions: [{ topic: "t", partition: 0, differences: [], unverified: [{ broker: 3, offset: 0 }] }, {}],
  });
});

test("finds no difference during produce, compaction and retention, and finds a replica that was replaced", async () => {
  const settings = ["log.cleaner.backoff.ms=100", "log.retention.check.interval.ms=100"];
  const { create, odradek, world, brokers } = await movingCluster(2, settings);
  await create("c", "1:2");
  await create("d", "1:2");
  await odradek("topics alter c --set cleanup.policy=compact --set segment.bytes=500 --set delete.retention.ms=100");
  await odradek("topics alter d --set retention.bytes=1000 --set segment.bytes=500");
  await world.run({ forMs: 30_000 });
  const leader = await world.settle(brokers.connect(1));
  let batches = 0;
  const producing = (async () => {
    for (; batches < 150; batches++) {
      const value = batches % 5 === 0 ? null : Buffer.from(`${batches}`);
      const records = [{ key: Buffer.from(`k${batches % 7}`), value, timestamp: brokers.node(1).host.clock.wallMs() }];
      for (const topic of ["c", "d"]) expect(await produceBatch(leader, topic, records)).toBe(0);
      await new Promise<void>((resolve) => brokers.clientNode.host.timers.after(10, resolve));
    }
  })();
  for (let done = false; !done; done = batches === 150) {
    expect(await odradek("verify")).toMatchObject({ code: 0 });
    await world.run({ forMs: 50 });
  }
  await world.settle(producing);
  expect(brokers.node(2).log.lines().join()).toMatch(/Compacted log.*Deleted log segments/s);

  // A batch with a valid checksum, which no broker can tell from the original by itself.
  await create("x", "1:2");
  await create("y", "2");
  const other = await world.settle(brokers.connect(2));
  await world.settle(produceBatch(leader, "x", [{ key: null, value: Buffer.from("x"), timestamp: 1e13 }]));
  await world.settle(produceBatch(other, "y", [{ key: null, value: Buffer.from("y"), timestamp: 1e13 }]));
  await brokers.stop(2);
  const node = brokers.node(2);
  const file = node.host.disk.openSync("/kafka/x-0/00000000000000000000.log", "update");
  file.writeSync([node.disk.peek("/kafka/y-0/00000000000000000000.log")!], 0);
  file.closeSync();
  node.kill();
  await brokers.start(2);
  expect(await odradek("verify x")).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(
      /^x-0: the record at offset 0 is not the same on broker 2 as on broker 1\n.*\nTo repl/,
    ),
  });
});
