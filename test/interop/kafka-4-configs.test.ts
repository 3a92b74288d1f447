import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { brokerKeys } from "../../src/kafka/config/broker-keys.ts";
import { whyKeyIsIgnored } from "../../src/kafka/config/keys/ignored.ts";
import { topicKeys } from "../../src/kafka/config/topic-config.ts";
import type { ConfigTable } from "../../src/lib/config/key.ts";
import { apacheKafkaClassPath, mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { odradek } from "../support/clusters/local-cluster.ts";
import { JVM_MS_MAX, NEWEST_KAFKA, startNewestKafka, writeProperties } from "../support/apache/newest-kafka.ts";
import { eventually, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

const reference = (await apacheKafkaClassPath("2.7.1")) ?? "";
const newest = (await apacheKafkaClassPath(NEWEST_KAFKA)) ?? "";
/** Maven Central has no MirrorMaker of 4.4.0. */
const MIRROR_MAKER = "4.3.1";
const mirror =
  (await mavenClassPath(`connect-mirror-${MIRROR_MAKER}`, [
    `org.apache.kafka:connect-mirror:${MIRROR_MAKER}`,
    `org.apache.kafka:connect-runtime:${MIRROR_MAKER}`,
  ])) ?? "";
const found = [reference, newest, mirror].every((classPath) => classPath !== "");

/** docs/reference/config.md explains these. */
const OTHER_DEFAULTS = /timestamp\.after\.max\.ms$|^producer\.id\.expiration\.ms$|\.jwt\.\w+\.class$/;

test.runIf(found)(
  "every config of the newest Kafka is known, and the later ones have its type and default",
  async () => {
    const source = join(import.meta.dirname, "../support/apache/ConfigKeys.java");
    const { stdout } = await run(JAVA, jvm(newest, source), { timeoutMs: JVM_MS_MAX });
    const rows = stdout
      .trim()
      .split("\n")
      .map((line) => line.split("\t"));
    expect(rows.length).toBeGreaterThan(300);
    const problems = rows.flatMap(([table, name = "", type, fallback = ""]) => {
      const key = ((table === "topic" ? topicKeys : brokerKeys) as ConfigTable)[name];
      if (key === undefined)
        return table === "broker" && (name === "config.providers" || whyKeyIsIgnored(name) !== undefined)
          ? []
          : `${name} is unknown`;
      const isAlike = key.type === type && (OTHER_DEFAULTS.test(name) || (key.default?.text ?? "null") === fallback);
      return key.since === undefined || isAlike ? [] : `${name} is ${type} ${fallback}`;
    });
    expect(problems).toEqual([]);
  },
  JVM_MS_MAX,
);

const SINGLE = { "min.insync.replicas": 1, "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1 };
const LATER = [
  "compression.gzip.level=5",
  "compression.lz4.level=3",
  "compression.zstd.level=7",
  "message.timestamp.before.max.ms=86400000",
  "message.timestamp.after.max.ms=60000",
  "max.decompressed.message.bytes=100000",
  "local.retention.ms=3600000",
  "local.retention.bytes=1000000",
  "remote.storage.enable=false",
  "remote.log.copy.disable=true",
  "remote.log.delete.on.disable=true",
  "remote.copy.lag.ms=5",
  "remote.copy.lag.bytes=5",
  "errors.deadletterqueue.group.enable=false",
];

test.runIf(found)(
  "MirrorMaker 2 copies a topic with the later configs from the newest Kafka, and Apache 2.7.1 then serves it",
  async () => {
    const directory = temporaryDirectory();
    onTestFinished(() => directory.remove());
    const source = await startNewestKafka(newest, directory.path, SINGLE);
    onTestFinished(async () => void (await source.server.stop("SIGKILL")));
    const cluster = await KafkaCluster.plan(["odradek"], reference, { settings: SINGLE });
    onTestFinished(() => cluster.close());
    const target = cluster.broker(1);
    await target.start();
    const command = (bootstrap: string, line: string) => odradek([...line.split(" "), "--bootstrap", bootstrap]);
    const created = await command(
      source.bootstrap,
      `topics create t --partitions 1 --replication-factor 1 --config ${LATER.join(" --config ")}`,
    );
    expect(created).toMatchObject({ code: 0 });
    expect(await run("kcat", ["-P", "-b", source.bootstrap, "-t", "t"], { input: "a\nb\nc\n" })).toMatchObject({
      code: 0,
    });

    const internal = [
      "",
      "checkpoints.topic.",
      "heartbeats.topic.",
      "offset-syncs.topic.",
      "offset.storage.",
      "status.storage.",
      "config.storage.",
    ];
    const file = writeProperties(join(directory.path, "mm2.properties"), {
      clusters: "new,ours",
      "new.bootstrap.servers": source.bootstrap,
      "ours.bootstrap.servers": target.bootstrap,
      "new->ours.enabled": true,
      "new->ours.topics": "t",
      "ours->new.emit.heartbeats.enabled": false,
      // By default it leaves the limits on timestamps behind.
      "config.properties.exclude": "min.insync.replicas",
      "plugin.discovery": "service_load",
      ...Object.fromEntries(internal.map((prefix) => [`${prefix}replication.factor`, 1])),
    });
    const maker = new ServerProcess(JAVA, [
      ...jvm(mirror, "org.apache.kafka.connect.mirror.MirrorMaker", ["-Xmx512m"]),
      file,
    ]);
    onTestFinished(async () => void (await maker.stop("SIGKILL")));
    const hasRecords = async (): Promise<boolean> =>
      (await run("kcat", ["-C", "-q", "-e", "-b", target.bootstrap, "-t", "new.t"])).stdout === "a\nb\nc\n";
    const isMirrored = async (): Promise<boolean> => target.directories("new.t").length > 0 && hasRecords();
    await eventually("the records are mirrored", isMirrored, JVM_MS_MAX).catch((error: unknown) => {
      throw new Error(`${String(error)}\n${maker.output.slice(-4000)}`);
    });
    const described = await command(target.bootstrap, "topics describe new.t");
    for (const config of LATER) expect(described.stdout).toContain(config);
    await Promise.all([maker.stop("SIGKILL"), source.server.stop("SIGKILL"), target.stop()]);

    // What the deployer's preflight says of these configs.
    target.switchTo("apache");
    await target.start();
    await eventually("Apache serves the records", hasRecords);
    const alter = (options: string) => command(target.bootstrap, `topics alter new.t ${options}`);
    expect((await alter("--set retention.ms=5000000")).stderr).toContain("Unknown topic config name");
    expect(await alter(LATER.map((config) => `--unset ${config.split("=")[0]}`).join(" "))).toMatchObject({ code: 0 });
    await eventually("Apache changes the topic", async () => (await alter("--set retention.ms=5000000")).code === 0);
  },
  4 * JVM_MS_MAX,
);
