// @tier release
import { expect, test } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { deletePartitionRecords } from "../../admin/partitions.ts";
import { withZooKeeper } from "../../cli/kafka/with-zookeeper.ts";
import { doctor } from "../../cli/odradek/health/doctor.ts";
import { status } from "../../cli/odradek/health/status.ts";
import { clusterStatus } from "../../run/local-cluster/status.ts";
import { readBackupRecord, reportBackups } from "../../kafka/znodes/backup.ts";
import { paths } from "../../kafka/znodes/paths.ts";
import { exists, sendOne, setData, type Step } from "../../kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../../kafka/znodes/zookeeper-session.ts";
import { prepareMetrics } from "../../lib/metrics.ts";

const SCHEDULED = "backup /backup --zookeeper zookeeper:2181 --max-age 10s --timeout 2s";
const STOP = "backup --stop-monitoring";

async function scene() {
  const clusters = await backupClusters({ settings: ["offsets.topic.replication.factor=1"] });
  const { brokers, world, source } = clusters;
  const { host } = brokers.clientNode;
  await source.succeed("topics create t");
  await source.write("t", "a b");
  const ask = async (command: typeof doctor, json = false) => {
    const io = new PrintedIo(host);
    expect(await world.settle(command({ dir: "/nowhere", timeout: 2000, bootstrap: "kafka1", json }, io))).toBe(0);
    return json ? JSON.parse(io.stdout) : io.stdout;
  };
  const begin = <T>(step: Step<T>) =>
    withZooKeeper("zookeeper:2181", 5000, host, (client) => new ZooKeeperSession(client).run(step));
  return {
    ...clusters,
    host,
    ask,
    begin,
    run: <T>(step: Step<T>) => world.settle(begin(step)),
    ages: async () => (await ask(status, true)).backup,
    warnings: async () =>
      (await ask(doctor, true)).findings.filter(({ check }) => check === "backups").map(({ code }) => code),
    metrics: async () => {
      const families = brokers.broker(1).families.filter(({ name }) => name.startsWith("odradek_backup"));
      await world.settle(prepareMetrics(families));
      return families.flatMap((family) => [...family.lines()]);
    },
  };
}

test("a backup is expected from the first run with --max-age until --stop-monitoring", async () => {
  const { world, host, source, ask, ages, warnings, metrics } = await scene();
  const everything = async () =>
    JSON.stringify([
      await ask(status),
      await ask(status, true),
      await ask(doctor),
      await ask(doctor, true),
      await metrics(),
    ]);
  await source.succeed("backup /backup --zookeeper zookeeper:2181");
  expect(await everything()).not.toMatch(/backup/i);

  await source.succeed(SCHEDULED);
  const fresh = await ages();
  expect(fresh).toMatchObject({ maxAgeMs: 10_000, local: { overdue: false }, remote: null });
  expect((await source.succeed("backup /backup --check")).stdout).toContain(fresh.local.lastComplete);
  expect(await ask(doctor)).toMatch(/^Backups +last complete backup: .* old$[^]*^ok +Backups$/m);
  const startedMs = Date.parse(fresh.local.lastComplete);
  expect(await metrics()).toEqual([
    "odradek_backup_max_age_seconds 10",
    `odradek_backup_last_complete_timestamp_seconds{copy="local"} ${startedMs / 1000}`,
    `odradek_backup_deadline_timestamp_seconds{copy="local"} ${(startedMs + 10_000) / 1000}`,
    `odradek_backup_whole_cut_timestamp_seconds ${startedMs / 1000}`,
    `odradek_backup_whole_cut_deadline_timestamp_seconds ${(startedMs + 10_000) / 1000}`,
    "odradek_backup_held_topics 0",
    "odradek_backup_gap_topics 0",
  ]);

  await world.run({ forMs: 10_000 });
  await source.succeed("backup /other --zookeeper zookeeper:2181");
  expect(await ask(status)).toMatch(/last complete backup: 1\d\S* seconds old, overdue \(the limit is 10 seconds\)/);
  expect(await warnings()).toEqual(["backup-overdue"]);
  expect(await ask(doctor)).toContain("odradek backup --stop-monitoring");
  const node = { id: 1, kafka: { host: "kafka1", port: 9092 }, zookeeper: { host: "zookeeper", port: 2181 } };
  expect(await world.settle(clusterStatus(host, [node], {}))).toMatchObject({
    healthy: true,
    backup: { local: { overdue: true } },
  });
  await source.succeed(SCHEDULED);
  expect(await warnings()).toEqual([]);

  expect((await source.succeed(STOP)).stdout).toContain("no longer expects backups");
  expect(await everything()).not.toMatch(/backup/i);
  expect(JSON.parse((await source.succeed(`${STOP} --json`)).stdout)).toEqual({ ok: true, wasMonitored: false });
});

