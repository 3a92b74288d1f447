// @tier gate
import { expect, test } from "vitest";
import { shortOrFull } from "../../../test/support/harness/iterations.ts";
import { backupClusters, renumberRestores } from "../../../test/support/simulated/backup-clusters.ts";
import { Codec } from "../../kafka/records/batch.ts";
import { encodeJson, requireManifest } from "./format/manifest.ts";
import { SEED_OFFSET } from "../../../test/support/harness/seed.ts";

type Clusters = Awaited<ReturnType<typeof backupClusters>>;

const PARTITIONS = [0, 1, 2];
const DAY_MS = 86_400_000;

/** Batches of many sizes, some of which a restore sends whole. */
async function fill({ source, world, operator }: Clusters, batches: number, ageMs = 0): Promise<void> {
  const prng = world.prng(`fill ${world.nowMs}`);
  const timestamp = operator.host.clock.wallMs() - ageMs;
  for (let n = 0; n < batches; n++) {
    const records = Array.from({ length: 1 + prng.below(8) }, () => ({
      key: Buffer.from(`${prng.below(20)}`),
      value: operator.host.random.bytes(prng.below(2000)),
      timestamp,
    }));
    await source.send("t", records, n % PARTITIONS.length, { codec: n % 4 === 0 ? Codec.none : Codec.snappy });
  }
}

async function expectEqual({ source, target }: Clusters): Promise<void> {
  for (const partition of PARTITIONS)
    expect(await target.content("t", partition)).toEqual(await source.content("t", partition));
}

test.each(["kill", "powerLoss"] as const)("a backup survives %s at every disk operation", async (fault) => {
  const clusters = await backupClusters();
  const { source, target, world, operator } = clusters;
  await source.succeed("topics create t --partitions 3");
  const codes = new Set<unknown>();
  const run = { isOver: false };
  for (let calls = 1; !run.isOver; calls += shortOrFull(7, 1)) {
    await fill(clusters, 3);
    const goal = operator.disk.calls + calls;
    void source.begin("backup /b").then(() => (run.isOver = true));
    await world.run({ until: () => run.isOver || operator.disk.calls >= goal, withinMs: 60_000 });
    operator[fault]();
    const { code, stdout } = await source.odradek("backup /b --check");
    expect(stdout).not.toContain("damaged");
    codes.add(code);
  }
  expect(codes).toEqual(new Set(["ERR_BACKUP", 1, 0]));
  await target.succeed("restore /b");
  await expectEqual(clusters);
});

test("a throttled backup that is killed goes on from its checkpoint, and is incomplete until then", async () => {
  const clusters = await backupClusters();
  const { source, target, world, operator } = clusters;
  await source.succeed("topics create t --partitions 3");
  await fill(clusters, 90);
  void source.begin("backup /b --throttle 20K");
  await world.run({ forMs: 12_000 });
  operator.kill();
  const { backup, problems } = JSON.parse((await source.odradek("backup /b --check --json")).stdout);
  expect(backup.contents.bytes).toBeGreaterThan(150_000);
  expect(backup.contents.bytes).toBeLessThan(12 * 20 * 1024);
  expect(problems[0]).toMatchObject({ kind: "incomplete", file: "/b/topics/1-t/0/00000000000000000000.log" });
  expect(await target.odradek("restore /b")).toMatchObject({ code: "ERR_BACKUP_INCOMPLETE" });
  await target.succeed("restore /b --allow-incomplete --topic t --as part");
  const { copied, contents } = JSON.parse((await source.succeed("backup /b --json")).stdout);
  expect(copied.bytes).toBe(contents.bytes - backup.contents.bytes);
  await target.succeed("restore /b");
  await expectEqual(clusters);
});

test("a full disk fails a backup and damages nothing", async () => {
  const clusters = await backupClusters();
  const { source, target, operator } = clusters;
  await source.succeed("topics create t --partitions 3");
  await fill(clusters, 60);
  for (const capacityBytes of [100, 5000, 100_000, 200_000]) {
    operator.disk.options.capacityBytes = capacityBytes;
    expect(await source.odradek("backup /b")).toMatchObject({ code: "ENOSPC" });
    expect((await source.odradek("backup /b --check")).stdout).not.toContain("damaged");
  }
  operator.disk.options.capacityBytes = Infinity;
  await source.succeed("backup /b");
  await target.succeed("restore /b");
  await expectEqual(clusters);
});

