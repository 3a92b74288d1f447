import { expect, test } from "vitest";
import { ScriptedCluster } from "../../../../test/support/simulated/scripted-cluster.ts";
import { OFFSETS, TransactionCluster } from "../../../../test/support/simulated/transaction-cluster.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeShareGroupOffsets } from "../../protocol/messages/share-group-offsets.ts";
import { shareGroupHeartbeat } from "../../protocol/messages/share-groups.ts";
import { produce } from "../../protocol/messages/produce.ts";
import { buildBatch } from "../../records/build.ts";
import { ShareConsumer } from "./share-consumer.ts";
import { ShareGroupAdmin } from "../admin/share-group-admin.ts";

/** The topic t has one batch of four records, and its leader is also the coordinator. */
async function setUp(count = 1) {
  const cluster = await TransactionCluster.start(count, ["transaction.state.log.min.isr=1"]);
  const { brokers } = cluster;
  const settle = (promise) => brokers.world.settle(promise);
  await cluster.createTopic("t", [...new Set([cluster.leaderId(OFFSETS), ...brokers.ids])]);
  const records = [
    buildBatch(["a", "b", "c", "d"].map((text) => ({ key: null, value: Buffer.from(text), timestamp: -1 }))),
  ];
  const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
  await cluster.send("t", produce, 9, { transactionalId: null, acks: -1, timeoutMs: 5000, topicData });
  const admin = new ShareGroupAdmin(brokers.client());
  await settle(admin.alterOffsets("q", [{ topic: "t", partition: 0, startOffset: 0 }]));
  const join = (options = {}) => new ShareConsumer(brokers.client(), { groupId: "q", topics: ["t"], ...options });
  return { cluster, brokers, settle, admin, join };
}

const shown = (records) => records.map(({ value, deliveryCount }) => `${value}${deliveryCount}`).join(" ");
const CONFIRMED = [{ topic: "t", partition: 0, error: undefined }];

test("a released record comes again, a renewed one stays locked, and an expired lock fails the commit", async () => {
  const { brokers, settle, join } = await setUp();
  const outcomes = [];
  const consumer = join({ onAcknowledged: (outcome) => outcomes.push(outcome) });
  const records = await settle(consumer.poll(5000));
  await brokers.world.run({ forMs: 20_000 });
  for (const [index, type] of ["accept", "release", "reject", "renew"].entries())
    consumer.acknowledge(records[index], type);
  const again = await settle(consumer.poll(5000));
  expect([shown(again), outcomes]).toMatchObject(["b2", CONFIRMED]);

  await brokers.world.run({ forMs: 20_000 });
  consumer.acknowledge(records[3]);
  expect(await settle(consumer.commit())).toMatchObject(CONFIRMED);
  await brokers.world.run({ forMs: 20_000 });
  consumer.acknowledge(again[0]);
  expect(await settle(consumer.commit())).toMatchObject([{ error: { code: "INVALID_RECORD_STATE" } }]);
  expect(shown(await settle(consumer.poll(5000)))).toBe("b3");
});

test("a close commits, releases the rest and leaves; only recordLimit splits a batch", async () => {
  const { settle, admin, join } = await setUp();
  const consumer = join();
  const records = await settle(consumer.poll(5000, 2));
  expect(shown(records)).toBe("a1 b1 c1 d1");
  consumer.acknowledge(records[0]);
  expect(await settle(consumer.close())).toMatchObject(CONFIRMED);
  expect(await settle(admin.describe(["q"]))).toMatchObject([{ groupState: "Empty" }]);
  expect(shown(await settle(join({ acquireMode: "recordLimit" }).poll(5000, 2)))).toBe("b2 c2");
});

test("the start offset passes a transaction's marker", async () => {
  const { cluster, settle, admin, join } = await setUp();
  const producer = await cluster.init();
  await cluster.write(producer, "t", 0, "e");
  await cluster.end(producer, true);
  const consumer = join();
  for (const record of await settle(consumer.poll(5000))) consumer.acknowledge(record);
  expect(await settle(consumer.poll(2000))).toEqual([]);
  expect(await settle(admin.offsets("q"))).toMatchObject([{ startOffset: 6, lag: 0 }]);
});

test("after a failover, only the records without a confirmed acknowledgement come again", async () => {
  const { cluster, brokers, settle, join } = await setUp(3);
  const consumer = join();
  const records = await settle(consumer.poll(5000));
  consumer.acknowledge(records[1]);
  expect(await settle(consumer.commit())).toMatchObject(CONFIRMED);
  brokers.kill(cluster.leaderId("t"));
  consumer.acknowledge(records[2]);
  expect(await settle(consumer.commit())).toMatchObject([{ error: expect.any(Error) }]);
  const again = await settle(consumer.poll(50_000));
  expect(again.map(({ offset }) => offset)).toEqual([0, 2, 3]);
  for (const record of again) consumer.acknowledge(record);
  expect(await settle(consumer.close())).toMatchObject(CONFIRMED);
});

test("a broker that lacks or refuses the APIs gives one clear error", async () => {
  const cluster = await ScriptedCluster.start(1);
  cluster.serve(describeShareGroupOffsets, 1, 0);
  cluster.every(shareGroupHeartbeat, () => ({
    errorCode: ErrorCode.UNSUPPORTED_VERSION,
    memberEpoch: 0,
    heartbeatIntervalMs: 0,
  }));
  const client = cluster.client();
  client.setCoordinator("q", 1);
  const consumer = new ShareConsumer(client, { groupId: "q", topics: ["t"] });
  for (const attempt of [() => new ShareGroupAdmin(client).offsets("q"), () => consumer.poll(5000)])
    await expect(cluster.world.settle(attempt())).rejects.toThrow("this cluster does not serve share groups");
});
