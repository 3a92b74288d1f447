import { expect, test } from "vitest";
import { everyNth, IS_FULL } from "../test/support/harness/iterations.ts";
import { diagnose } from "../src/admin/doctor/diagnose.ts";
import { surveyCluster } from "../src/admin/health/survey.ts";
import { verifyReplicas } from "../src/admin/verify/verify.ts";
import {
  encodeJson,
  MANIFEST,
  partitionDirectory,
  recordFilePath,
  requireManifest,
} from "../src/disaster-recovery/backup/format/manifest.ts";
import { withZooKeeper } from "../src/cli/kafka/with-zookeeper.ts";
import { writeFileSync } from "../src/host/durable-file.ts";
import { fetchPartition } from "../src/kafka/client/fetch/fetch-partition.ts";
import { batchBaseOffset, batchIsTransactional } from "../src/kafka/records/batch.ts";
import { buildBatch } from "../src/kafka/records/build.ts";
import { readEndTxnMarker } from "../src/kafka/records/control.ts";
import { crc32c } from "../src/kafka/records/crc.ts";
import { readBackupRecord, reportBackups } from "../src/kafka/znodes/backup.ts";
import type { Step } from "../src/kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../src/kafka/znodes/zookeeper-session.ts";
import { interruptEverywhere } from "./keep-offsets/interruptions.ts";
import { OffsetsSite } from "./keep-offsets/site.ts";
import { backUpSource, commit, contentOf, create, EXPECTED, LEDGER, usedTarget, write } from "./keep-offsets/story.ts";
import { copyDisk, restoreDisk } from "./operators/disk-copy.ts";
import { recover } from "./operators/recover.ts";

const backup = await backUpSource();

async function stoppedTarget(size: number, from = backup): Promise<OffsetsSite> {
  const site = await usedTarget(size, from);
  await site.stop();
  return site;
}

async function restored(size: number, options = {}, from = backup): Promise<OffsetsSite> {
  const site = await stoppedTarget(size, from);
  await site.restore(options);
  await site.start();
  return site;
}

async function alter({ world, admin }: OffsetsSite, topic: string, configs: Record<string, string>): Promise<void> {
  const changes = Object.entries(configs).map(([name, value]) => ({ kind: "set", name, value }) as const);
  expect(await world.settle(admin.cluster.alterConfigs({ type: "topic", name: topic }, changes))).toMatchObject({
    code: 0,
  });
}

/** Broker 1 copies everything again, and all brokers then scrub and recover their logs. */
async function expectNoDamage(site: OffsetsSite): Promise<void> {
  const { cluster, world } = site;
  restoreDisk(cluster.node(1), []);
  await world.run({ forMs: 4000 });
  await site.start();
  await world.run({ forMs: 15_000 });
  const logs = cluster.brokerIds.flatMap((id) => cluster.running(id).partitions.map(({ log }) => log));
  expect(logs.filter(({ hasOpenGaps }) => hasOpenGaps).map(({ name }) => name)).toEqual([]);
  site.crash("kill");
  await site.start();
  const verified = await world.settle(verifyReplicas(site.admin, { topic: undefined, onProgress: () => undefined }));
  expect(verified.verdict).toBe("equal");
  const target = { bootstrap: [{ host: "kafka1", port: 9092 }] };
  const facts = await world.settle(surveyCluster(site.admin.client.host, target, { timeoutMs: 2000, thorough: true }));
  const findings = diagnose({ nodes: [], cluster: facts }).flatMap((check) => check.findings);
  expect(findings.filter(({ severity }) => severity === "problem")).toEqual([]);
  expect(site.alarms).toEqual([]);
}

test("records, ends and groups come back beside the cluster's own, and no gap is taken for damage", async () => {
  const site = await restored(3);
  expect(await contentOf(site)).toEqual(EXPECTED);
  await expectNoDamage(site);
  expect(await contentOf(site)).toEqual(EXPECTED);
  await write(site, "events", "next", 1);
  expect(await site.read("events", 1)).toBe("2..3 2=next");
});

test("a backup of a restored cluster restores the same offsets into one that has never had a group", async () => {
  const first = await restored(1);
  restoreDisk(first.operator, []);
  await first.backUp();
  const second = new OffsetsSite(1, 3);
  restoreDisk(second.operator, await first.backUp());
  await second.start();
  await second.stop();
  await second.restore();
  await second.start();
  expect(await contentOf(second)).toEqual(EXPECTED);
});

