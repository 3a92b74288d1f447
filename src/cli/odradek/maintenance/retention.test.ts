import { Command } from "commander";
import { expect, test } from "vitest";
import { AclCluster } from "../../../../test/support/clusters/acl-cluster.ts";
import { PrintedIo } from "../../../../test/support/commands/admin-io.ts";
import { outcomeOf } from "../../../../test/support/requests/authorization-table.ts";
import { consentToLoss } from "../../../../test/support/simulated/consent.ts";
import { SimulatedBrokers } from "../../../../test/support/simulated/simulated-brokers.ts";
import { adminOf } from "../../../admin/admin.ts";
import { restoreIdOf } from "../../../kafka/marks/marks.ts";
import { resumeTopics } from "../../../admin/retention/resume.ts";
import { resumedSettings } from "../../../admin/retention/settings.ts";
import { surveyRetention } from "../../../admin/retention/survey.ts";
import { replicasOn } from "../../../kafka/client/admin/log-dirs.ts";
import { apis } from "../../../kafka/protocol/apis.ts";
import { LOST_CONFIGS, suspendRetention } from "../../../kafka/marks/suspended-retention.ts";
import { buildBatch } from "../../../kafka/records/build.ts";
import { addTopics } from "../data/topics.ts";
import { doctor } from "../health/doctor.ts";
import { status } from "../health/status.ts";
import { addRetention } from "./retention.ts";

const SETTINGS = [
  "log.retention.hours=1",
  "log.retention.check.interval.ms=1000",
  "log.cleaner.backoff.ms=1000",
  "log.segment.bytes=1000",
];
const HOUR_MS = 3_600_000;

function toolsFor(brokers: SimulatedBrokers) {
  const { world } = brokers;
  const { host } = brokers.clientNode;
  const odradek = async (line: string) => {
    const io = new PrintedIo(host);
    let code;
    const program = new Command("odradek").exitOverride();
    for (const add of [addTopics, addRetention])
      add(program, "/nowhere", async (command) => void (code = await command(io)));
    await world.settle(program.parseAsync([...line.split(" "), "--bootstrap", "kafka1"], { from: "user" }));
    await world.run({ forMs: 100 });
    return { code, stdout: io.stdout, stderr: io.stderr };
  };
  return {
    odradek,
    create: (topic: string, configs: object, broker = 1) => {
      const options = Object.entries(configs).map(([key, value]) => ` --config ${key}=${value}`);
      return odradek(`topics create ${topic} --replica-assignment ${broker}${options.join("")}`);
    },
    /** Each record fills a segment. */
    produce: async (name: string, timestamps: number[], value: Buffer | null = Buffer.alloc(1)) => {
      for (const timestamp of timestamps) {
        const records = [buildBatch([{ key: Buffer.alloc(600, value === null ? "gone" : "kept"), value, timestamp }])];
        const topicData = [{ name, partitionData: [{ index: 0, records }] }];
        const request = { transactionalId: null, acks: 1, timeoutMs: 1000, topicData };
        expect(outcomeOf(await brokers.send(1, apis.produce, 8, request))).toBe(name);
      }
    },
    recordsAfterCleaning: async () => {
      await world.run({ forMs: 40_000 });
      const replicas = await world.settle(replicasOn(brokers.client(), 1));
      return Object.fromEntries(replicas.map(({ topic, bytes }) => [topic, Math.floor(bytes / 660)]));
    },
    inspect: async (command: typeof status) => {
      const io = new PrintedIo(host);
      const options = { bootstrap: "kafka1:9092", dir: "/nowhere", timeout: 2000 };
      return { code: await world.settle(command(options, io)), stdout: io.stdout };
    },
  };
}

