// @tier release
import { expect, test } from "vitest";
import { copyDisk, loseSegments, restoreDisk } from "../../../../sim/operators/disk-copy.ts";
import { IS_FULL, shortOrFull } from "../../../../test/support/harness/iterations.ts";
import { backupClusters, renumberRestores } from "../../../../test/support/simulated/backup-clusters.ts";
import { oldBackupFile } from "../../../../test/support/simulated/old-backup-file.ts";
import { MemoryStorage } from "../../../../test/support/simulated/memory-remote.ts";
import { adminOf } from "../../../admin/admin.ts";
import { TOOL_CLIENT_IDS } from "../../../kafka/protocol/tool-client-ids.ts";
import { requireManifest } from "../format/manifest.ts";
import { downloadBackup } from "../remote/download.ts";
import { uploadBackup } from "../remote/upload.ts";
import { backUp } from "../save/backup.ts";

const DAY_MS = 86_400_000;
const BACK_UP = "backup /b --keep 4d --json";
const RELEASE = "backup /b --release --topic t";
const VALUE_BYTES = 30_000;
const CONFIGS =
  "cleanup.policy=compact segment.bytes=50000 min.cleanable.dirty.ratio=0.01 delete.retention.ms=999999999";

/** Each day writes a key of its own, and a large value for the key "x". Only the source compacts. */
async function withCompactedTopic(target = 1) {
  const settings = ["log.cleaner.backoff.ms=200", "log.index.size.max.bytes=4096"];
  const clusters = await backupClusters({ target, settings, targetSettings: ["log.cleaner.enable=false"] });
  const { source, world, operator } = clusters;
  await source.succeed(`topics create t --partitions 1 --config ${CONFIGS.replaceAll(" ", " --config ")}`);
  const written: string[] = [];
  const write = async () => {
    const day = written.length / 2;
    written.push(String.fromCodePoint(65 + day), `x${day}`);
    await source.write("t", written.slice(-2).join(" ") + ".".repeat(VALUE_BYTES), 0, day * 1000);
    await world.run({ forMs: 500 });
    operator.clock.step(DAY_MS);
  };
  const days = async (count: number) => {
    for (let day = 0; day < count; day++) {
      await write();
      await source.succeed(BACK_UP);
    }
  };
  const values = async (cluster: typeof source, topic = "t") => (await cluster.values(topic)).replaceAll(".", "");
  const hasReplacedFiles = () => String(operator.disk.peek("/b/backup.json")).includes('"compactedEnd"');
  return { ...clusters, written, write, days, values, hasReplacedFiles };
}

function withRemote({ brokers, world, operator }: Awaited<ReturnType<typeof backupClusters>>) {
  const { host } = brokers.clientNode;
  const storage = new MemoryStorage(brokers.clientNode);
  const options = { directory: "/b", remote: storage.folder(), timeoutMs: 5000, keepMs: 1 };
  const admin = adminOf(brokers.client({ clientId: TOOL_CLIENT_IDS.backup }), 5000);
  return {
    storage,
    run: () => world.settle(backUp(admin, options)),
    upload: () => world.settle(uploadBackup(host, options)),
    /** Gives the operator the remote copy, in /fetched. */
    download: async () => {
      expect(await world.settle(downloadBackup(host, { ...options, directory: "/fetched" }))).toMatchObject({
        problems: [],
      });
      restoreDisk(operator, copyDisk(brokers.clientNode));
    },
  };
}

