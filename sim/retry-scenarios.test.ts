import { expect, test } from "vitest";
import { ErrorCode } from "../src/kafka/protocol/error-codes.ts";
import { produce } from "../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../src/kafka/records/build.ts";
import { orUndefined } from "./kafka/client.ts";
import { Scenario } from "./kafka/scenario.ts";

async function restart(s, id) {
  await s.stop(id);
  s.start(id);
  await s.until("the broker has its replica", () => s.replica(id, "t") !== undefined);
}

const histories = {
  "a new connection": () => Promise.resolve(),
  async "two restarts"(s) {
    await restart(s, 1);
    await restart(s, 1);
  },
  async "a kill"(s) {
    await s.world.settle(s.replica(1, "t").log.flush());
    s.kill(1);
    s.start(1);
  },
  async "a failover to a follower that has restarted"(s) {
    for (const id of [2, 3]) s.cluster.node(id).resume();
    await s.until("all are in sync", () => s.isr("t").length === 3);
    await restart(s, 2);
    await s.until("all are in sync again", () => s.isr("t").length === 3);
    await s.stop(1);
  },
};

// The followers stall while a producer has eight batches in flight, and it gives up the connection without a response.
test.each(Object.keys(histories))("an idempotent producer's retries are stored once after %s", async (history) => {
  await Scenario.play({ topics: ["t"] }, async (s) => {
    await s.topic("t", { settings: { "segment.bytes": "200" } });
    const values = Array.from({ length: 8 }, (_, sequence) => `value-${sequence}`);
    const sendAll = (timeoutMs) => {
      const client = s.newClient();
      const sending = values.map(async (value, baseSequence) => {
        const record = { key: null, value: Buffer.from(`${value} `), timestamp: client.host.clock.wallMs() };
        const records = [buildBatch([record], { producerId: 7, producerEpoch: 0, baseSequence })];
        const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
        const request = { transactionalId: null, acks: -1, timeoutMs: 30_000, topicData };
        // The pause keeps the order in which they wait for the connection.
        await client.pause(10 * baseSequence);
        const response = await orUndefined(client.send(s.leader("t"), produce, 8, request, timeoutMs));
        return response?.responses[0].partitionResponses[0];
      });
      return s.world.settle(Promise.all(sending).finally(() => void client.close()));
    };
    for (const id of [2, 3]) s.cluster.node(id).pause();
    expect(await sendAll(500)).toEqual(values.map(() => undefined));
    await s.until("the ISR shrinks", () => s.isr("t").length === 1);
    await histories[history](s);
    for (const id of [2, 3]) s.cluster.node(id).resume();
    await s.until("a follower is in sync", () => s.isr("t").length > 1);
    expect(await sendAll(10_000)).toMatchObject(
      values.map((_, baseOffset) => ({ errorCode: ErrorCode.NONE, baseOffset })),
    );
    expect((await s.finish()).get("t-0")).toEqual(values);
  });
});