test("nothing is deleted until the operator confirms, and then no more than the plan said", async () => {
  const brokers = await SimulatedBrokers.start(1, SETTINGS);
  const { odradek, create, produce, recordsAfterCleaning, inspect } = toolsFor(brokers);
  const now = Math.floor(brokers.clientNode.host.clock.wallMs());
  const compacted = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1", "min.cleanable.dirty.ratio": "0" };
  const topics = {
    aged: suspendRetention({}),
    big: suspendRetention({ "retention.ms": "-1", "retention.bytes": "1000" }),
    compacted: suspendRetention(compacted),
    corrected: suspendRetention({ "retention.ms": "1" }),
    lost: LOST_CONFIGS,
    timeless: suspendRetention({ "retention.ms": "1" }),
    timelessCompacted: suspendRetention(compacted),
  };
  for (const [name, configs] of Object.entries(topics)) {
    await create(name, configs);
    await produce(
      name,
      [4, 3, 2, 0].map((hours) => (name.startsWith("timeless") ? -1 : now - hours * HOUR_MS)),
    );
  }
  expect((await odradek("topics describe corrected")).stderr).toContain(
    "will set retention.ms=1, retention.bytes=default",
  );
  await odradek("topics alter corrected --set retention.ms=86400000");
  expect((await odradek("retention confirm --plan")).stdout).toMatchInlineSnapshot(`
    "These topics will DELETE records as soon as you confirm:
      timeless: cleanup.policy=delete, retention.ms=1 (1 millisecond)
        by time: up to 4 of 4 records
      aged: cleanup.policy=delete, retention.ms=3600000 (1 hour, the brokers' default)
        by time: up to 3 of 4 records
      big: cleanup.policy=delete, retention.ms=-1 (no limit), retention.bytes=1000 (1000 B)
        by size: up to 1 KiB
      compacted: cleanup.policy=compact
        by compaction: the older values of each key, and old tombstones, among up to 4 records
      timelessCompacted: cleanup.policy=compact
        by compaction: the older values of each key, and old tombstones, among up to 4 records

    These topics have nothing to delete now:
      corrected: cleanup.policy=delete, retention.ms=86400000 (1 day)
      lost: cleanup.policy=delete, retention.ms=-1 (no limit)
        Its configs were lost. It keeps all records until you set its retention or cleanup.policy.

    The figures are upper bounds, because brokers delete only whole segments.
    To change a setting first: odradek topics alter TOPIC --set retention.ms=MS. It takes effect at once.
    7 topics to confirm. Deleting records now: timeless, aged, big, compacted, timelessCompacted.
    "
  `);
  await expect(odradek("retention confirm")).rejects.toThrow("confirm with --yes");
  expect(Object.values(await recordsAfterCleaning())).toEqual([4, 4, 4, 4, 4, 4, 4]);
  for (const command of [status, doctor])
    expect(await inspect(command)).toEqual({ code: 0, stdout: expect.stringContaining("odradek retention confirm") });

  expect(JSON.parse((await odradek("retention confirm aged --yes --json")).stdout)).toMatchObject({
    ok: true,
    topics: [{ name: "aged", settings: { retentionMs: HOUR_MS }, expiredRecordsMax: 3, confirmed: true }],
  });
  expect(await odradek("retention confirm --yes")).toMatchObject({ code: 0, stderr: "" });
  expect(await recordsAfterCleaning()).toEqual({
    aged: 1,
    big: 2,
    compacted: 2,
    corrected: 4,
    lost: 4,
    timeless: 0,
    timelessCompacted: 2,
  });
  expect(await odradek("retention confirm")).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("nothing to confirm"),
  });
  for (const command of [status, doctor]) expect((await inspect(command)).stdout).not.toContain("retention");
});