test("--skip-deleted restores a snapshot, while an earlier cut still has the partition's own files", async () => {
  const { source, target, written, days, values, hasReplacedFiles, put } = await withCompactedTopic();
  await days(4);
  await source.commit("g", "t", 4);
  await days(1);
  expect(hasReplacedFiles()).toBe(false);
  await target.succeed("restore /b --skip-deleted");
  expect(await values(target)).toBe("A B C D x3 E x4");
  expect(await target.offsets("g")).toBe("t-0@4");
  await target.succeed("restore /b --skip-deleted --topic t --as early --until-offset t-0=4");
  expect(await values(target, "early")).toBe("A x0 B x1");

  put("/b/topics/1-t/0/00000000000000000000.1.log", "damage");
  expect((await source.odradek("backup /b --check")).stdout).toContain("0.1.log is damaged");
  await target.succeed("restore /b --skip-deleted --topic t --as all");
  expect(await values(target, "all")).toBe(written.join(" "));
});

test.each([
  ["its own snapshot", 0, 0],
  ["a newer snapshot", 3, 1],
])("a restore that was killed within a snapshot goes on from %s, and misses no key", async (_, laterDays, code) => {
  renumberRestores();
  const { source, target, world, operator, days, values } = await withCompactedTopic();
  await days(5);
  void target.begin("restore /b --skip-deleted --throttle 1K");
  await world.run({ forMs: 3000 });
  operator.kill();
  expect(await values(target)).toBe("A B C D");
  await days(laterDays);
  expect((await target.odradek("restore /b --skip-deleted")).code).toBe(code);
  expect([...new Set((await values(target)).split(" "))].join(" ")).toBe(await values(source));
});

test("a restore at the original offsets does not mix two snapshots, and can begin again", async () => {
  const { source, target, world, operator, days, values } = await withCompactedTopic();
  await days(5);
  void target.begin("restore /b --throttle 1K");
  await world.run({ forMs: 3000 });
  operator.kill();
  await days(3);
  expect((await target.odradek("restore /b")).stderr).toContain("t is half restored");
  await target.succeed("topics delete t");
  await world.run({ forMs: 1000 });
  await target.succeed("restore /b");
  expect(await values(target)).toBe(await values(source));
});

test("a snapshot is not used before the backup has the records that replaced its keys", async () => {
  const { source, target, world, write, days, values } = await withCompactedTopic();
  await days(4);
  await source.write("t", `y${".".repeat(VALUE_BYTES)}`);
  const running = source.begin(`${BACK_UP} --throttle 5K`);
  await world.run({ forMs: 500 });
  await source.write("t", "A2 y2");
  for (let day = 0; day < 2; day++) await write();
  expect(await world.settle(running)).toMatchObject({ code: 0, stderr: expect.not.stringContaining("lacked") });
  await target.succeed("restore /b --skip-deleted --topic t --as first");
  expect(await values(target, "first")).toBe("A x0 B x1 C x2 D x3 y");
  await source.succeed("backup /b");
  await target.succeed("restore /b --skip-deleted");
  expect(await values(target)).toBe("A B C D x3 y A2 y2 E x4 F x5");
});

test("a partition that was wiped, written again and compacted gets a new copy", async () => {
  const { source, brokers, write, days, values } = await withCompactedTopic(0);
  await days(2);
  await brokers.stop(1);
  await brokers.startEmpty(1);
  for (let day = 0; day < 4; day++) await write();
  expect((await source.succeed(BACK_UP)).stderr).toContain("was recreated or truncated");
  await source.succeed("restore /b --topic t --as old --copy 1");
  await source.succeed("restore /b --topic t --as new --copy 2");
  expect(await values(source, "old")).toBe("A x0 B x1");
  expect(await values(source, "new")).toMatch(/^C D E (x4 )?F x5$/);
});

test.each([
  ["is the same", "A", false],
  ["differs", "B", true],
])("a compacted partition is compared by a record far before the copy's end, which %s", async (_, first, isWiped) => {
  const { source, world, brokers } = await withCompactedTopic(0);
  const fill = async (count: number) => {
    for (let n = 0; n < count; n++) await source.write("t", `x${".".repeat(VALUE_BYTES)}`, 0, 0);
    await world.run({ forMs: 500 });
  };
  await source.write("t", "A", 0, 5000);
  await fill(5);
  await source.succeed(BACK_UP);
  if (isWiped) {
    await brokers.stop(1);
    await brokers.startEmpty(1);
    await source.write("t", first, 0, 5000);
  }
  await fill(8);
  expect((await source.succeed(BACK_UP)).stderr.includes("was recreated or truncated")).toBe(isWiped);
});