test("after a restore, backups of the empty cluster do not count, even if their upload ends later", async () => {
  const { host, source, target, run, ages } = await scene();
  await target.succeed("topics create lost");
  await target.succeed("backup /lost");
  const nowMs = host.clock.wallMs();
  const reportEmpty = () =>
    run(reportBackups({ nowMs, maxAgeMs: 60_000, hasRemote: true, completeMs: { local: nowMs, remote: nowMs } }));
  const restore = "restore /lost --zookeeper zookeeper:2181";
  await reportEmpty();
  await source.succeed(`${restore} --dry-run`);
  expect((await ages()).remote.lastComplete).not.toBeNull();
  await source.succeed(restore);
  await reportEmpty();
  expect(await ages()).toMatchObject({ local: { lastComplete: null }, remote: { lastComplete: null } });
  await source.succeed(SCHEDULED);
  await source.succeed(restore);
  expect((await ages()).local.lastComplete).not.toBeNull();
});

test("status, the doctor and the metrics show a hold until the run after its release", async () => {
  const { source, ask, ages, warnings, metrics } = await scene();
  const pruning = `${SCHEDULED} --keep 1d`;
  for (const policy of ["compact", "delete"]) {
    await source.succeed(`topics alter t --set cleanup.policy=${policy}`);
    await source.succeed(pruning);
  }
  expect(await ask(status)).toContain("held records in the backup: 1 topic (t)");
  expect((await ages()).held).toEqual({ count: 1, topics: ["t"] });
  expect(await warnings()).toEqual(["backup-records-held"]);
  expect(await metrics()).toContain("odradek_backup_held_topics 1");
  await source.succeed(SCHEDULED);
  expect((await ages()).held, "after a run without --keep").toEqual({ count: 1, topics: ["t"] });
  expect(await metrics()).toContain("odradek_backup_held_topics 1");
  await source.succeed("backup /backup --release --topic t");
  await source.succeed(pruning);
  expect([(await ages()).held, await warnings()]).toEqual([undefined, []]);
  expect(await metrics()).toContain("odradek_backup_held_topics 0");
});

test("status, the doctor and the metrics show a gap for a week, or until the run after its release", async () => {
  const { source, world, operator, ask, ages, warnings, metrics } = await scene();
  const missRecords = async (topic: string) => {
    await source.write(topic, "x y");
    await world.settle(deletePartitionRecords(source.admin.client, [{ topic, partition: 0, offset: -1 }], 5000));
    await source.succeed(SCHEDULED);
  };
  await source.succeed("topics create job-sum-repartition");
  await source.succeed(SCHEDULED);
  await missRecords("job-sum-repartition");
  expect(await warnings()).toEqual([]);

  await missRecords("t");
  expect(await ask(status)).toContain("gaps in the backup: 1 topic (t)");
  expect(await warnings()).toEqual(["backup-has-gaps"]);
  expect(await metrics()).toContain("odradek_backup_gap_topics 1");
  await source.succeed("backup /backup --release --topic t");
  await source.succeed(SCHEDULED);
  expect(await metrics()).toContain("odradek_backup_gap_topics 0");

  await missRecords("t");
  for (const [days, gaps] of [
    [6, { count: 1, topics: ["t"] }],
    [1, undefined],
  ] as const) {
    operator.clock.step(days * 86_400_000);
    await source.succeed(SCHEDULED);
    expect((await ages()).gaps).toEqual(gaps);
  }
  expect((await source.succeed("backup /backup --check")).stderr).toContain("deleted before they were backed up");
});