test("a backup follows a new leader, copies what it can while a broker is down, and notices a truncation", async () => {
  const settings = ["unclean.leader.election.enable=true", "auto.leader.rebalance.enable=false"];
  const clusters = await backupClusters({ source: 2, settings });
  const { source, target, world, brokers, launch } = clusters;
  await source.succeed("topics create t --replica-assignment 2:1,2:1,1:2");
  await source.succeed("topics create single --replica-assignment 2");
  await fill(clusters, 60);
  await source.write("single", "a");
  const running = source.begin("backup /b --throttle 50K --topic t");
  await world.run({ forMs: 1000 });
  brokers.kill(2);
  expect(await world.settle(running)).toMatchObject({ code: 0 });
  await source.write("t", "lost");
  expect(await source.odradek("backup /b --timeout 3000")).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("Copied 1 new record"),
    stderr: expect.stringContaining("single-0 is copied only up to offset 0: LEADER_NOT_AVAILABLE"),
  });

  brokers.kill(1);
  await world.run({ forMs: 10_000 });
  launch(2);
  await world.run({ forMs: 10_000 });
  await source.write("t", "other more");
  expect((await source.succeed("backup /b")).stderr).toContain("Topic t was recreated or truncated");
  await target.succeed("restore /b");
  await expectEqual(clusters);
});

const WRITERS = ["original", "new"];

test.each(
  shortOrFull([1], [1, 2, 3, 4, 5, 6]).flatMap((seed) =>
    shortOrFull(["original"], WRITERS).map((offsets) => [offsets, SEED_OFFSET + seed]),
  ),
)("a restore at %s offsets writes each record once, whatever is killed (seed %i)", async (offsets, seed) => {
  if (offsets === "new") renumberRestores();
  const targetSettings = [
    "log.retention.check.interval.ms=50",
    "log.cleaner.backoff.ms=50",
    "log.message.timestamp.difference.max.ms=60000",
    "log.message.timestamp.type=LogAppendTime",
    "message.max.bytes=5000",
    "log.retention.ms=-1",
  ];
  const clusters = await backupClusters({ source: 3, target: 3, targetSettings, seed });
  const { source, target, world, operator, brokers, launch } = clusters;
  const create = "topics create t --partitions 3 --replication-factor 3 --config flush.ms=99999";
  await source.succeed(create);
  if (seed % 2 === 0) await target.succeed(`${create} --config segment.bytes=999999`);
  await fill(clusters, 150, DAY_MS);
  await source.commit("g", "t", 17, 1);
  await source.succeed("backup /b");
  const prng = world.prng("faults");
  let kills = 0;
  const codes: unknown[] = [];
  for (; !codes.includes(0); kills++) {
    expect(kills).toBeLessThan(300);
    void target.begin("restore /b --throttle 2M").then(({ code }) => codes.push(code));
    await world.run({ forMs: prng.below(kills < 60 ? 60 : 30_000) });
    const id = 4 + prng.below(3);
    // Requests that are delayed arrive while the next run is writing.
    if (prng.chance(1, 2)) world.net.clog(operator, brokers.node(id), prng.below(100));
    await world.run({ forMs: prng.below(20) });
    operator.kill();
    if (kills % 25 === 24 && brokers.runningIds.length === 6) {
      brokers.kill(id);
      await world.run({ forMs: 7000 });
      launch(id);
    }
  }
  expect(kills).toBeGreaterThan(5);
  await expectEqual(clusters);
  expect(await target.offsets("g")).toBe("t-1@17");
  expect(await target.configs("t")).toEqual({
    "flush.ms": "99999",
    ...(seed % 2 === 0 && { "segment.bytes": "999999" }),
  });
});