/** Each of the keys A to F was written once, and backed up. Then the source lost the segments of some. */
async function withLostKeys(lost: string) {
  const clusters = await withCompactedTopic();
  const { source, brokers, world } = clusters;
  for (const key of "ABCDEF") await source.write("t", key + ".".repeat(1.5 * VALUE_BYTES));
  await source.succeed(BACK_UP);
  await brokers.stop(1);
  loseSegments(brokers.node(1), "t-0", (index) => lost.includes("ABCDEF"[index]));
  await brokers.start(1);
  await world.run({ forMs: 2000 });
  /** Returns what the last run printed. */
  const outlastKeep = async () => {
    for (let run = 0; run < 2; run++) await source.succeed("backup /b --keep 1ms");
    return (await source.succeed("backup /b --keep 1ms")).stderr;
  };
  return { ...clusters, outlastKeep };
}

test.each([
  ["BCD", "1 to 3", "", "A E F", "copy the missing keys"],
  ["ABC", "0 to 2", " --no-skip-deleted", "D E F", "This restore replaces topic t"],
])("the lost keys %s are kept and reported until they are released", async (lost, offsets, flag, left, remedy) => {
  const { source, target, values, outlastKeep } = await withLostKeys(lost);
  expect(await outlastKeep()).toMatch(new RegExp(`lacked 3 records at offsets ${offsets}.*${RELEASE}`, "s"));
  expect((await source.succeed("backup /b --check")).stderr).toContain("lacked 3 records");
  const refused = await source.odradek("restore /b --topic t");
  expect(refused.code).not.toBe(0);
  expect(refused.stderr).toContain(remedy);
  await target.succeed(`restore /b${flag}`);
  expect(await values(target)).toBe("A B C D E F");
  await source.succeed(RELEASE);
  expect(await outlastKeep()).toBe("");
  await target.succeed("restore /b --topic t --as released --no-skip-deleted");
  expect(await values(target, "released")).toBe(left);
});

const HELD_LIST = "/b/topics/1-t/0/1-4-3.held";

/** B, C and E are reported. `loseD` loses a key between them. */
async function withReportedKeys() {
  const clusters = await withLostKeys("BCE");
  const { brokers, world, operator, outlastKeep } = clusters;
  expect(await outlastKeep()).toContain("lacked 3 records");
  const lists = () => copyDisk(operator).flatMap(({ path }) => (path.includes(".held") ? path : []));
  expect(lists()).toEqual([HELD_LIST]);
  const loseD = async () => {
    await brokers.stop(1);
    loseSegments(brokers.node(1), "t-0", (index) => index === 1);
    await brokers.start(1);
    await world.run({ forMs: 2000 });
  };
  return { ...clusters, lists, loseD, removeList: () => world.settle(operator.host.disk.remove(HELD_LIST)) };
}

test.each([
  ["", "A D F"],
  ["B2", "A D F B2"],
])("a release is final, and gives up no record that was lost after the report (%s)", async (rewritten, left) => {
  const { source, target, values, outlastKeep, lists, loseD } = await withReportedKeys();
  await loseD();
  if (rewritten) await source.write("t", rewritten);
  await source.succeed(RELEASE);
  expect(await outlastKeep()).toContain("lacked 1 record at offsets 3 to 3");
  expect(lists()).toEqual(["/b/topics/1-t/0/3-3-1.held"]);
  await target.succeed("restore /b");
  expect(await values(target)).toBe(left);
});

