import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JavaTools } from "../support/client-matrix/drivers/java.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { ownClient } from "../support/clusters/own-client.ts";
import { run, type Finished } from "../support/harness/processes.ts";

/**
 * Apache Kafka 2.7.1 accepts writes that leave transactions hanging. Our broker then takes its place, and our tools and
 * Apache's newest TransactionsCommand find and abort them.
 */

const classPath = await apacheKafkaClassPath("2.7.1");
const toolsClassPath = (await JavaTools.of("newest"))?.classPath;

const BIN = resolve(import.meta.dirname, "../../bin");
const CLASS = "org.apache.kafka.tools.TransactionsCommand";
const SETTINGS = {
  "min.insync.replicas": 1,
  "transaction.state.log.num.partitions": 1,
  "transaction.state.log.replication.factor": 1,
  "transaction.state.log.min.isr": 1,
};

describe.runIf(classPath !== undefined && toolsClassPath !== undefined)("the transaction tools", () => {
  let cluster: KafkaCluster;
  let client: KafkaClient;

  const words = (line: string): string[] => `--bootstrap-server ${cluster.bootstrap} ${line}`.split(" ");
  const apache = (line: string): Promise<Finished> => run(JAVA, [...jvm(toolsClassPath ?? "", CLASS), ...words(line)]);
  const script = (line: string): Promise<Finished> => run(join(BIN, "kafka-transactions.sh"), words(line));
  const odradek = (line: string, input = ""): Promise<Finished> =>
    run(join(BIN, "odradek"), `${line} --bootstrap ${cluster.bootstrap}`.split(" "), { input });

  async function write(transactionalId: string, producerId: number, producerEpoch = 0): Promise<void> {
    const record = { key: null, value: Buffer.from("open"), timestamp: Date.now() - 3_600_000 };
    const records = [buildBatch([record], { producerId, producerEpoch, baseSequence: 0, transactional: true })];
    const topicData = [{ name: "t", partitionData: [{ index: 0, records }] }];
    const { response } = await client.send(1, apis.produce, () => ({
      transactionalId,
      acks: -1,
      timeoutMs: 10_000,
      topicData,
    }));
    expect(response.responses[0]?.partitionResponses[0]?.errorCode).toBe(0);
  }

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(["apache"], classPath ?? "", { settings: SETTINGS });
    await cluster.broker(1).start();
    client = ownClient(cluster.bootstrap);
    await cluster.createTopic("t", 1);
    for (const producerId of [7000, 7001, 7002, 7003]) await write("gone", producerId);
    expect(await odradek("produce t --transactional-id writer", "committed\n")).toMatchObject({ code: 0 });
  });

  afterAll(async () => {
    await client?.close();
    await cluster?.close();
  });

  test("report that Apache Kafka 2.7.1 lacks the APIs, but can write a marker there", async () => {
    const lines = ["list", "describe writer", "find-hanging", "abort writer --yes"];
    for (const result of await Promise.all([script("list"), ...lines.map((line) => odradek(`transactions ${line}`))]))
      expect(result).toMatchObject({ code: 1, stdout: "", stderr: expect.stringContaining("Kafka 2.7.1 lacks") });
    const line = "abort --topic t --partition 0 --producer-id 7003 --producer-epoch 0 --coordinator-epoch -1";
    expect(await script(line)).toMatchObject({ code: 0, stdout: "" });
  });

  test("print what Apache's tool prints", async () => {
    await cluster.broker(1).stop();
    cluster.broker(1).switchTo("odradek");
    await cluster.broker(1).start();
    // The duration differs between two runs, and rows come in hash-map order.
    const comparable = ({ code, stdout }: Finished) => ({
      code,
      lines: stdout
        .replace(/(\t\d{13} +\t)[\d ]{21}\t/, "$1DURATION\t")
        .split("\n")
        .toSorted(),
    });
    for (const [line, code, rows] of [
      ["list", 0, 2],
      ["describe --transactional-id writer", 0, 2],
      ["describe --transactional-id nobody", 1, 0],
      ["describe-producers --topic t --partition 0", 0, 6],
      ["find-hanging --broker-id 1", 0, 4],
    ] as const) {
      const [theirs, mine] = await Promise.all([
        apache(line),
        run(join(BIN, "kafka-run-class.sh"), [CLASS, ...words(line)]),
      ]);
      expect(comparable(mine), `${theirs.stderr}\n${mine.stderr}`).toEqual(comparable(theirs));
      expect([theirs.code, theirs.stdout.split("\n").length - 1]).toEqual([code, rows]);
    }
  });

  test("each abort a hanging transaction, which releases the committed record", async () => {
    const at = "abort --topic t --partition 0 --start-offset";
    for (const result of await Promise.all([apache(`${at} 2`), script(`${at} 1`)]))
      expect(result).toMatchObject({ code: 0, stdout: "" });
    expect(JSON.parse((await odradek("transactions describe --topic t --json")).stdout)).toMatchObject([
      { lastStableOffset: 0, transactions: [{ producerId: 7000, transactionalId: null, state: "Hanging" }] },
    ]);
    expect(await odradek(`transactions ${at} 0 --yes`)).toMatchObject({ code: 0 });
    expect((await odradek("consume t --from-beginning --isolation read_committed --max 1")).stdout).toBe("committed\n");
  });
});
