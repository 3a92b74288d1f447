import { expect, test } from "vitest";
import { diagnose } from "../src/admin/doctor/diagnose.ts";
import { surveyCluster } from "../src/admin/health/survey.ts";
import { verifyReplicas } from "../src/admin/verify/verify.ts";
import { withZooKeeper } from "../src/cli/kafka/with-zookeeper.ts";
import { readBackupRecord, reportBackups } from "../src/kafka/znodes/backup.ts";
import type { Step } from "../src/kafka/znodes/requests.ts";
import { ZooKeeperSession } from "../src/kafka/znodes/zookeeper-session.ts";
import { OffsetsSite } from "./keep-offsets/site.ts";
import { backUpSource, contentOf, EXPECTED, usedTarget, write } from "./keep-offsets/story.ts";
import { restoreDisk } from "./operators/disk-copy.ts";

const backup = await backUpSource();

async function restored(size: number, offsetGap: number): Promise<OffsetsSite> {
  const site = await usedTarget(size, backup);
  await site.restore({ offsetGap, skipDeleted: false });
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
  const site = await restored(3, 1_000_000_000);
  const expected = {
    ...EXPECTED,
    ledger: "0..1000000010 2=a1 4=b1 6=a2",
    trimmed: "0..1000000005 1=t1 2=t2 3=t3 4=t4",
    emptied: "2..1000000002",
    unused: "0..1000000000",
  };
  expect(await contentOf(site)).toEqual(expected);
  await expectNoDamage(site);
  // A broker that is killed may forget a log's start, below which there is no record here.
  expect(await contentOf(site)).toEqual({ ...expected, emptied: expect.stringMatching(/^[02]..1000000002$/) });
  await write(site, "events", "next", 1);
  expect(await site.read("events", 1)).toContain("..1000000003 1000000002=next");
});

test("a backup of a restored cluster restores the same offsets into one that has never had a group", async () => {
  const first = await restored(1, 0);
  restoreDisk(first.operator, []);
  await first.backUp();
  const second = new OffsetsSite(1, 3);
  restoreDisk(second.operator, await first.backUp());
  await second.start();
  await second.restore({ offsetGap: 0 });
  expect(await contentOf(second)).toEqual(EXPECTED);
});

test("the cleaner and retention keep a partition's end", async () => {
  const site = await restored(1, 0);
  await alter(site, "ledger", { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" });
  await write(site, "ledger", "c1");
  await site.world.run({ forMs: 35_000 });
  expect(await site.read("ledger")).toBe("0..11 4=b1 6=a2 10=c1");
  const expiring = await restored(1, 0);
  await alter(expiring, "ledger", { "retention.ms": "1" });
  await expiring.world.run({ forMs: 35_000 });
  expect(await expiring.read("ledger")).toBe("10..10");
  expect([...site.alarms, ...expiring.alarms]).toEqual([]);
});

test("backups from before the restore no longer count", async () => {
  const site = await usedTarget(1, backup);
  const connect = `${site.cluster.members[0]!.name}:2181/kafka`;
  const inZooKeeper = <T>(step: Step<T>) =>
    withZooKeeper(connect, 5000, site.admin.client.host, (client) => new ZooKeeperSession(client).run(step));
  const run = <T>(step: Step<T>) => site.world.settle(inZooKeeper(step));
  await run(reportBackups({ nowMs: 1, maxAgeMs: 1000, hasRemote: true, completeMs: { local: 2, remote: 2 } }));
  await site.restore({ zookeeper: { run: inZooKeeper } });
  const none = { expectedSinceMs: 2, lastCompleteMs: undefined };
  expect(await run(readBackupRecord())).toMatchObject({ local: none, remote: none });
});
