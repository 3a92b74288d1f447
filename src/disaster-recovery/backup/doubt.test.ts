// @tier gate
import { expect, onTestFinished, test, vi } from "vitest";
import { PrintedIo } from "../../../test/support/commands/admin-io.ts";
import { backupClusters } from "../../../test/support/simulated/backup-clusters.ts";
import { doctor } from "../../cli/odradek/health/doctor.ts";
import { status } from "../../cli/odradek/health/status.ts";
import * as pauses from "../../kafka/client/admin/transaction-pause.ts";
import { readBackupRecord, reportBackups } from "../../kafka/znodes/backup.ts";
import { prepareMetrics } from "../../lib/metrics.ts";

const WHOLE = "/b --whole-transactions";
const MONITORED = " --zookeeper zookeeper:2181 --max-age 1m";

/** Topic payments has a transaction, and the compacted topic prices has a key that is replaced all the time. */
async function withPrices(configs = "") {
  const clusters = await backupClusters({ settings: ["log.cleaner.backoff.ms=200"] });
  const { source, world } = clusters;
  const compacted =
    "--config cleanup.policy=compact --config segment.bytes=3000 --config min.cleanable.dirty.ratio=0.01";
  await source.succeed(`topics create prices --partitions 1 ${compacted}${configs}`);
  await source.succeed("topics create payments --partitions 1");
  const commit = async (topic: string, value: string) =>
    world.settle((await source.openTransaction(topic, value, value)).commit());
  const replace = async () => {
    for (let count = 0; count < 3; count++) await source.write("prices", "x".repeat(2000));
    await world.run({ forMs: 500 });
  };
  const backUpWhileCompacting = async (flags = "") => {
    await replace();
    const running = source.begin(`backup ${WHOLE} --throttle 1K${flags}`);
    await world.run({ forMs: 1000 });
    await replace();
    return (await world.settle(running)).stdout;
  };
  await commit("payments", "a");
  await replace();
  await source.succeed(`backup ${WHOLE}`);
  return { ...clusters, commit, backUpWhileCompacting };
}

test("a compacted topic without transactions does not send a restore back to an earlier run", async () => {
  const { target, commit, backUpWhileCompacting } = await withPrices();
  await commit("payments", "b");
  expect(await backUpWhileCompacting()).toContain("transactions are whole");
  expect((await target.succeed(`restore ${WHOLE}`)).stderr).not.toContain("leaves behind");
  expect(await target.values("payments")).toBe("a b");
});

test("a marker casts doubt in later runs too, and the restore says what it leaves behind", async () => {
  const { target, commit, backUpWhileCompacting } = await withPrices();
  // Compaction removes this record before any run sees it.
  await commit("prices", "x");
  for (const value of ["b", "c"]) {
    await commit("payments", value);
    expect(await backUpWhileCompacting()).toContain("compaction may have removed records of prices-0");
  }
  const { stderr } = await target.succeed(`restore ${WHOLE} --dry-run`);
  expect(stderr).toMatch(/leaves behind \d records of prices, 2 records of payments\. .*compaction may have/);
  expect((await target.succeed(`restore ${WHOLE} --topic payments`)).stderr).toContain("behind 2 records of payments.");
  expect(await target.values("payments")).toBe("a");
});

test("a partition whose markers may be gone casts doubt", async () => {
  const { backUpWhileCompacting } = await withPrices(" --config delete.retention.ms=100");
  expect(await backUpWhileCompacting()).toContain("compaction may have removed records of prices-0");
});

test("status, the doctor and the metrics show the age of the last whole cut", async () => {
  const { source, world, brokers, commit, backUpWhileCompacting } = await withPrices();
  const { host } = brokers.clientNode;
  const ask = async (command: typeof doctor, json = false) => {
    const io = new PrintedIo(host);
    await world.settle(command({ dir: "/nowhere", timeout: 2000, bootstrap: "kafka1", json }, io));
    return json ? JSON.parse(io.stdout) : io.stdout;
  };
  const ages = async () => (await ask(status, true)).backup;
  const warnings = async () =>
    (await ask(doctor, true)).findings.filter(({ check }) => check === "backups").map(({ code }) => code);
  const run = () => source.succeed(`backup ${WHOLE}${MONITORED}`);
  await run();
  const { local, wholeCut } = await ages();
  expect(wholeCut).toMatchObject({ lastComplete: local.lastComplete, overdue: false });

  await world.run({ forMs: 60_000 });
  expect(await warnings()).toEqual(["backup-overdue"]);
  await commit("prices", "x");
  await backUpWhileCompacting(MONITORED);
  // A deploy renews the expectation, and knows nothing of cuts.
  await source.inZooKeeper(reportBackups({ nowMs: host.clock.wallMs(), maxAgeMs: 60_000, hasRemote: false }));
  expect(await ages()).toMatchObject({
    local: { overdue: false },
    wholeCut: { lastComplete: wholeCut.lastComplete, overdue: true },
  });
  expect(await ask(status)).toMatch(/last cut with whole transactions: .* old, overdue/);
  expect(await warnings()).toEqual(["backup-whole-cut-overdue"]);
  const families = brokers.broker(1).families.filter(({ name }) => name.startsWith("odradek_backup"));
  await world.settle(prepareMetrics(families));
  const cutMs = Date.parse(wholeCut.lastComplete);
  expect(families.flatMap((family) => [...family.lines()]).filter((line) => line.includes("whole"))).toEqual([
    `odradek_backup_whole_cut_timestamp_seconds ${cutMs / 1000}`,
    `odradek_backup_whole_cut_deadline_timestamp_seconds ${(cutMs + 60_000) / 1000}`,
  ]);

  await run();
  expect(await warnings()).toEqual([]);
  await source.succeed(`backup /b --no-whole-transactions${MONITORED}`);
  expect(await ages()).not.toHaveProperty("wholeCut");
});

test("a quiet run is whole on brokers that cannot pause transactions, but no whole cuts are expected of them", async () => {
  const { source, commit } = await withPrices();
  const run = async () => {
    await commit("payments", "b");
    expect((await source.succeed(`backup /b${MONITORED}`)).stdout).toContain("transactions are whole");
    return source.inZooKeeper(readBackupRecord());
  };
  expect((await run())?.wholeCut).toBeDefined();
  const spy = vi
    .spyOn(pauses, "sendPause")
    .mockResolvedValue({ broker: 1, outcome: "unsupported", partitions: [], openProducers: [] });
  onTestFinished(() => spy.mockRestore());
  expect(await run()).toMatchObject({ local: { lastCompleteMs: expect.any(Number) }, wholeCut: undefined });
});
