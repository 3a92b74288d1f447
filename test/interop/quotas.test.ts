// @tier release
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { kafkaConfigs } from "../../src/cli/kafka/configs.ts";
import { realHost } from "../../src/host/real/host.ts";
import { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { entityToFields } from "../../src/kafka/protocol/quota-fields.ts";
import type { QuotaEntity } from "../../src/kafka/protocol/quotas.ts";
import { PrintedIo } from "../support/commands/admin-io.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { produceOf } from "../support/requests/authorization-table.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { eventually, run } from "../support/harness/processes.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const host = realHost({ logLevel: "silent" });
const [APACHE, OURS] = [1, 2];

describe.runIf(classPath !== undefined)("quotas beside Apache Kafka 2.7.1", () => {
  let cluster: KafkaCluster;

  async function connected<T>(id: number, clientId: string, work: (to: BrokerConnection) => Promise<T>): Promise<T> {
    const { port } = cluster.broker(id);
    const options = { host: "127.0.0.1", port, clientId, connectTimeoutMs: 10_000, requestTimeoutMs: 30_000 };
    const connection = await BrokerConnection.connect(host, options);
    return work(connection).finally(() => connection.close());
  }

  async function setQuota(id: number, entity: QuotaEntity, key: string, value: number): Promise<void> {
    const entries = [{ entity: entityToFields(entity), ops: [{ key, value, remove: false }] }];
    const response = await connected(id, "admin", (to) =>
      to.send(apis.alterClientQuotas, 0, { entries, validateOnly: false }),
    );
    expect(response.entries).toMatchObject([{ errorCode: 0 }]);
  }

  async function java(mainClass: string, args: string, input = ""): Promise<string> {
    const { code, stdout, stderr } = await run(JAVA, [...jvm(classPath ?? "", mainClass), ...args.split(" ")], {
      timeoutMs: 60_000,
      input,
    });
    if (code !== 0) throw new Error(`${mainClass} exited with ${code}: ${stderr}`);
    return stdout;
  }

  beforeAll(async () => {
    const member = await startOurZooKeeper();
    cluster = await KafkaCluster.plan(["apache", "odradek"], classPath ?? "", {
      settings: { "quota.window.num": 2, "log.retention.ms": -1, "min.insync.replicas": 1 },
      zookeeper: { connect: `127.0.0.1:${member.port}`, stop: () => member.stop() },
    });
    await cluster.broker(OURS).start();
    await cluster.broker(APACHE).start();
  });

  afterAll(() => cluster.close());

  test.each([
    [APACHE, OURS],
    [OURS, APACHE],
  ])("a quota set on broker %i holds on broker %i", async (changed, asked) => {
    const clientId = `app ${changed}/é`;
    await setQuota(OURS, { ip: "192.0.2.1" }, "connection_creation_rate", 5);
    await setQuota(changed, { user: "ANONYMOUS", clientId }, "producer_byte_rate", 10);
    await eventually("a throttle time", async () => {
      const response = await connected(asked, clientId, (to) => to.send(apis.produce, 8, produceOf(["none"])));
      return response.throttleTimeMs > 0;
    });
  });

  test("Apache's broker logs no error for the quota of an address", () => {
    expect(cluster.broker(APACHE).output).not.toContain("error processing change notification");
  });

  test("Apache's kafka-configs.sh works against our broker, and prints what ours does", async () => {
    await cluster.broker(APACHE).stop();
    const common = `--bootstrap-server ${cluster.broker(OURS).bootstrap} --user ANONYMOUS --client-defaults`;
    for (const args of [`${common} --alter --add-config producer_byte_rate=100000`, `${common} --describe`]) {
      const theirs = await java("kafka.admin.ConfigCommand", args);
      const io = new PrintedIo(host);
      expect(await kafkaConfigs(args.split(" "), io)).toBe(0);
      expect(io.stdout).toBe(theirs);
      expect(theirs).not.toBe("");
    }
  });

  test("the Java producer and consumer are slowed", async () => {
    await setQuota(OURS, { user: "ANONYMOUS", clientId: null }, "consumer_byte_rate", 64_000);
    const { bootstrap } = cluster.broker(OURS);
    const configs = [{ name: "message.timestamp.type", value: "LogAppendTime" }];
    const topics = [{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
    await connected(OURS, "admin", (to) =>
      to.send(apis.createTopics, 5, { topics, timeoutMs: 20_000, validateOnly: false }),
    );
    const input = `${"x".repeat(1000)}\n`.repeat(500);
    await java("kafka.tools.ConsoleProducer", `--bootstrap-server ${bootstrap} --topic t --timeout 0`, input);

    const startMs = host.clock.monotonicMs();
    const consumed = await java(
      "kafka.tools.ConsoleConsumer",
      `--bootstrap-server ${bootstrap} --topic t --partition 0 --offset earliest --max-messages 500 --property print.timestamp=true`,
    );
    const appendedMs = [...consumed.matchAll(/^LogAppendTime:(\d+)/gm)].map((match) => Number(match[1]));
    expect(appendedMs).toHaveLength(500);
    // 500 kB at 100 kB/s and at 64 kB/s, minus the initial burst and the last request's overshoot.
    expect(Math.max(...appendedMs) - Math.min(...appendedMs)).toBeGreaterThan(3000);
    expect(host.clock.monotonicMs() - startMs).toBeGreaterThan(5000);
  });
});
