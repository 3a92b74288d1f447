import { describe, expect, test } from "vitest";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { readLosses } from "../../admin/losses.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { MARGIN_MAX, MARGIN_STEP } from "../../kafka/loss/resume-offset.ts";
import { readBounds } from "../backup/cluster-reads.ts";
import { encodeJson, requireManifest } from "../backup/format/manifest.ts";

const AT = { topic: "t", partition: 0 };
const RESTORE = "restore /b --topic t --yes";
const GAP_WORDS = /skip|margin|gap/i;

/** Topic t has "a b" and a backup. */
async function setUp(sizes = { target: 0 }) {
  const clusters = await backupClusters(sizes);
  const { source, world, brokers, operator } = clusters;
  await source.succeed("topics create t --partitions 1 --config retention.ms=-1");
  await source.write("t", "a b");
  await source.succeed("backup /b");
  const pass = (forMs = 1000) => world.run({ forMs });
  const remove = async (cluster = source) => {
    await world.settle(cluster.admin.cluster.deleteTopics(["t"]));
    await pass();
  };
  return {
    ...clusters,
    pass,
    remove,
    recreate: async (cluster = source) => {
      await remove(cluster);
      await cluster.succeed("topics create t --partitions 1");
    },
    placed: async (cluster = source) =>
      (await cluster.records("t")).map(({ key, offset }) => `${String(key)}@${offset}`).join(" "),
    /** The end that consumers see, and the true one. */
    ends: async (cluster = source) => {
      const endFor = async (admin) => (await world.settle(readBounds(admin, [AT], { readCommitted: false })))[0].end;
      return [await endFor(cluster.consumerAdmin), await endFor(cluster.admin)];
    },
    record: async (cluster = source) =>
      (await world.settle(readLosses(cluster.admin.client, ["t"]))).topics.get("t").records.get(0),
    until: async () => {
      const option = ` --until ${new Date(brokers.clientNode.host.clock.wallMs()).toISOString()}`;
      await pass();
      return option;
    },
    manifest: (directory = "/b") => world.settle(requireManifest(operator.host.disk, directory)),
    /** Kills a restore of long records, once it has written some. */
    interrupt: async (cluster, command) => {
      const written = () => brokers.ids.some((id) => isFilling(brokers.broker(id)));
      void cluster.begin(`${command} --throttle 1K`);
      await world.run({ until: written, withinMs: 60_000 });
      operator.kill();
    },
    writeLong: async (keys: string, cluster = source) => {
      for (const key of keys.split("")) await cluster.write("t", key.padEnd(900, "."));
    },
  };
}

function isFilling(broker): boolean {
  return broker.partitions.some(({ log }) => /^restore-\d/.test(log.config.odradekStandby) && log.endOffset > 3);
}

