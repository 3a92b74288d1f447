import { expect, test, vi } from "vitest";
import { simulatedCommands } from "../../../test/support/commands/simulated-commands.ts";
import { movingCluster } from "../../../test/support/simulated/moving-cluster.ts";
import { copyProducer } from "../../admin/copy-producer.ts";
import { mergedRecords } from "../../admin/record-scan.ts";
import { PartitionLog } from "../../kafka/log/log.ts";

/** No command deletes or skips records because it did not find something. */

const TIME = "1970-01-01T00:00:05Z";

/** The topic t has a record for each time. test/interop/time-search.test.ts has a real broker whose search fails. */
async function withSearchResult(offset: number | undefined, seconds: number[]) {
  const commands = await simulatedCommands();
  await commands.succeed("topics create t -p 1 -c retention.ms=-1");
  for (const one of seconds)
    await commands.succeed("produce t --json", JSON.stringify({ timestamp: one * 1000, value: String(one) }));
  const result = offset === undefined ? undefined : { offset, timestamp: 5000, leaderEpoch: 0 };
  vi.spyOn(PartitionLog.prototype, "offsetForTimestamp").mockResolvedValue(result);
  return commands;
}

test("records that a broker's search by time misses are found", async () => {
  const { succeed } = await withSearchResult(undefined, [1, 5, 6]);
  expect(await succeed(`consume t --since ${TIME} --to-end`)).toBe("5\n6\n");
  expect(await succeed(`groups reset g --topic t --to-datetime ${TIME} --json`)).toContain('"partition":0,"offset":1,');
  await succeed("produce t --json", '{"timestamp":2000,"value":"late"}');
  expect(await succeed(`topics trim t --before ${TIME}`)).toContain("leaving 1 to 3");
});

test("trim refuses a cut behind a newer record", async () => {
  const { odradek } = await withSearchResult(2, [1, 5, 6]);
  expect(await odradek(`topics trim t --before ${TIME}`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("has a newer record"),
  });
});

test("without Read, trim empties a partition only if its largest timestamp is older", async () => {
  const { odradek, succeed } = await withSearchResult(undefined, [1, 6]);
  await succeed("acls add --principal ANONYMOUS --operation Delete --topic t");
  expect(await odradek(`topics trim t --before ${TIME}`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("get Read on the topic"),
  });
  expect(await succeed("topics trim t --before 1970-01-02")).toContain("offsets 0 to 1, leaving no records");
});

test("a drain fails if the broker holds a topic that the user may not see", async () => {
  const { odradek, succeed } = await simulatedCommands(2);
  await succeed("topics create hidden --replica-assignment 2");
  await succeed("acls add --principal other --operation Read --topic hidden");
  expect(await odradek("rebalance --drain 2 --execute")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("broker 2 still holds replicas of hidden"),
  });
});

test("a pattern keeps an offline topic that may be a registry's", async () => {
  const { brokers, world, odradek, create } = await movingCluster(2);
  await odradek("topics create types --replica-assignment 2 -c cleanup.policy=compact");
  await create("plain", "1");
  brokers.node(2).pause();
  await world.run({ forMs: 30_000 });
  expect(await odradek("topics delete --regex .*")).toEqual({
    code: 1,
    stdout: "deleted topic plain\n",
    stderr: expect.stringContaining("may belong to a schema registry"),
  });
});

test("a scan waits for records that are above the leader's high watermark", async () => {
  const { brokers, world, admin, create } = await movingCluster(2);
  await create("t", "1:2");
  await world.run({ forMs: 500 });
  brokers.node(2).pause();
  const sent = copyProducer(brokers.client(), 60_000).send({ topic: "t", key: null, value: Buffer.from("v") });
  await world.settle(admin.client.metadata(["t"]));
  const options = { readCommitted: false, backward: true, recordsMax: 1, matches: () => true, retryTimeoutMs: 60_000 };
  const scan = mergedRecords(admin.client, [{ topic: "t", partition: 0, from: 0, to: 1 }], options).next();
  await world.run({ forMs: 500 });
  brokers.node(2).resume();
  await world.settle(sent);
  expect((await world.settle(scan)).value).toMatchObject([{ offset: 0 }]);
});
