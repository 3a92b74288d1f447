// @tier gate
import { expect, test } from "vitest";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { MemoryStorage } from "../../../test/support/simulated/memory-remote.ts";
import { adminOf } from "../../admin/admin.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { buildBatch } from "../../kafka/records/build.ts";
import { encodeJson, requireManifest, withProblems } from "./format/manifest.ts";
import { presentCut } from "./format/whole-cut.ts";
import { mergeFiles } from "./prune/merge-files.ts";
import { downloadBackup } from "./remote/download.ts";
import { uploadBackup } from "./remote/upload.ts";
import { committedBatches } from "./save/committed-batches.ts";
import { PartitionWriter } from "./save/store.ts";
import { Transfer } from "./transfer.ts";

const DAY_MS = 86_400_000;
const WHOLE = "/b --whole-transactions";

/** The whole cut has "a b" in topic t, and group g behind "a". */
async function withWholeCut(configs = "", { hasOtherTopic = false } = {}) {
  const settings = ["log.cleaner.backoff.ms=200", "log.index.size.max.bytes=4096"];
  const clusters = await backupClusters({ settings, targetSettings: ["log.cleaner.enable=false"] });
  const { source, world, operator } = clusters;
  await source.succeed(`topics create t --partitions 1${configs}`);
  await world.settle((await source.openTransaction("t", "a", "a")).commit());
  await world.run({ forMs: 100 });
  await source.write("t", "b");
  await source.commit("g", "t", 1);
  if (hasOtherTopic) await source.succeed("topics create other --partitions 1");
  await source.succeed(`backup ${WHOLE}`);
  /** A run that leaves out the other topic is not whole. */
  const nextDay = (flags = " --topic t") => {
    operator.clock.step(DAY_MS);
    return source.succeed(`backup /b --keep 1h${flags}`);
  };
  return { ...clusters, nextDay, manifest: () => world.settle(requireManifest(operator.host.disk, "/b")) };
}

test("the last whole cut survives an interrupted run and a download, and every command names it", async () => {
  const { source, target, world, operator } = await withWholeCut();
  await source.succeed("topics create newer --partitions 1");
  for (let count = 0; count < 10; count++) await source.write("t", "x".repeat(2000));
  await source.commit("g", "t", 9);
  void source.begin(`backup ${WHOLE} --throttle 1K`);
  await world.run({ forMs: 10_000 });
  operator.kill();
  expect((await source.odradek("backup /b --check")).stdout).toMatch(/whole transactions is from .* ago. It lacks \d/);
  expect((await target.odradek("restore /b")).stderr).toContain("add --whole-transactions");
  expect((await target.odradek(`restore ${WHOLE} --topic newer`)).stderr).toContain("newer than the last whole cut");

  const { host } = operator;
  const remote = new MemoryStorage(operator).folder();
  await world.settle(uploadBackup(host, { directory: "/b", remote }));
  await world.settle(downloadBackup(host, { directory: "/fetched", remote }));
  await target.succeed("restore /fetched --whole-transactions");
  expect([await target.topics(), await target.values("t"), await target.offsets("g")]).toEqual([["t"], "a b", "t-0@1"]);

  await source.succeed(`backup ${WHOLE}`);
  await target.succeed("topics delete t");
  await world.run({ forMs: 1000 });
  await target.succeed(`restore ${WHOLE}`);
  expect(await target.content("t")).toEqual(await source.content("t"));
});

test.each(["records", "topic"])(
  "pruning spares the cut for three days after the source deletes its %s",
  async (what) => {
    const { source, target, world, nextDay } = await withWholeCut("", { hasOtherTopic: true });
    if (what === "topic") {
      await source.succeed("topics delete t");
      await world.run({ forMs: 1000 });
      await source.succeed("topics create t --partitions 1");
    } else
      await world.settle(deletePartitionRecords(source.admin.client, [{ topic: "t", partition: 0, offset: -1 }], 5000));
    await world.settle((await source.openTransaction("t", "c")).commit());
    await nextDay();
    for (let day = 0; day < 3; day++) expect((await nextDay()).stderr).toContain("Pruning leaves out t");
    await target.succeed(`restore ${WHOLE} --skip-deleted`);
    expect([await target.values("t"), await target.offsets("g")]).toEqual(["a b", "t-0@1"]);
    const { stdout, stderr } = await nextDay();
    expect(stdout + stderr).toMatch(/Pruned 2 records[^]*has given up its last cut/);
    expect((await target.odradek(`restore ${WHOLE}`)).stderr).toContain("has no cut with whole transactions");
  },
);

