// @tier release
import { expect, test } from "vitest";
import { withTwoRuns } from "../../../../test/support/simulated/two-backup-runs.ts";
import { historyDirectory } from "../../backup/format/history.ts";
import { encodeJson, recordFilePath } from "../../backup/format/manifest.ts";

const DAY_MS = 86_400_000;

test("without a history, a restore says what cannot return to --until", async () => {
  const { source, target, put, now, manifest, unread } = await withTwoRuns();
  const until = await now();
  await source.commit("g", "t", 3);
  await source.succeed("backup /b");
  put("/b/backup.json", encodeJson({ ...(await manifest()), history: undefined }));
  const { stderr } = await target.succeed(`restore /b --until ${until}`);
  expect(stderr).toMatch(/g cannot return to --until[^]*does not know which records of t had been deleted/);
  expect([await target.values("t"), await unread("g")]).toEqual(["a b c d", "d"]);
});

test("a damaged history is reported, and stops neither a restore nor the next run", async () => {
  const { source, target, put, now, manifest } = await withTwoRuns();
  const until = await now();
  await source.succeed("backup /b");
  const path = recordFilePath(historyDirectory("/b"), (await manifest()).history[0]);
  put(path, "damaged");
  expect(await source.odradek("backup /b --check")).toMatchObject({ code: 1, stdout: expect.stringContaining(path) });
  expect((await target.succeed(`restore /b --until ${until}`)).stderr).toContain(path);
  expect((await source.succeed("backup /b")).stderr).toContain(path);
  await source.succeed("backup /b --check");
});

test("a run adds only changes to the history, whatever the number of groups", async () => {
  const { source, manifest } = await withTwoRuns();
  for (let group = 0; group < 100; group++) await source.commit(`group-${group}`, "t", group);
  const growth = async () => {
    const [{ bytes }] = (await manifest()).history;
    for (let run = 0; run < 2; run++) await source.succeed("backup /b");
    return (await manifest()).history[0].bytes - bytes;
  };
  expect(await growth()).toBeGreaterThan(500);
  expect(await growth()).toBe(0);
  await source.commit("g", "t", 3);
  expect(await growth()).toSatisfy((bytes) => bytes > 0 && bytes < 200);
});

test("--keep prunes the history, but one run with a wrong clock neither prunes nor hides any of it", async () => {
  const { source, target, world, operator, now, manifest, unread } = await withTwoRuns();
  const runAfter = async (days, offset) => {
    operator.clock.step(days * DAY_MS);
    await source.commit("g", "t", offset);
    await source.succeed("backup /b --keep 10d");
  };
  await runAfter(4000, 1);
  await runAfter(-4000, 3);
  const until = await now();
  await runAfter(-400, 2);
  await runAfter(400, 4);
  await target.succeed(`restore /b --until ${until}`);
  expect(await unread("g")).toBe("d");

  const [first] = (await manifest()).history;
  for (let week = 0; week < 5; week++) await runAfter(8, 1 + (week % 2));
  const { history } = await manifest();
  expect(history).not.toContainEqual(first);
  expect(await world.settle(operator.host.disk.readDirectory(historyDirectory("/b")))).toHaveLength(history.length);
});
