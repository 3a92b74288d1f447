import { expect, test } from "vitest";
import { backupClusters } from "../../../../test/support/simulated/backup-clusters.ts";

test("a dry run says how much a change deletes, and which groups have not read it", async () => {
  const { source, world } = await backupClusters();
  await source.succeed("topics create t -p 1 -c retention.ms=-1");
  await source.write("t", "a b c d e f", 0, 1000);
  await source.write("t", "g h i j");
  await source.commit("behind", "t", 2);
  await source.commit("done", "t", 10);
  await world.run({ forMs: 100 });
  const harmOf = async (command: string) => {
    const { stderr } = await source.succeed(`topics ${command} --dry-run`);
    return stderr.replaceAll(/\(\d+ \w*B\w*\)|\(\d+ bytes\)/g, "(SIZE)");
  };
  const loss = (records: number, unread: number) =>
    `This deletes about ${records} records (SIZE) of topic t.\nThese groups have not read them all: behind (${unread} records).\n`;
  for (const change of ["--set retention.ms=3600000", "--unset retention.ms"])
    expect(await harmOf(`alter t ${change}`)).toBe(loss(6, 4));
  expect(await harmOf("alter t --set retention.bytes=0")).toBe(loss(10, 8));
  expect(await harmOf("trim t --before-offset 5")).toBe(loss(5, 3));
  expect(await harmOf("delete t")).toBe(loss(10, 8));
  expect(await harmOf("alter t --set cleanup.policy=compact")).toContain("compaction delete up to 10 records");
  for (const change of ["retention.bytes=1000000", "retention.ms=-1", "segment.ms=1000"])
    expect(await harmOf(`alter t --set ${change}`)).toBe("");
  expect(await source.odradek("topics delete t")).toMatchObject({ code: 0, stdout: "deleted topic t\n", stderr: "" });
});

test("a shorter retention deletes as many records as its dry run has counted", async () => {
  const { source, world } = await backupClusters();
  await source.succeed("topics create t -p 1 -c retention.ms=-1");
  // A segment spans a week at most.
  await source.write("t", "a b c d", 0, 1000);
  await source.write("t", "e f", 0, source.admin.client.host.clock.wallMs() - 7_200_000);
  await source.write("t", "g h i");
  const { stderr } = await source.succeed("topics alter t --set retention.ms=3600000 --dry-run");
  expect(stderr).toMatch(/^This deletes about 4 records .*\nIt deletes about 2 records later/);
  await source.succeed("topics alter t --set retention.ms=3600000");
  await world.run({ forMs: 360_000 });
  expect((await source.succeed("topics delete t --dry-run")).stderr).toContain("This deletes about 5 records");
});