test("a snapshot replaces the cut's values only once there is a newer cut", async () => {
  const configs =
    " --config cleanup.policy=compact --config segment.bytes=50000 --config min.cleanable.dirty.ratio=0.01";
  const { source, target, world, nextDay, manifest } = await withWholeCut(configs, { hasOtherTopic: true });
  for (let count = 0; count < 6; count++) {
    await source.write("t", "b".repeat(30_000));
    await nextDay();
    await world.run({ forMs: 500 });
  }
  expect((await nextDay()).stderr).toContain("Pruning leaves out t");
  await target.succeed(`restore ${WHOLE} --skip-deleted --topic t --as earlier`);
  expect(await target.values("earlier")).toBe("a b");

  await nextDay("");
  expect((await manifest()).topics[1]!.partitions[0]!.compactedEnd).toBeDefined();
  await target.succeed("restore /b --topic t --as expected");
  await source.write("t", "later");
  await nextDay();
  await target.succeed(`restore ${WHOLE}`);
  expect(await target.content("t")).toEqual(await target.content("expected"));
});

test("a run keeps the whole cut of a release that stored none", async () => {
  const { source, target, put, manifest } = await withWholeCut("", { hasOtherTopic: true });
  put("/b/backup.json", encodeJson({ ...(await manifest()), wholeCut: undefined }));
  await source.write("t", "c");
  await source.succeed("backup /b --topic t");
  await target.succeed(`restore ${WHOLE}`);
  expect(await target.values("t")).toBe("a b");
});

test("the cut survives a merge of the files around it", async () => {
  const { brokers, target, world, operator, put, manifest } = await withWholeCut();
  const { host } = operator;
  const stored = await manifest();
  const copy = stored.topics[0]!.partitions[0]!;
  for (let count = 0; count < 36; count++) {
    const start = { directory: "/b/topics/1-t/0", copy, current: undefined, generation: undefined };
    const writer = new PartitionWriter(host, start, () => undefined);
    const batch = buildBatch([{ key: null, value: Buffer.from("c"), timestamp: host.clock.wallMs() }], {
      baseOffset: copy.next,
    });
    await world.settle(writer.append(committedBatches(batch, [], { from: copy.next, end: Infinity })));
    if (count === 0) stored.wholeCut = presentCut(stored);
  }
  const transfer = new Transfer(adminOf(brokers.client({ host }), 1000), { directory: "/b", timeoutMs: 1000 });
  await world.settle(mergeFiles(transfer, stored, stored.topics, 0));
  expect(copy.files).toHaveLength(6);
  put("/b/backup.json", encodeJson(stored));
  await target.succeed(`restore ${WHOLE}`);
  expect(await target.values("t")).toBe("a b c");
});

test("without transactions, a later complete run is restored instead of the cut", async () => {
  const { source, target } = await backupClusters();
  await source.succeed("topics create t --partitions 1");
  await source.succeed(`backup ${WHOLE}`);
  await source.write("t", "a");
  await source.succeed("backup /b");
  await target.succeed(`restore ${WHOLE}`);
  expect(await target.values("t")).toBe("a");
});

test("without transactions, the records of an incomplete run are not dropped in favour of the cut", async () => {
  const { source, target, world, operator } = await backupClusters();
  await source.succeed("topics create t --partitions 1");
  await source.succeed(`backup ${WHOLE}`);
  for (let count = 0; count < 10; count++) await source.write("t", "x".repeat(2000));
  void source.begin(`backup ${WHOLE} --throttle 1K`);
  await world.run({ forMs: 10_000 });
  operator.kill();
  expect((await target.odradek(`restore ${WHOLE}`)).stderr).toContain("--allow-incomplete");
  expect(await target.topics()).toEqual([]);
});

test("a cut whose run could not read the users is restored with those of an earlier run", async () => {
  const { target, put, manifest } = await withWholeCut();
  const stored = withProblems(await manifest(), ["The users were not copied."]);
  put("/b/backup.json", encodeJson({ ...stored, wholeCut: presentCut(stored) }));
  expect((await target.succeed(`restore ${WHOLE}`)).stderr).toContain("The users were not copied.");
  expect(await target.values("t")).toBe("a b");
});
