// @tier release
import { expect, test } from "vitest";
import { backupClusters, renumberRestores } from "../../../test/support/simulated/backup-clusters.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";

/** Each refusal's advice leads to success. Those of refills, share groups and snapshots are followed in their own tests. */

const FILE_OF_T = "/b/topics/1-t/0/00000000000000000000.log";

/** /b has the topics t and u, each with "a b". */
async function withBackup() {
  const clusters = await backupClusters();
  const { source, world } = clusters;
  for (const topic of ["t", "u"]) {
    await source.succeed(`topics create ${topic} --partitions 1 --config retention.ms=-1`);
    await source.write(topic, "a b");
  }
  await source.succeed("backup /b");
  const refuses = async (cluster: typeof source, command: string, advice: string) => {
    const { code, stdout, stderr } = await cluster.odradek(command);
    expect(code).not.toBe(0);
    expect(stdout + stderr).toContain(advice);
  };
  const deleteT = async (cluster: typeof source) => {
    await cluster.succeed("topics delete t");
    await world.run({ forMs: 1000 });
  };
  const trim = (cluster: typeof source, offset = 1) =>
    world.settle(deletePartitionRecords(cluster.admin.client, [{ topic: "t", partition: 0, offset }], 5000));
  return { ...clusters, refuses, deleteT, trim };
}

test("a wrong directory or option", async () => {
  const { source, target, refuses } = await withBackup();
  const { clusterId } = JSON.parse((await source.succeed("backup /b --check --json")).stdout).backup;
  await source.succeed("backup /{cluster}");
  for (const [cluster, command, advice, corrected] of [
    [source, "backup /b/topics", "Choose a new or empty directory", "backup /new"],
    [target, "backup /b", "Choose another directory", "backup /other"],
    [source, "backup /b --keep 30", "such as 3h or 30d", "backup /b --keep 30d"],
    [source, "backup /c --check", "Check the path", "backup /b --check"],
    [source, "backup /{cluster} --check", "name one of the folders /*", `backup /${clusterId} --check`],
    [target, "restore /b --topic v", "odradek backup /b --list", "backup /b --list"],
    [target, "restore /b --topic t --copy 2", "has only copy 1", "restore /b --topic t --copy 1"],
    [target, "restore /b --as v", "need exactly one --topic", "restore /b --as v --topic t"],
    [target, "restore /b --topic t --as t", "leave out --as", "restore /b --topic t"],
    [target, "restore /b --topic t --append", "Leave them out", "restore /b --topic t"],
    [target, "restore /b --topic u --metadata-only", "without --metadata-only", "restore /b --topic u"],
    [source, "restore /b --append", "need --topic", "restore /b --append --topic t"],

    [source, "restore /b", "that you want with --topic", "restore /b --topic t"],
    [source, "restore /b", "use --metadata-only", "restore /b --metadata-only"],
  ] as const) {
    await refuses(cluster, command, advice);
    await cluster.succeed(corrected);
  }
  await refuses(source, "restore /b --metadata-only --until 1970-01-02T00:00:00Z", "odradek backup /b --versions");
  const [time] = (await source.succeed("backup /b --versions")).stdout.split(" ");
  await source.succeed(`restore /b --metadata-only --until ${time}`);
});

test("a directory that is in use or damaged", async () => {
  const { source, target, world, operator, put, refuses } = await withBackup();
  await source.write("u", "c".repeat(3000));
  const running = source.begin("backup /b --throttle 1K");
  await world.run({ forMs: 500 });
  await refuses(source, "backup /b", "Wait for it to finish");
  await world.settle(running);
  await source.succeed("backup /b");

  put("/b/backup.json", "{");
  await refuses(source, "backup /b", "Replace it with a copy of backup.copy.json");
  put("/b/backup.json", operator.disk.peek("/b/backup.copy.json"));
  await source.succeed("backup /b");

  const intact = Buffer.from(operator.disk.peek(FILE_OF_T));
  put(FILE_OF_T, "");
  await refuses(target, "restore /b", "Replace these files, or restore other topics with --topic");
  await target.succeed("restore /b --topic u");
  put(FILE_OF_T, intact);
  await target.succeed("restore /b");
  expect(await target.values("t")).toBe("a b");
});

test("a topic that is in the way", async () => {
  const { target, refuses, deleteT } = await withBackup();
  await target.succeed("topics create t --partitions 1");
  await target.write("t", "own");
  for (const advice of ["that you want with --topic", "with --topic and --as"])
    await refuses(target, "restore /b", advice);
  await refuses(target, "restore /b --topic t", "confirm with --yes");
  await refuses(target, "restore /b --topic u --as t", "or delete it first");
  await target.succeed("restore /b --topic u");
  await target.succeed("restore /b --topic t --as v");
  await deleteT(target);
  await target.succeed("restore /b");
  expect([await target.values("t"), await target.values("v")]).toEqual(["a b", "a b"]);
});

test("a producer that writes during the restore", async () => {
  renumberRestores();
  const { source, target, world, refuses, deleteT } = await withBackup();
  await source.write("t", "c".repeat(3000));
  await source.succeed("backup /b");
  const running = target.begin("restore /b --throttle 1K");
  await world.run({ forMs: 2000 });
  await target.write("t", "own");
  expect((await world.settle(running)).stderr).toMatch(/with --as. Otherwise stop the producer, delete the topic/);
  await refuses(target, "restore /b --metadata-only", "Finish that first");
  await target.succeed("restore /b --topic t --as v");
  await deleteT(target);
  for (const command of ["restore /b", "restore /b --metadata-only"]) await target.succeed(command);
  expect(await target.content("t")).toEqual(await source.content("t"));
});

test("records that were deleted", async () => {
  const { source, target, refuses, trim } = await withBackup();
  await trim(source);
  await source.succeed("backup /b");
  await refuses(source, "restore /b --topic t --partition 0", "with --as and --no-skip-deleted");
  await source.succeed("restore /b --topic t --as all --no-skip-deleted");
  await refuses(source, "restore /b --topic t --as all", "with other options");
  await source.succeed("restore /b --topic t --as all --no-skip-deleted");
  await source.succeed("restore /b --topic t --as rest");
  await refuses(source, "restore /b --topic t --as rest --no-skip-deleted", "with other options");
  await source.succeed("restore /b --topic t --as rest");
  expect([await source.values("all"), await source.values("rest")]).toEqual(["a b", "b"]);

  await target.succeed("restore /b");
  await trim(target, 2);
  await refuses(target, "restore /b --keep-records", "with --topic and --as");
  await target.succeed("restore /b --keep-records --topic t --as all --no-skip-deleted");
  expect(await target.values("all")).toBe("a b");
});

test("an earlier copy, which is then pruned", async () => {
  const { source, target, refuses, deleteT } = await withBackup();
  await deleteT(source);
  await source.succeed("topics create t --partitions 1");
  await source.write("t", "new");
  await source.succeed("backup /b");
  await refuses(source, "restore /b --topic t --partition 0", "Choose that copy with --copy");
  await source.succeed("restore /b --topic t --as old --copy 1");
  await source.succeed("backup /b --keep 1ms");
  await refuses(target, "restore /b --topic t --copy 1", "Choose others with --topic and --copy");
  await target.succeed("restore /b --topic t --copy 3");
  expect([await source.values("old"), await target.values("t")]).toEqual(["a b", "new"]);
});
