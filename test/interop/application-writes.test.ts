// @tier release
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { adminOf } from "../../src/admin/admin.ts";
import { aclsThroughBrokers } from "../../src/admin/acls.ts";
import { alterQuotas } from "../../src/admin/quotas.ts";
import { realHost } from "../../src/host/real/host.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { JVM_MS_MAX, NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { PYTHON } from "../support/client-matrix/drivers/python.ts";
import { ACL_SETTINGS, ANONYMOUS_USER } from "../support/clusters/acl-cluster.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, run, ServerProcess } from "../support/harness/processes.ts";
import { aclOf } from "../support/requests/authorization-table.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

const classPath = await mavenClassPath(`kafka-clients-${NEWEST_KAFKA}`, [
  `org.apache.kafka:kafka-clients:${NEWEST_KAFKA}`,
]);
const WRITERS = join(packageRoot, "test/support/applications/writers");
const CLIENTS = ["java", "librdkafka", "kafkajs"];

/** By the end of the topic's name. The topic "keyless" is healthy. */
const EXPECTED = {
  hot: /received (8|9)\d % of the records/,
  large: /too large\. A batch of \d+ bytes is larger than max\.message\.bytes, 1000\./,
  denied: /User:ANONYMOUS is not authorized to write to topic/,
  missing: /does not exist/,
  short: /has 1 in-sync replicas, and min\.insync\.replicas is 2/,
  throttled: /producer_byte_rate is 500 bytes/,
  fenced: /with transactional\.id "\w+-fenced" was fenced \d+ times/,
};

async function prepare(cluster: KafkaCluster) {
  const host = realHost({ logLevel: "silent" });
  const bootstrap = [{ host: "127.0.0.1", port: cluster.broker(1).port }];
  const client = new KafkaClient({ host, bootstrap, clientId: "test", requestTimeoutMs: 30_000, random: host.random });
  onTestFinished(() => client.close());
  const admin = adminOf(client, 30_000);
  const acls = aclsThroughBrokers(client);
  const create = async (name: string, assignment: number[][], configs = {}) =>
    expect(
      await admin.cluster.createTopic({ name, assignment, configs: new Map(Object.entries(configs)) }),
    ).toMatchObject({ code: 0 });
  const acl = (text: string) => aclOf(text, ANONYMOUS_USER, "*");
  await eventually("both brokers are known", async () => (await admin.cluster.cluster()).brokers.length === 2);
  for (const name of CLIENTS) {
    for (const end of ["hot", "keyless"]) await create(`${name}-${end}`, [[1], [1], [1], [1]]);
    for (const end of ["denied", "hidden", "throttled", "fenced"]) await create(`${name}-${end}`, [[1]]);
    await create(`${name}-large`, [[1]], { "max.message.bytes": "1000" });
    await create(`${name}-short`, [[1, 2]], { "min.insync.replicas": "2" });
    await acls.add(["Describe", "DescribeConfigs"].map((operation) => acl(`${operation} Topic:${name}-denied`)));
    await acls.add([acl(`DescribeConfigs Topic:${name}-hidden`)]);
    await alterQuotas(client, { clientId: `${name}-throttled` }, new Map([["producer_byte_rate", 500]]));
  }
  await cluster.broker(2).stop();
  return { reveal: () => acls.add(CLIENTS.map((name) => acl(`Describe Topic:${name}-hidden`))) };
}

test.skipIf(classPath === undefined)("real producers get the right findings within a minute", async () => {
  const member = await startOurZooKeeper();
  const cluster = await KafkaCluster.plan(["odradek", "odradek"], "", {
    settings: { ...ACL_SETTINGS, "allow.everyone.if.no.acl.found": true, "auto.create.topics.enable": false },
    zookeeper: { connect: `127.0.0.1:${member.port}`, stop: () => member.stop() },
  });
  const writers: ServerProcess[] = [];
  onTestFinished(async () => {
    for (const writer of writers) await writer.stop("SIGKILL");
    await cluster.close();
  });
  for (const id of [1, 2]) await cluster.broker(id).start();
  const { reveal } = await prepare(cluster);
  const { bootstrap } = cluster.broker(1);
  const odradek = (line: string) =>
    run(join(packageRoot, "bin/odradek"), `${line} --bootstrap ${bootstrap}`.split(" "));
  const findingsOf = async (name: string) => {
    const topics = ["keyless", ...Object.keys(EXPECTED)].map((end) => `${name}-${end}`);
    const { stderr } = await odradek(`topics describe --writes ${topics.join(" ")}`);
    const warnings = stderr.split("\n").filter((line) => line.startsWith("warning: "));
    return warnings.map((line) => [new RegExp(`${name}-[a-z]+`).exec(line)?.[0], line]);
  };

  writers.push(
    new ServerProcess(JAVA, [...jvm(classPath ?? "", join(WRITERS, "Writers.java")), bootstrap]),
    new ServerProcess(PYTHON, [join(WRITERS, "writers.py"), bootstrap]),
    new ServerProcess(process.execPath, [join(WRITERS, "writers.mjs"), bootstrap]),
  );
  await eventually("all are writing", () => writers.every(({ output }) => output.includes("writing")), JVM_MS_MAX);

  const expected = CLIENTS.flatMap((name) =>
    Object.entries(EXPECTED).map(([end, pattern]) => [`${name}-${end}`, expect.stringMatching(pattern)]),
  );
  await expect
    .poll(async () => Object.fromEntries((await Promise.all(CLIENTS.map(findingsOf))).flat()), {
      timeout: 60_000,
      interval: 3000,
    })
    .toEqual(Object.fromEntries(expected));

  const { findings } = JSON.parse((await odradek("doctor --json")).stdout);
  expect(findings.filter(({ code }) => code === "partition-hot")).toHaveLength(CLIENTS.length);
  expect(findings).toContainEqual(expect.objectContaining({ check: "applications", code: "writes-refused" }));
  expect(JSON.stringify(findings)).not.toContain("-hidden");

  // A refusal for a topic that nobody may describe is kept all the same.
  await reveal();
  for (const name of CLIENTS) {
    const [{ refusals }] = JSON.parse((await odradek(`topics describe ${name}-hidden --writes --json`)).stdout);
    expect(refusals).toContainEqual(
      expect.objectContaining({ kind: "not-authorized", stage: "lookup", clientId: `${name}-hidden` }),
    );
    const { stdout, stderr, code } = await odradek(`topics describe ${name}-hot --keys`);
    expect(stdout).toMatch(/^\d+ +9\d % +"big-customer"$/m);
    expect([code, stderr]).toEqual([0, expect.stringContaining(`warning: Partition`)]);
  }
});