test.each(WRITERS)(
  "two restores at %s offsets, over connections that break, write each record once",
  async (offsets) => {
    if (offsets === "new") renumberRestores();
    const clusters = await backupClusters();
    const { source, target, world } = clusters;
    await source.succeed("topics create t --partitions 3");
    await fill(clusters, 150);
    await source.succeed("backup /b");
    const both = Promise.all([target.begin("restore /b --throttle 300K"), target.begin("restore /b --throttle 200K")]);
    await world.run({ forMs: 300 });
    world.net.options.resetsPerMillion = 20_000;
    await world.run({ forMs: 1000 });
    world.net.options.resetsPerMillion = 0;
    expect(await world.settle(both)).toMatchObject([{ code: 0 }, { code: 0 }]);
    await expectEqual(clusters);
  },
);

test("a restore that renumbers stops when another producer writes to its topic", async () => {
  renumberRestores();
  const clusters = await backupClusters();
  const { source, target, world } = clusters;
  await source.succeed("topics create t --partitions 3");
  await fill(clusters, 60);
  await source.succeed("backup /b");
  const running = target.begin("restore /b --throttle 50K");
  await world.run({ forMs: 2000 });
  await target.write("t", "foreign");
  expect(await world.settle(running)).toMatchObject({
    code: "ERR_RESTORE",
    stderr: expect.stringContaining("another producer wrote to t-0"),
  });
  expect(await target.odradek("restore /b")).toMatchObject({ code: "ERR_RESTORE" });
});

test("a restore refuses an empty topic that the restore of another backup left unfinished", async () => {
  const clusters = await backupClusters();
  const { source, target, world, operator } = clusters;
  await source.succeed("topics create t --partitions 3");
  await source.succeed("topics create c --partitions 1 --config cleanup.policy=compact");
  await fill(clusters, 30);
  for (const day of ["monday", "tuesday"]) await source.succeed(`backup /${day}`);
  void target.begin("restore /monday --throttle 10K");
  await world.run({ forMs: 2000 });
  operator.kill();
  expect(await target.odradek("restore /tuesday --topic c")).toMatchObject({
    code: "ERR_RESTORE",
    stderr: expect.stringContaining("c is closed by a standby or by another restore"),
  });
  await world.settle(target.admin.cluster.deleteTopics(["c", "t"]));
  await world.run({ forMs: 2000 });
  await target.succeed("restore /tuesday");
  expect(await target.configs("c")).toEqual({ "cleanup.policy": "compact" });
});

test("retention waits for the end of a restore, which warns of it", async () => {
  const settings = ["log.cleaner.backoff.ms=100", "log.cleaner.min.cleanable.ratio=0.01"];
  const clusters = await backupClusters({ settings, targetSettings: ["log.retention.check.interval.ms=50"] });
  const { source, target, world, operator } = clusters;
  await source.succeed("topics create t --partitions 3 --config retention.ms=-1 --config segment.bytes=20000");
  await source.succeed("topics create c --partitions 1 --config cleanup.policy=compact --config segment.bytes=200");
  await fill(clusters, 60, 30 * DAY_MS);
  for (let n = 0; n < 20; n++) await source.write("c", `a${n} ${String.fromCharCode(98 + n)}`);
  await source.commit("g", "c", 10);
  await world.run({ forMs: 2000 });
  const compacted = await source.records("c");
  expect(compacted.length).toBeLessThan(30);
  await source.succeed("backup /b");
  const content = await source.content("t");
  await source.succeed("topics alter t --set retention.ms=1000");
  await source.succeed("backup /b");

  void target.begin("restore /b --throttle 50K");
  await world.run({ forMs: 2000 });
  operator.kill();
  await world.run({ forMs: 60_000 });
  expect((await target.content("t")).length).toBeGreaterThan(0);
  expect((await target.content("c")).length).toBe(compacted.length);
  expect((await target.succeed("restore /b")).stderr).toContain(
    "Topic t: retention.ms=1000 will delete restored records",
  );
  expect(await target.offsets("g")).toBe("c-0@10");
  await world.run({ forMs: 5000 });
  expect(await target.content("t")).toEqual([]);
  expect((await target.succeed("restore /b")).stderr).toContain("t was restored before");

  await world.settle(target.admin.cluster.deleteTopics(["t"]));
  await world.run({ forMs: 2000 });
  expect((await target.succeed("restore /b --keep-records")).stderr).not.toContain("will delete");
  await world.run({ forMs: 5000 });
  expect(await target.content("t")).toEqual(content);
});

