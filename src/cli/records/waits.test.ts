// @tier release
import { expect, test } from "vitest";
import { recordCommands } from "../../../test/support/commands/record-commands.ts";
import { sleep } from "../../host/wait.ts";

test.each(["", " --sync"])("produce%s outlasts an outage, and gives up once its input has ended", async (flag) => {
  const { brokers, world, host, create, start, odradek, lines } = await recordCommands();
  await create("t", 1);
  async function* input(...later) {
    yield "before\n";
    await sleep(host.timers, 1000);
    brokers.kill(1);
    yield "during\n";
    for (const line of later) {
      await sleep(host.timers, 60_000);
      yield line;
    }
  }
  const running = start(`produce t --timeout 2s${flag}`, { input: input("after\n") });
  await world.run({ forMs: 30_000 });
  await brokers.start(1);
  expect(await world.settle(running)).toMatchObject({ code: 0, stderr: expect.stringContaining("retrying: ") });
  expect(await lines("consume t -e")).toEqual(["before", "during", "after"]);

  expect(await odradek(`produce t --timeout 2s${flag}`, { input: input() })).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("Error when sending"),
  });
});

test("produce gives up on a file that it has not read to the end", async () => {
  const { brokers, host, create, odradek } = await recordCommands();
  await create("t", 1);
  async function* input() {
    yield "before\n";
    await sleep(host.timers, 1000);
    brokers.kill(1);
    yield "during\n";
    await new Promise(() => undefined);
  }
  const result = await odradek("produce t --timeout 2s", { input: input(), isInputComplete: true });
  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining("gave up") });
});

test("produce gives up on an open pipe if nothing was ever acknowledged", async () => {
  const { brokers, world, create, odradek } = await recordCommands(2);
  await create("t", 2);
  const client = brokers.client();
  await world.settle(client.metadata(["t"]));
  const lost = [0, 1].find((partition) => client.partition({ topic: "t", partition }).leader === 2);
  brokers.kill(2);
  async function* input() {
    yield "a\n";
    await new Promise(() => undefined);
  }
  const result = await odradek(`produce t -p ${lost} --timeout 2s`, { input: input() });
  expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining("gave up") });
});

test("consume says once that it waits beyond --timeout for a rebalance", async () => {
  const { create, put, odradek } = await recordCommands(1, ["group.initial.rebalance.delay.ms=8000"]);
  await create("t", 1);
  await put("t", [{ value: "a" }]);
  const { code, stdout, stderr } = await odradek("consume t --group g --from-beginning --timeout 3000");
  expect([code, stdout, stderr.match(/for a rebalance of group g/g)?.length]).toEqual([0, "a\n", 1]);
});

test("produce and consume do not wait for a hung broker that they do not need", async () => {
  const { brokers, world, host, create, lines } = await recordCommands(2);
  await create("t", 2);
  const client = brokers.client();
  await world.settle(client.metadata(["t"]));
  const served = [0, 1].find((partition) => client.partition({ topic: "t", partition }).leader === 1);
  brokers.node(2).pause();
  const sinceMs = host.clock.monotonicMs();
  for (let run = 0; run < 8; run++) await lines(`produce t -p ${served}`, { input: "a\n" });
  for (let run = 0; run < 8; run++) expect(await lines(`consume t -p ${served} --from-beginning -n 1`)).toEqual(["a"]);
  expect(host.clock.monotonicMs() - sinceMs).toBeLessThan(5000);
});