test("a run writes the list for a hold of 0.9.0, so that its release is final", async () => {
  const { source, outlastKeep, loseD, removeList } = await withReportedKeys();
  await removeList();
  await source.succeed("backup /b --check");
  await source.succeed(BACK_UP);
  await loseD();
  await source.succeed(RELEASE);
  expect(await outlastKeep()).toContain("lacked 1 record ");
});

test("a release without a list takes effect if nothing more is missing", async () => {
  const { source, outlastKeep, removeList } = await withReportedKeys();
  await removeList();
  await source.succeed(RELEASE);
  expect(await outlastKeep()).toBe("");
});

test("a release with a damaged list gives up nothing if more is missing, and can be repeated", async () => {
  const { source, operator, put, outlastKeep, lists, loseD } = await withReportedKeys();
  // The last offset becomes that of D.
  put(HELD_LIST, Buffer.from(operator.disk.peek(HELD_LIST)).fill(1, 4));
  await loseD();
  await source.succeed(RELEASE);
  expect((await source.succeed(BACK_UP)).stderr).toMatch(/held again.*lacked 4 records/s);
  await source.succeed(RELEASE);
  expect([await outlastKeep(), lists()]).toEqual(["", []]);
});

test("a release survives a power loss at any point of the next run", async () => {
  const { source, world, operator, loseD } = await withReportedKeys();
  await loseD();
  await source.succeed(RELEASE);
  const disk = copyDisk(operator);
  const run = { isOver: false };
  for (let step = 1; !run.isOver; step += shortOrFull(11, 1)) {
    restoreDisk(operator, disk);
    const goal = operator.disk.calls + step;
    void source.begin(BACK_UP).then(() => (run.isOver = true));
    await world.run({ until: () => run.isOver || operator.disk.calls >= goal, withinMs: 60_000 });
    operator.powerLoss();
    expect((await source.succeed(BACK_UP)).stderr).toContain("lacked 1 record ");
  }
});

test("the report ends once the lost keys have been produced again", async () => {
  const { source, outlastKeep } = await withLostKeys("BCD");
  expect(await outlastKeep()).toContain("lacked 3 records");
  await source.write("t", "B2 C2 D2");
  expect(await outlastKeep()).toBe("");
});

test("an aborted record does not replace a lost value, and a committed one does", async () => {
  const { source, target, world, values, outlastKeep } = await withLostKeys("BCD");
  const producer = await source.openTransaction("t", "B2", "B");
  await world.settle(producer.abort());
  await source.write("t", "C2");
  expect(await outlastKeep()).toContain("lacked 2 records");
  await target.succeed("restore /b");
  expect(await values(target)).toBe("A B D E F C2");
});

test("a value whose tombstone came and went between two runs is kept, and the report names that cause", async () => {
  const { source, write } = await withCompactedTopic(0);
  await source.succeed("topics alter t --set delete.retention.ms=0");
  for (const key of "uvw") await source.write("t", key + ".".repeat(1.5 * VALUE_BYTES));
  await source.succeed(BACK_UP);
  await source.send(
    "t",
    ["u", "v", "w"].map((key) => ({ key: Buffer.from(key), value: null, timestamp: 0 })),
  );
  for (let day = 0; day < 7; day++) await write();
  expect((await source.succeed(BACK_UP)).stderr).toMatch(/lacked 3 records.*tombstones may have been missed/);
  expect((await source.succeed("restore /b --topic t")).stderr).not.toContain("copy the missing keys");
});

