// @tier full
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { adminOf, type Admin } from "../../src/admin/admin.ts";
import type { ApplicationFinding } from "../../src/admin/applications/finding.ts";
import { groupFindings } from "../../src/admin/applications/group-findings.ts";
import { surveyGroups } from "../../src/admin/applications/group-survey.ts";
import { sumOf } from "../../src/lib/collections/lists.ts";
import { apacheKafkaClassPath, mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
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
/** These read twelve partitions, and hang at the last record of one. */
const STUCK_IN_WIDE = ["java-wide", "librdkafka-wide", "kafkajs-wide"];
/** These are healthy, and need most of a minute for each of three partitions. */
const CATCHING_UP = ["java-busy", "librdkafka-busy", "kafkajs-busy"];
const WIDE = { partitions: 12, poisoned: 7 };
const PILE = [10_000, 10_000, 10_000];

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
  for (const [name, partitions] of Object.entries({ stream: 1, backlog: 1, wide: WIDE.partitions, pile: PILE.length }))
    expect(await admin.cluster.createTopic({ name, partitions, replicationFactor: 1 })).toMatchObject({ code: 0 });
  return { bootstrap: cluster.bootstrap, client, admin, command };
}

async function startApplications(bootstrap: string, admin: Admin): Promise<void> {
  const faults = ["classic", "consumer"].flatMap((protocol) =>
    ["slow", "blocked", "retrying"].map((fault) => `stream:java-${protocol}-${fault}:${protocol}:${fault}`),
  );
  const python = (...args: string[]) =>
    new ServerProcess(PYTHON, [join(APPLICATIONS, "sick_consumer.py"), bootstrap, ...args]);
  const node = (topic: string, fault: string, group = `kafkajs-${fault}`) =>
    new ServerProcess(process.execPath, [join(APPLICATIONS, "sick-consumer.mjs"), bootstrap, topic, group, fault]);
  const processes = [python("backlog", "librdkafka-backlog", "blocked")];
  onTestFinished(async () => void (await Promise.all(processes.map((each) => each.stop("SIGKILL")))));
  // Its only commit counts as automatic if it comes five seconds after its joining, which the others' start would delay.
  await eventually(
    "the first application has committed",
    async () => (await admin.groups.offsets("librdkafka-backlog")).length > 0,
  );
  processes.push(
    new ServerProcess(JAVA, [
      ...jvm(clients ?? "", join(APPLICATIONS, "SickConsumers.java")),
      bootstrap,
      ...faults,
      "wide:java-wide:classic:blocked",
      "pile:java-busy:classic:busy",
    ]),
    python("stream", "librdkafka-slow", "slow"),
    python("stream", "librdkafka-blocked", "blocked"),
    python("wide", "librdkafka-wide", "blocked"),
    python("pile", "librdkafka-busy", "busy"),
    node("wide", "retrying", "kafkajs-wide"),
    node("pile", "busy"),
    node("stream", "slow"),
    node("stream", "retrying"),
    node("backlog", "throwing"),
  );
}

test.runIf(reference !== undefined && clients !== undefined && hasConfluentKafka)(
  "slow and stuck applications with Java, librdkafka and KafkaJS get the right finding within a minute, and busy ones get none",
  { timeout: 240_000 },
  async () => {
    const { bootstrap, client, admin, command } = await startBroker("odradek");
    // Otherwise the first clients would wait for the coordinator to load.
    await admin.groups.offsets("none");
    await appendValues(client, "backlog", ["a", "b", "c", "poison", "d", "e"]);
    await appendRecords(client, "pile", PILE);
    const starts = PILE.map((_, partition) => ({ topic: "pile", partition, offset: 0 }));
    for (const group of CATCHING_UP) await admin.groups.resetOffsets(group, starts);
    await startApplications(bootstrap, admin);
    const groups = [...Object.keys(SLOW), ...STUCK_IN_STREAM, ...STUCK_IN_BACKLOG, ...STUCK_IN_WIDE, ...CATCHING_UP];
    const found = new Map<string, ApplicationFinding>();
    let [steps, isPoisoned] = [0, false];
    const step = async (): Promise<void> => {
      await appendValues(client, "stream", ["fine"]);
      for (let partition = 0; partition < WIDE.partitions; partition++)
        if (!isPoisoned || partition !== WIDE.poisoned) await appendValues(client, "wide", ["fine"], { partition });
      const findings = (await surveyGroups(admin, groups)).flatMap(groupFindings);
      const keys = findings.map(({ group, code }) => `${group} ${code}`);
      expect(keys).toEqual([...new Set(keys)]);
      for (const finding of findings) found.set(`${finding.group} ${finding.code}`, finding);
      steps++;
      await sleep(500);
    };
    const readBy = async (group: string): Promise<number> =>
      sumOf(await admin.groups.offsets(group), ({ offset }) => Number(offset));
    const moves = new Map([...STUCK_IN_STREAM, ...STUCK_IN_WIDE].map((group) => [group, new Set([0])]));
    // Eight consumers start in one JVM that first compiles them.
    await eventually(
      "the applications have run for two commits",
      async () => {
        await step();
        for (const [group, seen] of moves) seen.add(await readBy(group));
        return [...moves.values()].every(({ size }) => size > 2);
      },
      90_000,
    );
    expect([...moves.keys()].filter((group) => found.has(`${group} partition-stuck`))).toEqual([]);

    // In a batch of its own, the record is right at the committed offset.
    const wideEnd = WIDE.partitions * steps;
    await eventually("all have read the wide topic", async () =>
      (await Promise.all(STUCK_IN_WIDE.map(readBy))).every((count) => count === wideEnd),
    );
    await appendValues(client, "wide", ["poison"], { partition: WIDE.poisoned });
    isPoisoned = true;
    await appendValues(client, "stream", ["poison"]);
    const expected = [
      ...Object.keys(SLOW).map((group) => `${group} group-rebalancing`),
      ...[...STUCK_IN_STREAM, ...STUCK_IN_BACKLOG, ...STUCK_IN_WIDE].map((group) => `${group} partition-stuck`),
    ];
    const deadline = performance.now() + 60_000;
    while (performance.now() < deadline && !expected.every((key) => found.has(key))) await step();
    expect(expected.filter((key) => !found.has(key))).toEqual([]);
    for (const [group, setting] of Object.entries(SLOW))
      expect(found.get(`${group} group-rebalancing`)?.fix).toContain(`Raise ${setting}`);
    expect(STUCK_IN_STREAM.filter((group) => found.has(`${group} group-rebalancing`))).toEqual([]);

    await eventually(
      "each busy application has finished as many records as a partition has",
      async () => {
        await step();
        return (await Promise.all(CATCHING_UP.map(readBy))).every((count) => count >= PILE[0]);
      },
      90_000,
    );
    expect([...found.values()].filter(({ group = "" }) => CATCHING_UP.includes(group))).toEqual([]);

    for (const [group, partition] of [
      ["java-consumer-retrying", 0],
      ...STUCK_IN_WIDE.map((wide) => [wide, WIDE.poisoned]),
    ]) {
      const described = await command(`groups describe ${group}`);
      expect(described).toMatchObject({ code: 0, stdout: expect.not.stringContaining("stuck") });
      const printing = new RegExp(`^ +odradek (consume \\w+ --partition ${partition} .*)$`, "m");
      expect(described.stderr).toMatch(printing);
      const [, consume = ""] = printing.exec(described.stderr) ?? [];
      expect((await command(consume)).stdout).toContain('"value":"poison"');
    }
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