describe("an old end that is known", () => {
  test("leaves no gap, and a record by which a repeated run knows the topic", async () => {
    const { source, remove, placed, ends, record } = await setUp();
    await remove();
    for (const option of [" --dry-run", ""])
      expect((await source.succeed(RESTORE + option)).stderr).not.toMatch(GAP_WORDS);
    expect(await ends()).toEqual([2, 2]);
    await source.write("t", "c");
    expect((await source.succeed("restore /b")).stdout).toContain("0 records");
    expect(await placed()).toBe("a@0 b@1 c@2");
    const { last, restoredEpoch } = await record();
    expect(last).toMatchObject({ cause: "restore", from: 2, to: 2, margin: 0 });
    const epochs = (await source.records("t")).map(({ leaderEpoch }) => leaderEpoch >= restoredEpoch);
    expect(epochs).toEqual([false, false, true]);
  });

  test("skips just the records that the backup lacks, whatever --offset-gap says, unless that is 0", async () => {
    const { source, remove, ends, record } = await setUp();
    await source.write("t", "c d e");
    await remove();
    expect((await source.succeed(`${RESTORE} --offset-gap 500`)).stderr).toContain("t-0 at offset 5");
    expect([await ends(), (await record()).last]).toMatchObject([[2, 5], { from: 2, to: 5, margin: 0 }]);
    await remove();
    await source.succeed(`${RESTORE} --offset-gap 0`);
    expect(await ends()).toEqual([2, 2]);
  });

  test("is followed directly by a recreated topic's records", async () => {
    const { source, recreate, placed, ends } = await setUp();
    await recreate();
    await source.write("t", "x y z");
    expect((await source.succeed(RESTORE)).stderr).not.toMatch(GAP_WORDS);
    expect([await placed(), await ends()]).toEqual(["a@0 b@1 x@2 y@3 z@4", [5, 5]]);
  });

  test("lies behind a gap before those records, which a backup does not take for compaction", async () => {
    const { source, recreate, placed, record, manifest } = await setUp();
    await source.write("t", "c d");
    await recreate();
    await source.write("t", "x");
    await source.succeed(RESTORE);
    expect([await placed(), (await record()).last.holes]).toEqual(["a@0 b@1 x@4", [{ from: 2, to: 4 }]]);
    await source.succeed("backup /b");
    expect((await manifest()).topics).toMatchObject([{ partitions: [{ next: 5, gapOffsets: 2 }] }]);
  });

  test("is kept by the undoing of a trim, also behind a transaction's marker", async () => {
    const { source, world, pass, placed, ends } = await setUp();
    await world.settle((await source.openTransaction("t", "c", "c")).commit());
    await pass();
    await world.settle(deletePartitionRecords(source.admin.client, [{ ...AT, offset: 2 }], 5000));
    expect((await source.succeed(RESTORE)).stderr).not.toMatch(GAP_WORDS);
    expect([await placed(), await ends()]).toEqual(["a@0 b@1 c@2", [4, 4]]);
  });

  test("ends the gap of --until, and a repeated run changes nothing", async () => {
    const { source, until, ends } = await setUp();
    const option = await until();
    await source.write("t", "j k l");
    await source.succeed("backup /b");
    await source.succeed(RESTORE + option);
    expect((await source.succeed(RESTORE + option)).stderr).toContain("has been restored already");
    expect(await ends()).toEqual([2, 5]);
  });
});

describe("an old end that is unknown", () => {
  test("gets the largest margin if nothing shows a rate, and the groups stay", async () => {
    const { source, target, ends, record } = await setUp({ target: 1 });
    await source.commit("g", "t", 2);
    await source.succeed("backup /b");
    const { stderr } = await target.succeed("restore /b --dry-run");
    expect(stderr).toMatch(/nothing shows how much may have been written.*its source takes no more writes/);
    await target.succeed("restore /b");
    expect([await ends(target), await target.offsets("g")]).toEqual([[2, 2 + MARGIN_MAX], "t-0@2"]);
    expect((await record(target)).last).toMatchObject({ from: 2, knownEnd: 2, margin: MARGIN_MAX });
  });

  test("gets a margin by the rate of the backup's runs, and a second restore goes on beyond the first", async () => {
    const { source, target, pass, remove, ends } = await setUp({ target: 1 });
    await pass();
    await source.write("t", "c");
    await source.succeed("backup /b");
    expect((await target.succeed("restore /b")).stderr).toContain("per second");
    await target.succeed("restore /b");
    expect(await ends(target)).toEqual([3, 3 + MARGIN_STEP]);
    await remove(target);
    await target.succeed("restore /b");
    expect(await ends(target)).toEqual([3, 3 + 2 * MARGIN_STEP]);
  });

  test.each([
    ["counts in any cluster", false, 202],
    ["is void after a later run has seen the copied topic", true, 102],
  ])("the note of a restore %s", async (_, isDrill, end) => {
    const { source, target, pass, remove, ends, put, manifest } = await setUp({ target: 1 });
    await target.succeed("restore /b --offset-gap 100");
    await pass();
    if (isDrill) await source.succeed("backup /b");
    // The source now stands for a third cluster.
    await remove();
    put("/b/backup.json", encodeJson({ ...(await manifest()), clusterId: "gone" }));
    await source.succeed("restore /b --offset-gap 100");
    expect(await ends()).toEqual([2, end]);
  });

  test.each([
    [100, 300],
    [300, 100],
  ])("is passed once by a run with the margin %d that is resumed with %d", async (first, second) => {
    const { target, world, operator, ends } = await setUp({ target: 1 });
    void target.begin(`restore /b --offset-gap ${first}`);
    await world.run({ until: () => operator.disk.files.find("/b/restored-offsets") !== undefined, withinMs: 60_000 });
    operator.kill();
    await target.succeed(`restore /b --offset-gap ${second}`);
    expect(await ends(target)).toEqual([2, 302]);
    const [{ name }] = (await world.settle(operator.host.disk.readDirectory("/b/restored-offsets"))).filter((entry) =>
      entry.name.endsWith(".json"),
    );
    const note = await world.settle(operator.host.disk.readFile(`/b/restored-offsets/${name}`));
    expect(JSON.parse(String(note)).offsets).toEqual([302]);
  });

  test("counts a note of 0.12.0", async () => {
    const { target, put, ends } = await setUp({ target: 1 });
    put("/b/restored-offsets/some-id.json", '{"topic":"t","offsets":[1000000002]}');
    await target.succeed("restore /b --offset-gap 7");
    expect(await ends(target)).toEqual([2, 1_000_000_009]);
  });

  test("is not proven by a topic that a producer has created in a new cluster", async () => {
    const { target, placed } = await setUp({ target: 1 });
    await target.succeed("topics create t --partitions 1");
    await target.write("t", "x y z");
    await target.succeed(`${RESTORE} --offset-gap 100`);
    expect(await placed(target)).toBe("a@0 b@1 x@103 y@104 z@105");
  });

  test("is judged anew by a run that finds a replacement half filled", async () => {
    const { source, target, placed, interrupt, writeLong, put } = await setUp({ target: 1 });
    await writeLong("c");
    await source.succeed("backup /b");
    await target.succeed("topics create t --partitions 1");
    await writeLong("wxyz", target);
    await interrupt(target, `${RESTORE} --offset-gap 100`);
    put("/b/restored-offsets/other.json", '{"topic":"t","offsets":[5000]}');
    await target.succeed(RESTORE);
    expect(await placed(target)).toBe("a@0 b@1 c@2 w@5100 x@5101 y@5102 z@5103");
  });
});