test("a tombstone in the compacted part of a log stays too", async () => {
  const { odradek, create, produce, recordsAfterCleaning } = toolsFor(await SimulatedBrokers.start(1, SETTINGS));
  await create("t", { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" });
  await produce("t", [1, 1], null);
  await produce("t", [1]);
  expect(await recordsAfterCleaning()).toEqual({ t: 2 });
  const suspended = Object.entries(suspendRetention({ "delete.retention.ms": "0" }));
  await odradek(`topics alter t ${suspended.map(([key, value]) => `--set ${key}=${value}`).join(" ")}`);
  await produce("t", [1]);
  expect(await recordsAfterCleaning()).toEqual({ t: 3 });
  await odradek("retention confirm --yes");
  expect(await recordsAfterCleaning()).toEqual({ t: 2 });
});

test("a topic stays suspended if it can't be worked out, or has changed since the plan", async () => {
  const brokers = await SimulatedBrokers.start(2);
  const { odradek, create, inspect } = toolsFor(brokers);
  await create("t", suspendRetention({ "retention.ms": "1" }));
  await create("offline", suspendRetention({}), 2);
  await brokers.stop(2);
  await brokers.world.run({ forMs: 2000 });
  const admin = adminOf(brokers.client(), 1000);
  const plan = await brokers.world.settle(surveyRetention(admin, ["t"], 1));
  await odradek("topics alter t --set retention.ms=-1");
  expect(await brokers.world.settle(resumeTopics(admin.cluster, plan.topics, () => undefined))).toEqual([
    { name: "t", error: expect.stringContaining("have changed") },
  ]);

  const { code, stdout } = await odradek("retention confirm t offline absent --yes --json");
  expect(code).toBe(1);
  expect(JSON.parse(stdout)).toMatchObject({
    ok: false,
    topics: [{ name: "t", confirmed: true }],
    errors: [{ name: "absent" }, { name: "offline" }],
  });
  expect((await inspect(status)).stdout).toContain("since a recovery: 1 (offline)");
});

test("the temporary configs of an unfinished restore are not confirmed", async () => {
  const { odradek, create, inspect } = toolsFor(await SimulatedBrokers.start(1));
  await create("t", { ...suspendRetention({}), "retention.ms": -1, "retention.bytes": restoreIdOf("t") + 1 });
  expect(await odradek("retention confirm --yes")).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("unfinished"),
  });
  expect((await inspect(status)).stdout).toContain("since a recovery: 1 (t)");
});

test("status needs no right to describe configs, and confirming names each right that is missing", async () => {
  const cluster = await AclCluster.secured();
  const { odradek, create, inspect } = toolsFor(cluster);
  const grants = ["Create Topic:t", "Describe Topic:t"];
  await cluster.grantOnly(...grants);
  await create("t", suspendRetention({ "retention.bytes": "1" }));
  for (const command of [status, doctor]) expect(await inspect(command)).toMatchObject({ code: 0 });
  for (const [message, grant] of [
    [/its configs can't be read/, "DescribeConfigs Topic:t"],
    [/DescribeConfigs on the cluster/, "DescribeConfigs Cluster"],
    [/Describe on the cluster/, "Describe Cluster"],
    [/authoriz/i, "AlterConfigs Topic:t"],
  ] as const) {
    expect(await odradek("retention confirm --yes")).toMatchObject({ code: 1, stderr: expect.stringMatching(message) });
    grants.push(grant);
    await cluster.grantOnly(...grants);
  }
  expect(await odradek("retention confirm --yes")).toMatchObject({ code: 0 });
});

test("the strictest default among a topic's brokers counts", () => {
  const defaults = { "log.cleanup.policy": "delete", "log.retention.hours": "1" };
  const brokers = [defaults, { ...defaults, "log.retention.ms": "-1" }, { ...defaults, "log.retention.minutes": "2" }];
  expect(resumedSettings(suspendRetention({}), brokers).retentionMs).toBe(120_000);
});

test("the offsets that a loss has skipped do not count as expired records", async () => {
  const brokers = await SimulatedBrokers.start(1, SETTINGS);
  const { create, produce } = toolsFor(brokers);
  const { world, clientNode } = brokers;
  await create("t", suspendRetention({}));
  await world.settle(consentToLoss(brokers.client(), "t", { margin: 1000 }));
  await brokers.stop(1);
  await brokers.start(1);
  await world.run({ forMs: 2000 });
  const nowMs = Math.floor(clientNode.host.clock.wallMs());
  await produce("t", [nowMs, nowMs]);
  const admin = adminOf(brokers.client(), 5000);
  const [{ offset: end }] = await world.settle(admin.cluster.offsets([{ topic: "t", partition: 0 }], "latest"));
  const { topics } = await world.settle(surveyRetention(admin, [], nowMs));
  expect([end, topics]).toMatchObject([1002, [{ recordsMax: 2, expiredRecordsMax: 0 }]]);
});
