import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { JavaTools } from "../support/client-matrix/drivers/java.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import type { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { startCluster } from "../support/clusters/odradek-cluster.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

/** Apache's ReassignPartitionsCommand against our cluster, and our script beside it on a topic of the same shape. */

const classPath = (await JavaTools.of("reference"))?.classPath ?? "";
const BIN = resolve(import.meta.dirname, "../../bin");
const directory = temporaryDirectory();
afterAll(() => directory.remove());

const OPTIONS = { cwd: directory.path, timeoutMs: 55_000 };
const TOPICS = ["theirs", "mine"] as const;
const FILE = "--reassignment-json-file TOPIC.json";

describe.runIf(classPath !== "")("kafka-reassign-partitions.sh", () => {
  let cluster: KafkaCluster;
  let server = "";
  const script = (name: string, line: string) => run(join(BIN, name), line.split(" "), OPTIONS);

  /** Runs Apache's tool for one topic, then ours for the other. Returns the output that they have in common. */
  async function same(line: string, connection = server): Promise<string> {
    const [theirLine = "", myLine = ""] = TOPICS.map((topic) => `${connection} ${line.replaceAll("TOPIC", topic)}`);
    const tool = jvm(classPath, "kafka.admin.ReassignPartitionsCommand");
    const theirs = await run(JAVA, [...tool, ...theirLine.split(" ")], OPTIONS);
    const mine = await script("kafka-reassign-partitions.sh", myLine);
    const [expected = "", actual] = [theirs, mine].map(({ code, stdout }) =>
      `${stdout}exit ${code}`
        .replaceAll(/theirs|mine/g, "TOPIC")
        // Apache prints the brokers in the order of a hash table.
        .replace(/(?<=on brokers )\S+/, (ids) => ids.split(",").toSorted().join(",")),
    );
    expect(actual, `${theirs.stderr}\n${mine.stderr}`).toBe(expected);
    return expected;
  }

  function writeFiles(content: (topic: string) => unknown): void {
    for (const topic of TOPICS) writeFileSync(join(directory.path, `${topic}.json`), JSON.stringify(content(topic)));
  }

  async function untilOn(id: number): Promise<void> {
    for (const topic of TOPICS)
      await cluster.until(`${topic} is on broker ${id}`, topic, ([first]) => first?.replicas.join() === String(id));
  }

  beforeAll(async () => {
    // Small fetches, so that the throttle holds the moves back.
    cluster = await startCluster({ classPath, settings: { "replica.fetch.max.bytes": 16_384 } });
    server = `--bootstrap-server ${cluster.bootstrap}`;
    for (const topic of TOPICS) {
      const create = `${server} --create --topic ${topic} --replica-assignment 1`;
      expect(await script("kafka-topics.sh", create)).toMatchObject({ code: 0 });
      const props = `--producer-props bootstrap.servers=${cluster.bootstrap} acks=all`;
      const load = `--topic ${topic} --num-records 1000 --record-size 1000 --throughput -1 ${props}`;
      expect(await script("kafka-producer-perf-test.sh", load)).toMatchObject({ code: 0 });
    }
  });

  afterAll(() => cluster?.close());

  test("generates the same assignment", async () => {
    writeFiles((topic) => ({ version: 1, topics: [{ topic }] }));
    expect(await same("--generate --topics-to-move-json-file TOPIC.json --broker-list 2")).toContain('"replicas":[2]');
  });

  test("starts, lists and cancels a throttled move", async () => {
    writeFiles((topic) => ({ version: 1, partitions: [{ topic, partition: 0, replicas: [2] }] }));
    expect(await same(`--execute ${FILE} --additional --throttle 1024`)).toContain("Successfully started");
    expect(await same("--list")).toContain("TOPIC-0: replicas: 2,1. adding: 2. removing: 1.");
    expect(await same(`--cancel ${FILE} --preserve-throttles`)).toContain("Successfully cancelled");
    await untilOn(1);
    expect(await same(`--verify ${FILE}`)).toMatch(/is 1 rather than 2.*Clearing topic-level/s);
  });

  test("completes a move, also through ZooKeeper", async () => {
    const logDirs = [cluster.broker(2).logDir];
    writeFiles((topic) => ({ partitions: [{ topic, partition: 0, replicas: [2], log_dirs: logDirs }] }));
    expect(await same(`--execute ${FILE} --additional`)).toContain("Successfully started log directory move");
    await untilOn(2);
    expect(await same(`--verify ${FILE}`)).toMatch(/is complete.*completed successfully/s);

    writeFiles((topic) => ({ partitions: [{ topic, partition: 0, replicas: [3] }] }));
    const zookeeper = `--zookeeper ${cluster.zookeeper}`;
    const tool = jvm(classPath, "kafka.admin.ReassignPartitionsCommand");
    const execute = (topic: string): string => `${zookeeper} --execute ${FILE.replace("TOPIC", topic)}`;
    const theirs = await run(JAVA, [...tool, ...execute("theirs").split(" ")], OPTIONS);
    // Both tools refuse to start while another move is in progress.
    await cluster.until("theirs is on broker 3", "theirs", ([first]) => first?.replicas.join() === "3");
    const mine = await script("kafka-reassign-partitions.sh", execute("mine"));
    expect(mine.stdout.replaceAll("mine", "theirs")).toBe(theirs.stdout);
    await untilOn(3);
    expect(await same(`--verify ${FILE}`, zookeeper)).toContain("is complete");
  });
});
