// @tier gate
import { expect, test } from "vitest";
import { MemoryStorage } from "../../../../test/support/simulated/memory-remote.ts";
import { withTwoRuns } from "../../../../test/support/simulated/two-backup-runs.ts";
import { downloadBackup } from "../../backup/remote/download.ts";
import { uploadBackup } from "../../backup/remote/upload.ts";

test("deleted records stay deleted, unless they are asked for", async () => {
  const { target } = await withTwoRuns();
  expect((await target.succeed("restore /b")).stderr).toContain("--no-skip-deleted");
  await target.succeed("restore /b --no-skip-deleted --topic t --as all");
  expect([await target.values("t"), await target.values("all")]).toEqual(["b c d", "a b c d"]);
});

test("--topic takes a pattern", async () => {
  const { source, target } = await withTwoRuns();
  for (const topic of ["shop-a", "shop-b"]) await source.succeed(`topics create ${topic} --partitions 1`);
  await source.succeed("backup /b");
  expect(await target.odradek("restore /b --topic shop-.* --as one")).toMatchObject({ code: "ERR_USAGE" });
  expect((await target.odradek("restore /b --topic other-.*")).stderr).toContain("no topic of /b matches");
  await target.succeed("restore /b --topic shop-.*");
  expect((await target.topics()).toSorted()).toEqual(["shop-a", "shop-b"]);
});

test("--until gives the records, groups, topics and partitions of that time, also after a download", async () => {
  const { source, target, world, operator, now, unread } = await withTwoRuns();
  await source.write("t", "e");
  const until = await now();
  await source.write("t", "junk");
  await source.succeed("topics trim t --before-offset 6");
  await source.succeed("topics alter t --partitions 2");
  await source.succeed("topics create later --partitions 1");
  await source.write("t", "junk", 1);
  for (const group of ["g", "new"]) await source.commit(group, "t", 6);
  await source.succeed("backup /b");
  const { host } = operator;
  const remote = new MemoryStorage(operator).folder();
  await world.settle(uploadBackup(host, { directory: "/b", remote }));
  await world.settle(downloadBackup(host, { directory: "/fetched", remote }));
  await target.succeed(`restore /fetched --until ${until}`);
  // No run has copied "e".
  expect([await target.values("t"), await unread("g"), await unread("new")]).toEqual(["b c d", "c d", "b c d"]);
  expect(await world.settle(target.admin.cluster.topics({ internal: false }))).toMatchObject([
    { name: "t", partitions: [{ index: 0 }] },
  ]);
});

test("records without timestamps end with the last run before --until, and nothing dates them before the first", async () => {
  const { source, target, now } = await withTwoRuns();
  await source.write("t", "good", 0, -1);
  await source.succeed("backup /b");
  const until = await now();
  await source.write("t", "bad", 0, -1);
  await source.succeed("topics create u --partitions 1");
  await source.write("u", "bad", 0, -1);
  await source.succeed("backup /b");
  expect((await target.succeed(`restore /b --until ${until}`)).stderr).toContain("have no timestamps");
  await target.succeed(`restore /b --topic t --as all --until ${await now()}`);
  expect([await target.values("t"), await target.values("all")]).toEqual(["b c d good", "b c d good bad"]);
  expect(await target.odradek("restore /b --topic u --until 1970-01-01T00:00:00Z")).toMatchObject({
    code: "ERR_BACKUP",
    stderr: expect.stringContaining("u-0 have no timestamps"),
  });
});

test("a restore that may split a transaction needs a choice, and others need none", async () => {
  const { source, target, world, now } = await withTwoRuns();
  for (const topic of ["debits", "credits"]) await source.succeed(`topics create ${topic} --partitions 1`);
  const transfer = async (value) => {
    const producer = await source.openTransaction("debits", value);
    const meanwhile = await now();
    await world.settle(producer.send({ topic: "credits", partition: 0, key: null, value: Buffer.from(value) }));
    await world.settle(producer.commit());
    await world.run({ forMs: 100 });
    return meanwhile;
  };
  await transfer("1");
  await source.succeed("backup /b");
  const between = await now();
  const within = await transfer("2");
  const after = await now();
  await source.succeed("backup /b");
  for (const options of ["", ` --until ${between}`, ` --until ${after}`, ` --until ${within} --topic t`])
    await target.succeed(`restore /b --dry-run${options}`);
  const choices = /--whole-transactions takes the state of .* ago.*\n.*--no-whole-transactions takes .* ago/;
  expect((await target.odradek(`restore /b --until ${within}`)).stderr).toMatch(choices);
  await target.succeed(`restore /b --until ${within} --no-whole-transactions --topic debits --as split`);
  await target.succeed(`restore /b --until ${within} --whole-transactions`);
  const values = [await target.values("split"), await target.values("debits"), await target.values("credits")];
  expect(values).toEqual(["1 2", "1", "1"]);

  await transfer("3");
  await source.openTransaction("debits", "open");
  await source.write("debits", "behind");
  await source.odradek("backup /b --timeout 1000");
  const again = "restore /b --topic credits --as again";
  const { code, stderr } = await target.odradek(again);
  expect([code, stderr]).toEqual(["ERR_BACKUP_INCOMPLETE", expect.stringMatching(choices)]);
  expect(stderr).toContain("also needs --allow-incomplete");
  await target.succeed(`${again} --dry-run --whole-transactions --until ${await now()}`);
  await target.succeed(`${again} --no-whole-transactions --allow-incomplete`);
  expect(await target.values("again")).toBe("1 2 3");
});
