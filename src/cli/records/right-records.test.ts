// @tier gate
import { expect, test } from "vitest";
import { recordCommands } from "../../../test/support/commands/record-commands.ts";
import { PRODUCER } from "../../../test/support/simulated/backup-clusters.ts";
import { TransactionalProducer } from "../../kafka/client/producer/transactional-producer.ts";

/** t-0 has a committed, an aborted and a plain record, then an open transaction, and a plain record behind that. */
async function withTransactions() {
  const commands = await recordCommands();
  const { brokers, world, create, put } = commands;
  await create("t", 1);
  const producer = new TransactionalProducer(brokers.client(), PRODUCER);
  await world.settle(producer.init());
  const write = async (value: string) => {
    await world.settle(producer.begin());
    await world.settle(producer.send({ topic: "t", partition: 0, key: null, value: Buffer.from(value) }));
  };
  await write("paid");
  await world.settle(producer.commit());
  await write("refused");
  await world.settle(producer.abort());
  await world.run({ forMs: 200 });
  await put("t", [{ value: "plain" }]);
  await write("open");
  await put("t", [{ value: "later" }]);
  return commands;
}

test("consume prints only committed records, and says that an open transaction hides newer ones", async () => {
  const { odradek } = await withTransactions();
  for (const options of ["--to-end", "--last 9", "--from-beginning --timeout 1s", "--from-beginning --timeout 9s"]) {
    const { code, stdout, stderr } = await odradek(`consume t ${options}`);
    const notes = stderr.match(/an open transaction hides the records of t-0 from offset 5 on/g)?.length;
    expect({ options, code, stdout, notes }).toEqual({ options, code: 0, stdout: "paid\nplain\n", notes: 1 });
  }
});

test("other records are shown on request with a mark, and produce refuses to make them real", async () => {
  const { lines, odradek, create } = await withTransactions();
  const all = ["paid", "[aborted] refused", "plain", "[undecided] open", "later"];
  for (const options of ["--to-end", "--last 9", "--from-beginning --max 5"])
    expect(await lines(`consume t ${options} --isolation read_uncommitted`)).toEqual(all);
  await create("copy", 1);
  const { stdout: input } = await odradek("consume t --to-end --json --isolation read_uncommitted");
  const { code, stderr } = await odradek("produce copy --json", { input });
  expect([code, stderr]).toEqual([1, expect.stringMatching(/line 2: the record's transaction is "aborted"/)]);
  expect(await lines("consume copy --to-end")).toEqual(["paid"]);
});

test("--last passes over no partition that ends in a record without a timestamp, and says that the order is unknown", async () => {
  const { create, put, odradek } = await recordCommands();
  await create("t", 2);
  await put("t", [
    { partition: 0, timestamp: 1000, value: "oldest" },
    { partition: 0, timestamp: 2000, value: "old" },
    { partition: 1, timestamp: 9000, value: "new" },
    { partition: 1, timestamp: null, value: "newest" },
  ]);
  expect(await odradek("consume t --last 2")).toMatchObject({
    stdout: "new\nnewest\n",
    stderr: expect.stringContaining("t-1 has records without a timestamp"),
  });
  expect((await odradek("consume t --last 2 --partition 1")).stderr).toBe("");
});

test("a range of times reports the records that have no timestamp", async () => {
  const { create, put, odradek, lines } = await recordCommands();
  await create("t", 1);
  const timestamps = [1000, null, 3000, 4000];
  await put(
    "t",
    timestamps.map((timestamp) => ({ value: String(timestamp), timestamp })),
  );
  expect(await odradek("consume t -e --since 1970-01-01T00:00:02Z")).toMatchObject({
    code: 1,
    stdout: "3000\n4000\n",
    stderr: expect.stringContaining("t-0 before offset 2, which has records without a timestamp"),
  });
  expect(await odradek("consume t --until 1970-01-01T00:00:04Z")).toMatchObject({
    code: 1,
    stdout: "1000\n3000\n",
    stderr: expect.stringMatching(/1 record was not searched.*offset 1 of t-0: it has no timestamp/),
  });
  expect(await lines("consume t -e --since 1970-01-01T00:00:04Z")).toEqual(["4000"]);
});
