// @tier full
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { adminOf } from "../../src/admin/admin.ts";
import type { ApplicationFinding } from "../../src/admin/applications/finding.ts";
import { groupFindings } from "../../src/admin/applications/group-findings.ts";
import { surveyGroups } from "../../src/admin/applications/group-survey.ts";
import { apacheKafkaClassPath, mavenClassPath } from "../support/apache/apache-kafka.ts";
import { jvm } from "../support/apache/jvm.ts";
import { NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { hasConfluentKafka, PYTHON } from "../support/client-matrix/drivers/python.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { odradek } from "../support/clusters/local-cluster.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { eventually, ServerProcess } from "../support/harness/processes.ts";
import { appendRecords, appendValues, commitOffsets } from "../support/simulated/group-lag.ts";

const APPLICATIONS = join(import.meta.dirname, "../support/applications");
const reference = await apacheKafkaClassPath("2.7.1");
const clients = await mavenClassPath(`kafka-clients-${NEWEST_KAFKA}`, [
  `org.apache.kafka:kafka-clients:${NEWEST_KAFKA}`,
]);

/** The setting that each group's finding names. */
const SLOW = {
  "java-classic-slow": "max.poll.interval.ms (now 4 seconds)",
  "java-consumer-slow": "max.poll.interval.ms (now 4 seconds)",
  "librdkafka-slow": "max.poll.interval.ms (now 6 seconds)",
  "kafkajs-slow": "sessionTimeout (now 6 seconds)",
};
const STUCK_IN_STREAM = [
  "java-classic-blocked",
  "java-consumer-blocked",
  "java-classic-retrying",
  "java-consumer-retrying",
  "librdkafka-blocked",
  "kafkajs-retrying",
];
/** These meet the record in their first batch. */
const STUCK_IN_BACKLOG = ["librdkafka-backlog", "kafkajs-throwing"];

async function startBroker(kind: "odradek" | "apache") {
  const settings = {
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 1,
    "min.insync.replicas": 1,
  };
  const cluster = await KafkaCluster.plan([kind], reference ?? "", { settings });
  onTestFinished(() => cluster.close());
  await cluster.broker(1).start();
  const client = ownClient(cluster.bootstrap);
  onTestFinished(() => client.close());
  const admin = adminOf(client, 10_000);
  const command = (line: string) => odradek([...line.split(" "), "--bootstrap", cluster.bootstrap]);
  for (const topic of ["stream", "backlog"])
    expect((await command(`topics create ${topic} --partitions 1`)).code).toBe(0);
  return { bootstrap: cluster.bootstrap, client, admin, command };
}

function startApplications(bootstrap: string): void {
  const faults = ["classic", "consumer"].flatMap((protocol) =>
    ["slow", "blocked", "retrying"].map((fault) => `${protocol}:${fault}`),
  );
  const python = (...args: string[]) =>
    new ServerProcess(PYTHON, [join(APPLICATIONS, "sick_consumer.py"), bootstrap, ...args]);
  const node = (topic: string, fault: string) =>
    new ServerProcess(process.execPath, [
      join(APPLICATIONS, "sick-consumer.mjs"),
      bootstrap,
      topic,
      `kafkajs-${fault}`,
      fault,
    ]);
  const processes = [
    new ServerProcess("java", [
      ...jvm(clients ?? "", join(APPLICATIONS, "SickConsumers.java")),
      bootstrap,
      "stream",
      ...faults,
    ]),
    python("stream", "librdkafka-slow", "slow"),
    python("stream", "librdkafka-blocked", "blocked"),
    python("backlog", "librdkafka-backlog", "blocked"),
    node("stream", "slow"),
    node("stream", "retrying"),
    node("backlog", "throwing"),
  ];
  onTestFinished(async () => void (await Promise.all(processes.map((each) => each.stop("SIGKILL")))));
}

test.runIf(reference !== undefined && clients !== undefined && hasConfluentKafka)(
  "slow and stuck applications with Java, librdkafka and KafkaJS get the right finding within a minute",
  { timeout: 240_000 },
  async () => {
    const { bootstrap, client, admin, command } = await startBroker("odradek");
    // Otherwise the first clients would wait for the coordinator to load.
    await admin.groups.offsets("none");
    await appendValues(client, "backlog", ["a", "b", "c", "poison", "d", "e"]);
    startApplications(bootstrap);
    const groups = [...Object.keys(SLOW), ...STUCK_IN_STREAM, ...STUCK_IN_BACKLOG];
    const found = new Map<string, ApplicationFinding>();
    const step = async (): Promise<void> => {
      await appendValues(client, "stream", ["fine"]);
      for (const finding of (await surveyGroups(admin, groups)).flatMap(groupFindings))
        found.set(`${finding.group} ${finding.code}`, finding);
      await sleep(500);
    };
    const moves = new Map(STUCK_IN_STREAM.map((group) => [group, new Set<unknown>()]));
    // Six consumers start in one JVM that first compiles them.
    await eventually(
      "the applications have run for two commits",
      async () => {
        await step();
        for (const [group, seen] of moves) for (const { offset } of await admin.groups.offsets(group)) seen.add(offset);
        return [...moves.values()].every(({ size }) => size >= 2);
      },
      90_000,
    );
    expect(STUCK_IN_STREAM.filter((group) => found.has(`${group} partition-stuck`))).toEqual([]);

    await appendValues(client, "stream", ["poison"]);
    const expected = [
      ...Object.keys(SLOW).map((group) => `${group} group-rebalancing`),
      ...[...STUCK_IN_STREAM, ...STUCK_IN_BACKLOG].map((group) => `${group} partition-stuck`),
    ];
    const deadline = performance.now() + 60_000;
    while (performance.now() < deadline && !expected.every((key) => found.has(key))) await step();
    expect(expected.filter((key) => !found.has(key))).toEqual([]);
    for (const [group, setting] of Object.entries(SLOW))
      expect(found.get(`${group} group-rebalancing`)?.fix).toContain(`Raise ${setting}`);
    expect(STUCK_IN_STREAM.filter((group) => found.has(`${group} group-rebalancing`))).toEqual([]);

    const described = await command("groups describe java-consumer-retrying");
    expect(described).toMatchObject({ code: 0, stdout: expect.not.stringContaining("stuck") });
    const [, consume = ""] = /^ +odradek (consume .*)$/m.exec(described.stderr) ?? [];
    expect(JSON.parse((await command(consume)).stdout).value).toBe("poison");
  },
);

test.runIf(reference !== undefined)(
  "on Apache's broker, groups describe --activity shows the unread records and says what is unknown",
  { timeout: 120_000 },
  async () => {
    const { client, command } = await startBroker("apache");
    await appendRecords(client, "stream", [5]);
    await commitOffsets(client, "g", "stream", [2]);
    const { code, stdout, stderr } = await command("groups describe g --activity");
    expect(code).toBe(0);
    expect(stdout).toMatch(/^stream +0 +3 +2 /m);
    expect(stderr).toContain("The coordinator of group g keeps no history");
    expect(await command("groups describe g")).toMatchObject({ code: 0, stderr: "group g has no members\n" });
  },
);
