import { Command } from "commander";
import { expect, test } from "vitest";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { movingCluster } from "../../../../test/support/simulated/moving-cluster.ts";
import { readFetched } from "../../../kafka/client/fetch/fetched-batches.ts";
import { createEntry } from "../../../kafka/log/set-aside/entry.ts";
import { setBatchOffsetAndEpoch } from "../../../kafka/records/batch.ts";
import { buildBatch } from "../../../kafka/records/build.ts";
import { buildEndTxnMarker } from "../../../kafka/records/control.ts";
import { addSetAside } from "./set-aside.ts";

const headers = [{ key: "h", value: Buffer.from("v") }];

/** One broker with an empty topic `t`, and an entry in its log directory with plain, committed, aborted and open records. */
async function setUp(reason = "recreated", startOffset = 0) {
  const { brokers, world, create, bootstrap } = await movingCluster(1);
  await create("t", "1");
  const logOf = () => brokers.broker(1).partitions[0]?.log;
  const { logDirectory } = logOf();
  const node = brokers.node(1);
  const data = (value, options) =>
    buildBatch(
      [{ key: Buffer.from("k"), value: Buffer.from(value), timestamp: node.host.clock.wallMs(), headers }],
      options,
    );
  const inTransaction = (value, producerId) =>
    data(value, { producerId, producerEpoch: 0, baseSequence: 0, transactional: true });
  const marker = (producerId, committed) =>
    buildEndTxnMarker(producerId, 0, { committed, coordinatorEpoch: 0, timestamp: 1 });
  const batches = [
    data("plain"),
    inTransaction("committed", 1),
    inTransaction("aborted", 2),
    marker(2, false),
    marker(1, true),
    inTransaction("open", 2),
  ];
  for (const [offset, batch] of batches.entries()) setBatchOffsetAndEpoch(batch, 0, offset, 7);
  const note = { topic: "t", partition: 0, reason, startOffset, endOffset: 6, highWatermark: 6, setAsideMs: 0 };
  const path = await world.settle(createEntry(node.host.disk, logDirectory, "1-a", note));
  node.host.disk.makeDirectorySync(`${path}/t-0`);
  const file = node.host.disk.openSync(`${path}/t-0/00000000000000000000.log`, "truncate");
  file.writeSync(batches, 0);
  file.closeSync();
  const run = async (line) => {
    const io = new PrintedIo(node.up ? node.host : node.start());
    const program = new Command("odradek").exitOverride();
    addSetAside(program, "/nowhere", async (command) => void (await command(io)));
    await world.settle(program.parseAsync(["set-aside", ...line.split(" ")], { from: "user" }));
    return io.stdout;
  };
  const stored = () => {
    const bytes = node.disk.peek(`${logDirectory}/t-0/00000000000000000000.log`);
    return readFetched({ topic: "t", partition: 0, bytes, from: 0, aborted: undefined }).records;
  };
  return { brokers, world, node, logOf, logDirectory, path, run, stored, cluster: `--bootstrap ${bootstrap}` };
}

test("lists an entry, writes its committed records to a topic, and removes it only with --yes", async () => {
  const { logDirectory, path, run, stored, cluster } = await setUp("truncated");
  expect(await run(`list --log-dir ${logDirectory}`)).toMatch(/t-0 +0-5 .* truncated +\S+1-a\n\ntruncated: the leader/);
  await expect(run(`restore ${path} --topic none ${cluster}`)).rejects.toThrow("topic none does not exist");
  await expect(run(`restore ${path} --in-place ${cluster}`)).rejects.toThrow("only the end of a log");
  expect(await run(`restore ${path} --topic t ${cluster}`)).toMatch(/^Wrote 2 records to t-0.\nLeft out 2 records/);
  expect(stored()).toMatchObject(
    ["plain", "committed"].map((text) => ({ key: Buffer.from("k"), value: Buffer.from(text), headers })),
  );
  await expect(run(`remove ${path}`)).rejects.toThrow("--yes");
  await expect(run(`remove ${logDirectory}/t-0 --yes`)).rejects.toThrow("holds no records that a broker has set aside");
  expect(await run(`remove ${path} --yes --dry-run`)).toMatch(/^Would remove/);
  await run(`remove ${path} --yes`);
  expect(await run(`list --log-dir ${logDirectory} --json`)).toBe("[]\n");
});

test("moves a whole log back with its start offset while its broker is stopped", async () => {
  const { brokers, world, node, logOf, path, run, cluster } = await setUp("recreated", 1);
  await expect(run(`restore ${path} --in-place ${cluster}`)).rejects.toThrow("its broker is running");
  await brokers.stop(1);
  expect(await run(`restore ${path} --in-place --dry-run ${cluster}`)).toMatch(/^Would move/);
  await run(`restore ${path} --in-place ${cluster}`);
  node.kill();
  await brokers.start(1);
  await world.run({ until: () => brokers.broker(1).partitions[0]?.isLeader === true, withinMs: 30_000 });
  // A leader epoch that the log has used must not be used again, or replicas could diverge unnoticed.
  expect(brokers.broker(1).partitions[0].leaderEpoch).toBeGreaterThan(7);
  expect([logOf().startOffset, logOf().highWatermark]).toEqual([1, 6]);
  expect(logOf().abortedTransactions(0, 6)).toMatchObject([{ producerId: 2, firstOffset: 2 }]);
});