test("a key whose tombstone came and went between two runs is kept, but not restored", async () => {
  const { source, target, world, operator } = await backupClusters({
    settings: ["log.cleaner.backoff.ms=100"],
    targetSettings: ["log.cleaner.enable=false"],
  });
  const configs = [
    "cleanup.policy=compact",
    "segment.bytes=100",
    "delete.retention.ms=1000",
    "min.cleanable.dirty.ratio=0",
  ];
  await source.succeed(`topics create c --partitions 1 --config ${configs.join(" --config ")}`);
  await source.write("c", "a1 a2");
  await source.succeed("backup /b");
  await world.run({ forMs: 2000 });
  await source.write("c", "b");
  expect((await source.succeed("backup /b")).stderr).not.toContain("tombstones");
  await source.send("c", [{ key: Buffer.from("a"), value: null, timestamp: operator.host.clock.wallMs() }]);
  for (const value of ["c", "d", "e", "f"]) {
    await source.write("c", value);
    await world.run({ forMs: 2000 });
  }
  expect((await source.records("c")).map(({ key }) => key).join("")).toBe("bcdef");
  const manifest = (): string => String(operator.disk.peek("/b/backup.json"));
  const before = manifest();
  void source.begin("backup /b");
  await world.run({ until: () => manifest() !== before, withinMs: 300 });
  operator.kill();
  expect((await source.odradek("backup /b --check")).stdout).toContain("stopped at offset 3");
  for (const command of ["backup /b", "backup /b --check"])
    expect((await source.succeed(command)).stderr).not.toContain("could bring back deleted keys");
  await target.succeed("restore /b --skip-deleted");
  expect(await target.values("c")).toBe("b c d e f");
  expect((await source.succeed("backup /b --check")).stderr).toMatch(/lacked 1 record .* the backup keeps them/);
});

test("a restore leaves out the configs that the cluster refuses, and names defaults that differ", async () => {
  const { source, target, world, operator, put } = await backupClusters({ targetSettings: ["log.retention.ms=-1"] });
  await source.succeed("topics create t --partitions 1 --config flush.ms=5 --config cleanup.policy=compact");
  await source.write("t", "a");
  await source.succeed("backup /b");
  const manifest = await world.settle(requireManifest(operator.host.disk, "/b"));
  Object.assign(manifest.topics[0].configs, { "remote.storage.enable": "true", "segment.bytes": "1" });
  put("/b/backup.json", encodeJson(manifest));
  const { stderr } = await target.succeed("restore /b");
  expect(stderr).toMatch(/without remote.storage.enable=true.*\n.*without segment.bytes=1/);
  expect(stderr).toContain("retention.ms is -1 by this cluster's default, and was 604800000 by the source's");
  expect(await target.configs("t")).toEqual({ "flush.ms": "5", "cleanup.policy": "compact" });
});

test("a topic that is recreated while a run waits for a transaction is left to the next run", async () => {
  const { source, target, world } = await backupClusters();
  for (const name of ["t", "u"]) await source.succeed(`topics create ${name} --partitions 1`);
  await source.write("t", "old");
  await source.succeed("backup /b");
  await source.write("t", "lost");
  const producer = await source.openTransaction("u", "open");
  await source.write("u", "behind");
  const run = source.begin("backup /b --timeout 3s");
  await world.run({ forMs: 1000 });
  await world.settle(source.admin.cluster.deleteTopics(["t"]));
  await source.succeed("topics create t --partitions 1");
  await world.run({ forMs: 3500 });
  for (const value of "ab") await source.write("t", value);
  expect((await world.settle(run)).stderr).toContain("recreated during this run");
  await world.settle(producer.commit());
  await source.succeed("backup /b");
  await target.succeed("restore /b");
  expect(await target.values("t")).toBe("a b");
});