test.each(["backup /b", BACK_UP])(
  "%s keeps deleted keys out of a restore while tombstones expire daily",
  async (line) => {
    const { source, target, world, operator, write, values } = await withCompactedTopic();
    const partition = async () =>
      (await world.settle(requireManifest(operator.host.disk, "/b"))).topics[0].partitions[0];
    await source.succeed("topics alter t --set delete.retention.ms=0");
    for (const key of "uvw") await source.write("t", key + ".".repeat(1.5 * VALUE_BYTES));
    await source.succeed(line);
    for (const key of "uvw") {
      await source.send("t", [{ key: Buffer.from(key), value: null, timestamp: 0 }]);
      for (let day = 0; day < 7; day++) await write();
      await source.succeed(line);
      await target.succeed(`restore /b --skip-deleted --topic t --as without-${key}`);
      expect(await values(target, `without-${key}`)).toBe(await values(source));
      expect((await partition()).snapshots.length).toBeLessThanOrEqual(4);
    }
    for (let day = 0; day < 6; day++) {
      await write();
      await source.succeed(line);
    }
    expect((await partition()).lost).toMatchObject({ offsets: 3 });
    await source.succeed("backup /b --check");
  },
);

/** Leaves the snapshots as 0.8.0 wrote them. */
async function forgetProofs({ world, operator, put }: Awaited<ReturnType<typeof backupClusters>>) {
  const manifest = await world.settle(requireManifest(operator.host.disk, "/b"));
  const { snapshots = [] } = manifest.topics[0].partitions[0];
  expect(snapshots).toHaveLength(1);
  snapshots[0].proven = undefined;
  put("/b/backup.json", oldBackupFile({ ...manifest, problems: [] }));
}

test("a snapshot of 0.8.0 that lacks lost keys is not restored, and does not replace the partition's own files", async () => {
  const clusters = await withLostKeys("BCD");
  const { source, target, values, outlastKeep } = clusters;
  for (const command of [BACK_UP, RELEASE, BACK_UP]) await source.succeed(command);
  await forgetProofs(clusters);
  await target.succeed("restore /b --skip-deleted");
  expect(await values(target)).toBe("A B C D E F");
  expect((await source.succeed("backup /b --keep 1ms --dry-run")).stdout).toContain("Would prune nothing");
  expect(await outlastKeep()).toContain("lacked 3 records");
  await target.succeed("restore /b --topic t --as later");
  expect(await values(target, "later")).toBe("A B C D E F");
});

test("a snapshot of 0.8.0 of a healthy topic is restored, and replaces the partition's own files", async () => {
  const clusters = await withCompactedTopic();
  const { source, target, days, values } = clusters;
  await days(5);
  await forgetProofs(clusters);
  await target.succeed("restore /b --skip-deleted");
  expect(await values(target)).toBe("A B C D x3 E x4");
  expect((await source.succeed("backup /b --keep 1ms")).stdout).toContain("Pruned 3 records");
});

test("a damaged snapshot is taken again", async () => {
  const { source, days, put, hasReplacedFiles } = await withCompactedTopic(0);
  await days(5);
  put("/b/topics/1-t/0/00000000000000000000.1.log", "damage");
  expect((await source.succeed("backup /b --keep 1ms")).stderr).toContain("This snapshot is dropped");
  await source.succeed("backup /b --check");
  put("/b/topics/1-t/0/00000000000000000000.1.log", "damage");
  await days(8);
  await source.succeed("backup /b --check");
  expect(hasReplacedFiles()).toBe(true);
});

test("a snapshot that takes longer than delete.retention.ms keeps the tombstones, and warns of nothing", async () => {
  const { source, target, write } = await withCompactedTopic();
  await source.write("t", "z");
  await source.send("t", [{ key: Buffer.from("z"), value: null, timestamp: 0 }]);
  for (let day = 0; day < 7; day++) {
    if (day === 1) await source.succeed("topics alter t --set delete.retention.ms=0");
    await write();
    await source.succeed("backup /b");
  }
  await source.succeed(BACK_UP);
  expect((await target.succeed("restore /b --skip-deleted")).stderr).not.toContain("tombstones");
  const valuesOfZ = async (cluster: typeof source) =>
    (await cluster.records("t")).filter(({ key }) => String(key) === "z").map(({ value }) => value);
  expect([await valuesOfZ(source), await valuesOfZ(target)]).toEqual([[], [null]]);
});