test("a replacement that 0.12.0 has begun is finished once the operator has agreed", async () => {
  const { source, world, operator, recreate, placed, pass } = await setUp();
  const { admin } = source;
  await recreate();
  await source.write("t", "x y z");
  const { id: backupId } = await world.settle(requireManifest(operator.host.disk, "/b"));
  const [{ id: topicId }] = await world.settle(admin.cluster.topics({ internal: false }));
  const decisions = {
    kind: "recreated",
    continuesCopy: false,
    hasTransactions: false,
    wholeTransactions: false,
  } as const;
  const places = { backupId, directory: "/b", copy: 1, copies: 1, saved: "/b/replaced/t-1" };
  const note = JSON.stringify({ topic: "t", topicId, ...decisions, ...places, offsetGap: 1_000_000_000 });
  const configs = new Map([["odradek.standby", `restore-reserved:${note}`]]);
  await world.settle(admin.cluster.createTopic({ name: "odradek-replacing-t", partitions: 1, configs }));
  await source.succeed("topics alter t --set odradek.standby=restore-replaced");
  await pass();
  expect((await source.odradek("restore /b --topic t")).stderr).toMatch(/restore of 0.12.0.*confirm with --yes/s);
  await source.succeed(RESTORE);
  expect([await placed(), await source.topics()]).toEqual(["a@0 b@1 x@2 y@3 z@4", ["t"]]);
});

test.each([
  ["its stored end", false],
  ["the last record, in a backup of 0.12.0", true],
])("a source's trailing gap is hidden again behind %s", async (_, isEarlier) => {
  const { source, target, remove, ends, manifest, put } = await setUp({ target: 1 });
  await source.write("t", "c d e");
  await remove();
  await source.succeed(RESTORE);
  await source.succeed("backup /b");
  const stored = await manifest();
  expect(stored.topics).toMatchObject([{ partitions: [{ next: 5, visibleEnd: 2 }] }]);
  if (isEarlier) stored.topics[0].partitions[0].visibleEnd = undefined;
  put("/b/backup.json", encodeJson(stored));
  await target.succeed("restore /b --offset-gap 0");
  expect(await ends(target)).toEqual([2, 5]);
});