test("the znode names few of many held topics, and a run that fails early keeps them", async () => {
  const { source, put, run, ask } = await scene();
  const heldTopics = Array.from({ length: 10_000 }, (_, index) => `t${index}`);
  await run(reportBackups({ nowMs: 0, maxAgeMs: 1, hasRemote: false, heldTopics }));
  put("/backup/backup.json", "damaged");
  expect((await source.odradek(SCHEDULED)).code).not.toBe(0);
  expect(await ask(status)).toContain("t8, t9 and 9990 more)");
});

test("the doctor warns if a compacted topic's tombstones may not last until the next run", async () => {
  const { source, ask, warnings } = await scene();
  await source.succeed(SCHEDULED);
  const warningsWith = async (config: string) => {
    await source.succeed(`topics alter t --set ${config}`);
    return warnings();
  };
  expect(await warningsWith("delete.retention.ms=9000")).toEqual([]);
  expect(await warningsWith("cleanup.policy=compact")).toEqual(["backup-misses-tombstones"]);
  expect(await warningsWith(/delete\.retention\.ms=\d+/.exec(await ask(doctor))[0])).toEqual([]);
  expect(await warningsWith("delete.retention.ms=0 --set min.compaction.lag.ms=10000")).toEqual([]);

  // The internal topics are compacted too, but are not backed up.
  await source.commit("g", "t", 1);
  await source.succeed(`${SCHEDULED} --max-age 8d`);
  expect(await warningsWith("cleanup.policy=delete")).toEqual([]);
});

test("an incomplete run does not advance the time", async () => {
  const { source, run } = await scene();
  await source.succeed(SCHEDULED);
  const before = await run(readBackupRecord());
  await source.openTransaction("t", "open");
  await source.write("t", "c");
  expect(await source.odradek(SCHEDULED)).toMatchObject({ code: 1 });
  expect(await run(readBackupRecord())).toEqual(before);
});

test("a backup that never completes becomes overdue, however often it is tried", async () => {
  const { world, source, put, ask, warnings, metrics } = await scene();
  put("/backup/manifest.json", "damaged");
  for (const expected of [[], ["backup-overdue"]]) {
    expect((await source.odradek(SCHEDULED)).code).not.toBe(0);
    await world.run({ forMs: 6000 });
    expect(await warnings()).toEqual(expected);
  }
  expect(await ask(status)).toContain("last complete backup: none yet, overdue");
  expect(await metrics()).toEqual(["max_age", "deadline", "held", "gap"].map((part) => expect.stringContaining(part)));
});

test("a run that reaches no broker starts the expectation, but changes no existing one", async () => {
  const { brokers, source, run } = await scene();
  brokers.kill(1);
  for (const line of [SCHEDULED, `${SCHEDULED} --max-age 1d`]) {
    expect((await source.odradek(line)).code).not.toBe(0);
    expect(await run(readBackupRecord())).toMatchObject({ maxAgeMs: 10_000, local: { lastCompleteMs: undefined } });
  }
});

test("a remote copy is expected from when it was added, and until it is left out", async () => {
  const { world, host, source, run, ages, warnings } = await scene();
  for (const [hasRemote, expected] of [
    [false, []],
    [true, []],
    [true, ["backup-remote-overdue"]],
  ] as const) {
    const nowMs = host.clock.wallMs();
    await run(reportBackups({ nowMs, maxAgeMs: 5000, hasRemote, completeMs: { local: nowMs } }));
    expect(await warnings()).toEqual(expected);
    await world.run({ forMs: 6000 });
  }
  await source.succeed(SCHEDULED);
  expect((await ages()).remote).toBeNull();
});