test.runIf(IS_FULL)("gaps may be wider than a segment's index can count", async () => {
  const site = await stoppedTarget(3);
  const { disk } = site.operator.start();
  const manifest = await site.world.settle(requireManifest(disk, "/backup"));
  const copy = manifest.topics.find(({ name }) => name === "events");
  const record = { key: null, value: Buffer.from("far"), timestamp: 1 };
  const bytes = Buffer.concat([3e9, 9e9].map((baseOffset) => buildBatch([record], { baseOffset })));
  const file = { offset: 0, bytes: bytes.length, records: 2, crc32c: crc32c(bytes) };
  Object.assign(copy.partitions[0], { next: 2e10, files: [file], last: { offset: 9e9, bytes: bytes.length / 2 } });
  writeFileSync(disk, recordFilePath(partitionDirectory("/backup", copy, 0), file), bytes);
  writeFileSync(disk, `/backup/${MANIFEST}`, encodeJson(manifest));
  await site.restore();
  await site.start();
  await expectNoDamage(site);
  expect(await site.read("events")).toBe("2..20000000000 3000000000=far 9000000000=far");
});

test("the cleaner and retention keep a partition's end", async () => {
  const site = await restored(1);
  await alter(site, "ledger", { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" });
  await write(site, "ledger", "c1");
  await site.world.run({ forMs: 35_000 });
  expect(await site.read("ledger")).toBe("0..11 4=b1 6=a2 10=c1");
  const expiring = await restored(1);
  await alter(expiring, "ledger", { "retention.ms": "1" });
  await expiring.world.run({ forMs: 35_000 });
  expect(await expiring.read("ledger")).toBe("10..10");
  expect([...site.alarms, ...expiring.alarms]).toEqual([]);
});

test("--skip-deleted and --until cut inside a batch, and a group stays within the partition", async () => {
  const site = await restored(1, { topics: ["events"], skipDeleted: true, untilMs: 2 });
  expect([await site.read("events"), await site.offsets("readers")]).toEqual(["2..3 2=t2", "events-0@3"]);
});

test("a repeated run changes nothing, unless its topic has been deleted", async () => {
  const options = { topics: ["ledger"], newName: "drill" };
  const site = await restored(1, options);
  await write(site, "drill", "new");
  await site.stop();
  expect((await site.restore(options)).kind).toBe("nothing");
  await expect(site.restore({ ...options, keepRecords: true })).rejects.toThrow("drill-0 has or had records");
  await site.start();
  expect(await site.read("drill")).toContain("10=new");
  await site.world.settle(site.admin.cluster.deleteTopics(["drill"]));
  await site.world.run({ forMs: 1000 });
  await create(site, "drill");
  await site.stop();
  await site.restore(options);
  await site.start();
  expect([await site.read("drill"), await site.offsets("readers")]).toEqual([LEDGER, "events-0@0"]);
});

test("a partition that ended in a marker ends in one again", async () => {
  const { world, admin } = await restored(1);
  const query = { topic: "ledger", partition: 0, offset: 7, bytesMax: 1000, readCommitted: true, channel: "test" };
  const { bytes } = await world.settle(fetchPartition(admin.client, query));
  expect([batchBaseOffset(bytes, 0), batchIsTransactional(bytes, 0)]).toEqual([9, true]);
  expect(readEndTxnMarker(bytes, 0, bytes.length)).toMatchObject({ committed: true });
});

test("a repeated run is refused if it has other groups or users, or if a partition has been lost", async () => {
  const site = await restored(1);
  await site.stop();
  for (const change of [
    ({ topics }) => topics[0].groups[0].offset++,
    ({ users }) => users.push({ name: "alice", copied: false }),
  ]) {
    const { disk } = site.operator.start();
    const manifest = await site.world.settle(requireManifest(disk, "/backup"));
    change(manifest);
    writeFileSync(disk, `/backup/${MANIFEST}`, encodeJson(manifest));
    await expect(site.restore()).rejects.toThrow(/has or had records.*--metadata-only/s);
    restoreDisk(site.operator, backup);
  }
  expect((await site.restore()).kind).toBe("nothing");
  const broker = site.cluster.node(1);
  restoreDisk(
    broker,
    copyDisk(broker).filter(({ path }) => !path.includes("ledger-0")),
  );
  await expect(site.restore()).rejects.toThrow("has or had records");
  await site.restore({ topics: ["ledger"] });
  await site.start();
  expect(await site.read("ledger")).toBe(LEDGER);
});

test("the plan warns of a min.insync.replicas above a topic's replicas", async () => {
  const site = await usedTarget(1, backup);
  const change = { kind: "set", name: "min.insync.replicas", value: "2" } as const;
  await site.world.settle(site.admin.cluster.alterConfigs({ type: "broker", name: "" }, [change]));
  await site.stop();
  expect((await site.restore()).warnings.join("\n")).toContain("Topic ledger: min.insync.replicas=2 exceeds its 1");
});

test("records, surplus partitions and a small disk are refused before anything is written", async () => {
  const site = await usedTarget(1, backup);
  await write(site, "events", "live");
  await create(site, "ledger", 2);
  await site.stop();
  const before = site.cluster.machines.map(copyDisk);
  await expect(site.restore({}, "kill")).rejects.toThrow(/--as.*events-0 has or had records.*ledger has 2 partitions/s);
  const { disk } = site.cluster.node(1);
  disk.options.capacityBytes = disk.files.usedBytes + 10_000;
  await expect(site.restore({ topics: ["ledger"], newName: "other" }, "kill")).rejects.toThrow(
    /on kafka1 needs 32 KiB/,
  );
  expect(site.cluster.machines.map(copyDisk)).toEqual(before);
  disk.options.capacityBytes += 100_000;
  await site.restore({ topics: ["ledger"], newName: "other" });
  await site.start();
  expect(await site.read("other")).toBe(LEDGER);
});

test("a cluster that has never run is refused until it has been started once", async () => {
  const site = new OffsetsSite(1, 2);
  restoreDisk(site.operator, backup);
  await expect(site.restore()).rejects.toThrow("Start the cluster once");
  await site.start();
  await site.stop();
  expect((await site.restore()).kind).toBe("restore");
});

test("a restore that lacks a member or a broker is refused, and succeeds with all of them", async () => {
  const site = await stoppedTarget(3);
  const { machines, members, brokers } = site.cluster;
  for (const absent of [[members[0]], [brokers[0]], members, brokers]) {
    const present = machines.filter((node) => !absent.includes(node));
    await expect(site.world.settle(site.beginRestore({}, present))).rejects.toThrow("disks of all brokers and members");
  }
  expect((await site.restore()).kind).toBe("restore");
});

test("a cluster without ZooKeeper's data is refused until it has been recovered", async () => {
  const site = await stoppedTarget(1);
  restoreDisk(site.cluster.members[0], []);
  await expect(site.restore()).rejects.toThrow("Run odradek recover first");
  await recover(site, { leavesStopped: true });
  await site.restore();
  await site.start();
  expect(await site.read("ledger")).toBe(LEDGER);
});

test("after a disk error no broker starts, and the next run copies only what is missing", async () => {
  const site = await stoppedTarget(3);
  const { disk } = site.cluster.node(2);
  disk.inject = ({ operation, path }) => (operation === "write" && path.includes("ledger-0") ? "ENOSPC" : undefined);
  await expect(site.restore({}, "kill")).rejects.toMatchObject({ code: "ENOSPC" });
  disk.inject = undefined;
  site.launch();
  await site.world.run({ until: () => site.cluster.brokers.every(({ up }) => !up), withinMs: 60_000 });
  await site.stop();
  expect((await site.restore()).steps.join("\n")).toContain("on broker 1. An earlier run has copied 3 of them.");
  await site.start();
  expect(await contentOf(site)).toEqual(EXPECTED);
});

test("groups are added to a cluster that was killed with a replica of the offsets topic behind", async () => {
  const site = await usedTarget(3, backup);
  site.cluster.node(1).kill();
  await site.world.run({ forMs: 4000 });
  await commit(site, "later", "own", 1);
  site.crash("kill");
  await site.restore({}, "kill");
  await site.start();
  expect([await contentOf(site), await site.offsets("later")]).toEqual([EXPECTED, "own-0@1"]);
  await expectNoDamage(site);
});

test.each(
  everyNth(2, [
    [1, "kill", 31],
    [3, "powerLoss", 97],
  ] as const),
)("a restore onto %i servers can be run again after a %s", async (size, how, stride) => {
  expect(await interruptEverywhere(size, backup, how, stride)).toBeGreaterThan(4);
});

test("backups from before the restore no longer count", async () => {
  const site = await usedTarget(1, backup);
  const connect = `${site.cluster.members[0]!.name}:2181/kafka`;
  const run = <T>(step: Step<T>) =>
    site.world.settle(
      withZooKeeper(connect, 5000, site.admin.client.host, (client) => new ZooKeeperSession(client).run(step)),
    );
  await run(reportBackups({ nowMs: 1, maxAgeMs: 1000, hasRemote: true, completeMs: { local: 2, remote: 2 } }));
  await site.stop();
  await site.restore();
  await site.start();
  const none = { expectedSinceMs: 2, lastCompleteMs: undefined };
  expect(await run(readBackupRecord())).toMatchObject({ local: none, remote: none });
});