test("the partition's own files stay until the remote has the snapshot", async () => {
  const clusters = await withCompactedTopic(0);
  const { source, write, values } = clusters;
  const { run, upload, download } = withRemote(clusters);
  for (let day = 0; day < 5; day++) {
    if (day > 0) await upload();
    await write();
    await run();
  }
  expect((await run()).pruned?.records).toBe(0);
  await upload();
  expect((await run()).pruned?.records).toBe(3);
  expect((await upload()).bytes).toBe(0);
  await download();
  await source.succeed("restore /fetched --topic t --as u");
  expect(await values(source, "u")).toMatch(/^A B C D (x3 )?E x4$/);
});

test.each(shortOrFull(["powerLoss", "space"], ["powerLoss", "space", "kill"]))(
  "taking and adopting a snapshot survives %s at any point",
  async (fault) => {
    const { source, world, operator, write, days } = await withCompactedTopic(0);
    await days(7);
    await write();
    const command = "backup /b --keep 3d --json";
    const disk = copyDisk(operator);
    const sizes = () =>
      copyDisk(operator).flatMap(({ path, content }) => (/^\/b\/topics\/.*\.log$/.test(path) ? content.length : []));
    expect(JSON.parse((await source.succeed(command)).stdout).pruned.records).toBe(3);
    const expected = sizes().toSorted((a, b) => a - b);
    const run = { isOver: false };
    for (let step = 1; !run.isOver; step += shortOrFull(11, 1)) {
      restoreDisk(operator, disk);
      if (fault === "space") {
        operator.disk.options.capacityBytes = operator.disk.files.usedBytes + step * 2000;
        const { code, stderr } = await source.odradek(BACK_UP);
        run.isOver = code === 0 && !stderr.includes("Failed to");
        expect(step).toBeLessThan(100);
        operator.disk.options.capacityBytes = Infinity;
      } else {
        const goal = operator.disk.calls + step;
        void source.begin(command).then(() => (run.isOver = true));
        await world.run({ until: () => run.isOver || operator.disk.calls >= goal, withinMs: 60_000 });
        operator[fault]();
      }
      expect((await source.odradek("backup /b --check")).stdout).not.toContain("damaged");
      await source.succeed("backup /b --keep 2d");
      expect(sizes().toSorted((a, b) => a - b)).toEqual(expected);
    }
  },
);

test.runIf(IS_FULL)(
  "the size of a backup and the disk operations of a run do not grow with the earlier runs",
  async () => {
    const { operator, days } = await withCompactedTopic(0);
    const costOfSixDays = async () => {
      const before = operator.disk.calls;
      await days(6);
      return [operator.disk.calls - before, operator.disk.files.usedBytes, operator.disk.peek("/b/backup.json").length];
    };
    await days(12);
    const early = await costOfSixDays();
    await days(24);
    for (const [index, late] of (await costOfSixDays()).entries()) expect(late).toBeLessThan(1.1 * early[index]);
  },
);

test.runIf(IS_FULL)("an uploaded topic that keeps its records does not keep a file for each run", async () => {
  const clusters = await backupClusters({ target: 0, settings: ["message.max.bytes=2000000"] });
  const { source, brokers } = clusters;
  const { storage, run, upload } = withRemote(clusters);
  await source.succeed("topics create t --partitions 1");
  for (let count = 1; count <= 33; count++) {
    await source.write("t", String(count).padEnd(1 << 20, "."));
    await run();
    // An upload verifies the files, and that they continue those in the remote.
    if (count === 3 || count === 33) await upload();
  }
  expect((await run()).contents.records).toBe(33);
  expect(copyDisk(brokers.clientNode).filter(({ path }) => path.endsWith(".log"))).toHaveLength(2);
  expect([...storage.files.keys()].filter((name) => name.endsWith(".log"))).toHaveLength(2);
});