test("reports at the same moment keep each other's times", async () => {
  const { world, begin, run } = await scene();
  const report = (completeMs) => begin(reportBackups({ nowMs: 0, maxAgeMs: 1, hasRemote: true, completeMs }));
  for (const ms of [1, 2, 3]) {
    await world.settle(Promise.all([report({ local: ms }), report({ remote: ms })]));
    expect(await run(readBackupRecord())).toMatchObject({
      local: { lastCompleteMs: ms },
      remote: { lastCompleteMs: ms },
    });
  }
});

test("without the cluster's own ZooKeeper, the backup is taken, and the run fails", async () => {
  const { source, target, run } = await scene();
  for (const [flags, reason] of [
    [" --zookeeper zookeeper:1", "no ZooKeeper member"],
    [" --zookeeper zookeeper:2181", "but the brokers are of"],
  ]) {
    const { code, stdout, stderr } = await target.odradek(`backup /target --max-age 1h --timeout 2s${flags}`);
    expect(code).toBe(1);
    expect(stderr).toMatch(new RegExp(`Failed to record the backup's age: .*${reason}`));
    expect(stdout).not.toContain("incomplete");
    await target.succeed("backup /target --check");
  }
  expect(await run(readBackupRecord())).toBeUndefined();
  await source.succeed(SCHEDULED);
  expect((await target.odradek(`${STOP} --zookeeper zookeeper:2181`)).code).toBe("ERR_ZOOKEEPER");
  await target.succeed("backup /target --max-age 1h");
  expect(await run(readBackupRecord())).toMatchObject({ maxAgeMs: 10_000 });
});

test("options that would have no effect, or a misleading one, are refused", async () => {
  const { source } = await scene();
  const refusals = {
    [`${SCHEDULED} --topic t`]: "cannot be used with",
    [`${SCHEDULED} --check`]: "cannot be used with",
    "backup /backup --max-age 3": "unit",
    [`${STOP} --max-age 1h`]: "cannot be used with",
    [`${STOP} /backup`]: "takes no directory",
    "backup /backup --max-age 1h --without-zookeeper": "cannot be used with",
    backup: "missing required argument 'directory'",
  };
  for (const [line, text] of Object.entries(refusals))
    expect(await source.odradek(line)).toMatchObject({
      code: expect.stringMatching(/usage/i),
      stderr: expect.stringContaining(text),
    });
});

test("a malformed znode is only a warning, and the next run replaces it", async () => {
  const { brokers, source, run, ages, warnings, metrics } = await scene();
  await source.succeed(SCHEDULED);
  const withValues = (age, since) => JSON.stringify({ max_age_ms: age, local: { expected_since: since } });
  for (const text of ["", "{", "[]", withValues(-1, "2026-01-01"), withValues(1, "soon")]) {
    await run(sendOne(setData(paths.backup, Buffer.from(text))));
    expect([await ages(), await warnings(), await metrics()]).toEqual([undefined, ["backup-age-unknown"], []]);
  }
  await brokers.stop(1);
  await brokers.start(1);
  await source.succeed(SCHEDULED);
  expect(await warnings()).toEqual([]);
});

test("the metrics outlast an outage of ZooKeeper, and are renewed in the broker's next session", async () => {
  const { brokers, world, source, run, metrics } = await scene();
  const sessionOfBroker = async () => (await run(sendOne(exists(paths.broker(1))))).stat?.ephemeralOwner;
  await source.succeed(SCHEDULED);
  const before = await metrics();
  world.net.partition([brokers.node(1)], [brokers.zookeeperNode]);
  expect(await metrics()).toEqual(before);
  await world.run({ forMs: 20_000 });
  expect(await sessionOfBroker()).toBeUndefined();
  expect(await metrics()).toEqual(before);
  await run(reportBackups({ nowMs: 0, maxAgeMs: 60_000, hasRemote: false }));
  world.net.heal();
  await world.run({ forMs: 20_000 });
  expect(await metrics()).toContain("odradek_backup_max_age_seconds 60");
});
