import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import { ClusterAdmin } from "../../src/kafka/client/admin/cluster-admin.ts";
import { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { apacheKafkaClassPath, dumpLog, mavenClassPath } from "../support/apache/apache-kafka.ts";
import { fetchAll } from "../support/requests/fetched-records.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { KafkaCluster, type ClusterBroker } from "../support/clusters/kafka-cluster.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { produceBatch } from "../support/requests/produce-batch.ts";

const classPath = (await apacheKafkaClassPath("2.7.1")) ?? "";
const connectClassPath = await mavenClassPath("kafka-connect-2.7.1", [
  "org.apache.kafka:connect-runtime:2.7.1",
  "org.apache.kafka:connect-file:2.7.1",
]);

/** Topics are compacted by default, with short delays. */
const SETTINGS = {
  "min.insync.replicas": 1,
  "group.initial.rebalance.delay.ms": 0,
  "offsets.topic.num.partitions": 1,
  "offsets.topic.replication.factor": 1,
  "log.cleanup.policy": "compact",
  "log.cleaner.backoff.ms": 100,
  "log.cleaner.min.cleanable.ratio": 0.01,
};

/** A worker scans its class path for plugins when it starts. */
const WORKER_MS_MAX = 60_000;
const SLOW = { timeout: 240_000 };

describe.runIf(classPath !== "" && connectClassPath !== undefined)("compacted topics", () => {
  const directory = temporaryDirectory();
  let cluster: KafkaCluster;
  let broker: ClusterBroker;
  let client: KafkaClient;
  let worker: ServerProcess | undefined;

  beforeAll(async () => {
    cluster = await KafkaCluster.plan(["odradek"], classPath, { settings: SETTINGS });
    broker = cluster.broker(1);
    await broker.start();
    await cluster.waitForAllBrokers();
    const host = realHost({ logLevel: "silent" });
    client = new KafkaClient({
      host,
      bootstrap: [{ host: "127.0.0.1", port: broker.port }],
      clientId: "test",
      requestTimeoutMs: 20_000,
      retryTimeoutMs: 30_000,
      random: host.random,
    });
  });

  afterAll(async () => {
    await worker?.stop("SIGKILL");
    await client?.close();
    await cluster?.close();
    directory.remove();
  });

  async function createTopic(name: string, configs: Readonly<Record<string, string>>): Promise<void> {
    const topic = { name, partitions: 1, replicationFactor: 1, configs: new Map(Object.entries(configs)) };
    expect(await new ClusterAdmin(client).createTopic(topic)).toMatchObject({ code: 0 });
    await cluster.preferred(name);
  }

  function cleanedTo(topic: string): number {
    const path = join(broker.logDir, "cleaner-offset-checkpoint");
    const text = existsSync(path) ? readFileSync(path, "utf8") : "";
    return Number(new RegExp(`^${topic} 0 (\\d+)$`, "m").exec(text)?.[1] ?? 0);
  }

  test("Kafka Connect copies a file to a topic and back, across a restart of worker and broker", SLOW, async () => {
    const source = join(directory.path, "source.txt");
    const sink = join(directory.path, "sink.txt");
    const config = join(directory.path, "worker.properties");
    const logging = join(directory.path, "log4j.properties");
    writeFileSync(
      logging,
      "log4j.rootLogger=WARN, out\nlog4j.appender.out=org.apache.log4j.ConsoleAppender\n" +
        "log4j.appender.out.layout=org.apache.log4j.SimpleLayout\n",
    );
    const url = `http://127.0.0.1:${await freePort()}`;
    writeFileSync(
      config,
      [
        `bootstrap.servers=${broker.bootstrap}`,
        `listeners=${url}`,
        "group.id=connect",
        "key.converter=org.apache.kafka.connect.storage.StringConverter",
        "value.converter=org.apache.kafka.connect.storage.StringConverter",
        "offset.flush.interval.ms=200",
        // A task that is stopped before it has committed its offsets would copy lines twice.
        "offset.flush.timeout.ms=30000",
        "task.shutdown.graceful.timeout.ms=30000",
        "scheduled.rebalance.max.delay.ms=0",
        "offset.storage.partitions=1",
        "status.storage.partitions=1",
        // Every batch gets its own segment, so that the restarted worker reads compacted offsets.
        "offset.storage.segment.ms=1",
        ...["config", "offset", "status"].flatMap((store) => [
          `${store}.storage.topic=connect-${store}`,
          `${store}.storage.replication.factor=1`,
          `${store}.storage.odradek.protected=true`,
        ]),
      ].join("\n"),
    );
    const until = (what: string, condition: () => boolean | Promise<boolean>): Promise<unknown> =>
      eventually(what, condition, WORKER_MS_MAX).catch((error: unknown) => {
        throw new Error(`${String(error)}\n${worker?.output.slice(-5000)}`);
      });
    const startWorker = (): void => {
      const options = ["-Xmx512m", `-Dlog4j.configuration=file:${logging}`];
      const main = "org.apache.kafka.connect.cli.ConnectDistributed";
      worker = new ServerProcess(JAVA, [...jvm(connectClassPath ?? "", main, options), config]);
    };
    const addConnector = (name: string, settings: object): Promise<unknown> =>
      until(`connector ${name} is created`, async () => {
        const request = { method: "PUT", headers: { "content-type": "application/json" } };
        const body = JSON.stringify({ "connector.class": name, ...settings });
        const response = await fetch(`${url}/connectors/${name}/config`, { ...request, body }).catch(() => undefined);
        await response?.text();
        return response?.ok === true;
      });
    let lines = 0;
    const copyMore = async (): Promise<void> => {
      for (const end = lines + 100; lines < end; lines++) appendFileSync(source, `line ${lines}\n`);
      await until(`${lines} lines are copied`, () => readFileSync(sink, "utf8").endsWith(`line ${lines - 1}\n`));
    };

    for (const file of [source, sink]) writeFileSync(file, "");
    await createTopic("lines", { "cleanup.policy": "delete", "odradek.protected": "true" });
    startWorker();
    await addConnector("FileStreamSource", { file: source, topic: "lines" });
    await addConnector("FileStreamSink", { file: sink, topics: "lines" });
    await until("the source offsets are compacted", async () => {
      await copyMore();
      return cleanedTo("connect-offset") >= 2;
    });
    await worker?.stop();
    await broker.stop();
    await broker.start();
    startWorker();
    await copyMore();
    await worker?.stop();
    expect(readFileSync(sink, "utf8")).toBe(readFileSync(source, "utf8"));
  });

  test(
    "Apache's DumpLogSegments and broker read a log that we compacted, and its cleaner continues",
    SLOW,
    async () => {
      const topic = "table";
      await createTopic(topic, { "segment.bytes": "4096" });
      /** `offset key value` of each record. */
      const written: string[] = [];
      const write = async (): Promise<string[]> => {
        const leader = await cluster.connect(broker);
        for (let round = 0; round < 10; round++) {
          for (const codec of ["none", "gzip", "snappy", "lz4", "zstd"] as const) {
            const records = Array.from({ length: 10 }, (_, index) => {
              const offset = written.length;
              const key = index % 2 === 0 ? `shared-${offset % 14}` : `own-${offset}`;
              const value = index === 9 ? null : `value-${offset}`;
              written.push(`${offset} ${key} ${value ?? ""}`);
              return {
                key: Buffer.from(key),
                value: value === null ? null : Buffer.from(value),
                timestamp: Date.now(),
              };
            });
            expect(await produceBatch(leader, topic, records, codec)).toBe(0);
          }
        }
        leader.close();
        const activeBase = Number(/(\d+)\.log$/.exec(broker.segments(topic, 0).at(-1) ?? "")?.[1]);
        await eventually("the log is compacted", () => cleanedTo(topic) === activeBase);
        const keys = written.slice(0, activeBase).map((line) => line.split(" ")[1]);
        return written.filter((_, offset) => offset >= activeBase || keys.lastIndexOf(keys[offset]) === offset);
      };
      const read = async (): Promise<readonly string[]> =>
        (await fetchAll(cluster, broker, { topic, version: 11, from: 0, to: written.length })).lines;

      const expected = await write();
      expect(expected.length).toBeLessThan(0.7 * written.length);
      expect(await read()).toEqual(expected);
      await broker.stop();

      const files = broker
        .segments(topic, 0)
        .flatMap((path) => ["log", "index", "timeindex"].map((kind) => path.replace(/log$/, kind)));
      const { code, stdout, stderr } = await dumpLog(classPath, "--print-data-log", "--files", files.join(","));
      expect(code).toBe(0);
      expect(stdout + stderr).not.toMatch(/Exception|Mismatch|isvalid: false/);
      const dumped = stdout.matchAll(/^\| offset: (\d+) .* key: (\S+)(?: payload: (\S+))?$/gm);
      expect(Array.from(dumped, ([, offset, key, value = ""]) => `${offset} ${key} ${value}`)).toEqual(expected);

      broker.switchTo("apache");
      await broker.start();
      await cluster.preferred(topic);
      expect(await read()).toEqual(expected);
      const more = await write();
      expect(await read()).toEqual(more);
      expect(broker.output).not.toMatch(/corrupt/i);
    },
  );
});
