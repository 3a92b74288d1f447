import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { JavaTools } from "../support/client-matrix/drivers/java.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import type { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { startCluster } from "../support/clusters/odradek-cluster.ts";
import { eventually, run, temporaryDirectory, type Finished } from "../support/harness/processes.ts";
import { segmentSamples } from "../support/requests/segment-samples.ts";

/**
 * The dump, performance, offset, election and deletion tools beside Apache Kafka's own classes: the same standard
 * output and exit code. Ours are run by their class names, through kafka-run-class.sh.
 */

const classPath = (await JavaTools.of("reference"))?.classPath ?? "";
const newestClassPath = (await JavaTools.of("newest"))?.classPath ?? "";

const BIN = resolve(import.meta.dirname, "../../bin");
const directory = temporaryDirectory();
afterAll(() => directory.remove());

const OPTIONS = { cwd: directory.path, timeoutMs: 55_000 };

function apache(className: string, line: string, path = classPath): Promise<Finished> {
  return run(JAVA, [...jvm(path, className, ["-Dfile.encoding=UTF-8"]), ...line.split(" ")], OPTIONS);
}

function script(name: string, line: string): Promise<Finished> {
  return run(join(BIN, name), line.split(" "), OPTIONS);
}

function ours(className: string, line: string): Promise<Finished> {
  return script("kafka-run-class.sh", `${className} ${line}`);
}

/** Runs both and expects the same result. Returns Apache's and ours. */
async function same(
  className: string,
  line: string,
  normalize = (stdout: string): unknown => stdout,
  path = classPath,
): Promise<readonly [Finished, Finished]> {
  const [theirs, mine] = await Promise.all([apache(className, line, path), ours(className, line)]);
  expect({ code: mine.code, stdout: normalize(mine.stdout) }, `${theirs.stderr}\n${mine.stderr}`).toEqual({
    code: theirs.code,
    stdout: normalize(theirs.stdout),
  });
  if (theirs.code !== 0) expect(mine.stderr).not.toBe("");
  return [theirs, mine];
}

const sortedLines = (text: string): string[] => text.split("\n").toSorted();

describe.runIf(classPath !== "")("kafka-dump-log.sh", () => {
  const DUMP = "kafka.tools.DumpLogSegments";
  const GOOD = "good/100.log,good/100.index,good/100.timeindex,good/100.txnindex,good/117.snapshot,old/0.log";

  beforeAll(() => {
    for (const [name, bytes] of segmentSamples()) {
      mkdirSync(dirname(join(directory.path, name)), { recursive: true });
      writeFileSync(join(directory.path, name), bytes);
    }
  });

  test.each([
    [0, `--files ${GOOD},zeroed/100.snapshot,meta.properties`],
    [0, `--files ${GOOD} --print-data-log --verify-index-only`],
    [0, "--files offsets/0.log --offsets-decoder"],
    [0, "--files transactions/0.log --transaction-log-decoder"],
    [
      0,
      "--files numbers/0.log --key-decoder-class kafka.serializer.IntegerDecoder --value-decoder-class kafka.serializer.LongDecoder",
    ],
    [1, "--files good/100.index,good/100.timeindex,zeroed/100.index --index-sanity-check"],
    [1, "--files zeroed/100.log"],
  ])("exits with %i: %s", async (code, line) => {
    const [theirs] = await same(DUMP, line);
    expect(theirs.code).toBe(code);
  });

  test("reports the same inconsistencies", async () => {
    const [theirs, mine] = await same(DUMP, "--files bad/100.log,bad/100.index,bad/100.timeindex --deep-iteration");
    const findings = theirs.stderr.split("\n").filter((line) => !/^(SLF4J|log4j|\[main\])/.test(line));
    expect(sortedLines(mine.stderr)).toEqual(findings.toSorted());
    expect(findings.length).toBeGreaterThan(10);
  });
});

describe.runIf(classPath !== "")("on a cluster", () => {
  const PRODUCER = "org.apache.kafka.tools.ProducerPerformance";
  const ELECTION = "kafka.admin.LeaderElectionCommand";
  let cluster: KafkaCluster;
  let server = "";

  beforeAll(async () => {
    cluster = await startCluster({
      classPath,
      settings: { "auto.leader.rebalance.enable": false, "offsets.topic.num.partitions": 1 },
    });
    server = `--bootstrap-server ${cluster.bootstrap}`;
    const topics = { wide: Array(11).fill("1:2").join(","), theirs: "3:1", mine12: "3:1", perf: "1:2,2:1" };
    for (const [name, assignment] of Object.entries(topics)) {
      const line = `${server} --create --topic ${name} --replica-assignment ${assignment}`;
      expect(await script("kafka-topics.sh", line)).toMatchObject({ code: 0 });
    }
    for (const topic of ["wide", "theirs", "mine12"]) {
      const props = `--producer-props bootstrap.servers=${cluster.bootstrap} acks=all`;
      const line = `--topic ${topic} --num-records 500 --record-size 100 --throughput -1 ${props}`;
      expect(await script("kafka-producer-perf-test.sh", line)).toMatchObject({ code: 0 });
    }
  });

  afterAll(() => cluster?.close());

  /** Keeps the number of decimals, but not the values. */
  const shape = (text: string): string =>
    text.replaceAll(/\.\d+/g, ({ length }) => `.${length}`).replaceAll(/\d+(?=\.\d| ms)/g, "N");

  test("the performance tests print the same lines, and read each other's records", async () => {
    writeFileSync(join(directory.path, "payloads.txt"), `${"a".repeat(100)}\n${"b".repeat(100)}\n\n`);
    const props = `--producer-props bootstrap.servers=${cluster.bootstrap} acks=all`;
    for (const more of [
      `--num-record 2000 --record-size 100 --throughput -1 ${props} compression.type=lz4 enable.idempotence=true`,
      `--num-records 500 --payload-file payloads.txt --throughput 5000 ${props}`,
    ]) {
      const [, mine] = await same(PRODUCER, `--topic perf ${more}`, (stdout) =>
        // On a slow machine there may be progress lines.
        shape(stdout.replaceAll(/^.*max latency\.\n/gm, "")),
      );
      expect(mine.stdout).toContain("99.9th.");
    }
    const line = `${server} --topic perf --messages 5000 --threads 2 --timeout 50000`;
    const [, mine] = await same("kafka.tools.ConsumerPerformance", line, (stdout) =>
      stdout.split("\n").map((row) =>
        row.split(", ").map((field, column) => {
          if (column === 2 || column === 4) return field;
          return field.replace(/^-?\d+/, "N").replaceAll(/\d/g, "0");
        }),
      ),
    );
    expect(mine.stdout).toMatch(/, 0\.4768, [\d.]+, 5000, /);
  });

  test("kafka-dump-log.sh on a broker's files", async () => {
    const files = (topic: string): string =>
      ["log", "index", "timeindex"]
        .map((extension) => join(cluster.brokers[0]?.logDir ?? "", `${topic}-0`, `${"0".repeat(20)}.${extension}`))
        .join(",");
    const line = `--offsets-decoder --files ${files("__consumer_offsets")}`;
    const [, mine] = await same("kafka.tools.DumpLogSegments", line);
    expect(mine.stdout).toContain("offset_commit::group=perf-consumer-");
  });

  test.each([
    "--topic wide",
    "--topic wide --partitions 10,2,99 --time -2",
    "--topic wide --time 99999999999999",
    "--topic none",
  ])("GetOffsetShell %s", async (line) => {
    await same("kafka.tools.GetOffsetShell", `--broker-list ${cluster.bootstrap} ${line}`);
  });

  test
    .runIf(newestClassPath !== "")
    .each([
      "--topic wi.*,perf --time 1",
      "--topic-partitions wide:9-,:-1 --exclude-internal-topics --time max-timestamp",
    ])("kafka-get-offsets.sh %s", async (line) => {
    const [, mine] = await same(
      "org.apache.kafka.tools.GetOffsetShell",
      `${server} ${line}`,
      undefined,
      newestClassPath,
    );
    expect(mine.stdout).toContain("perf:0:");
  });

  test("kafka-broker-api-versions.sh", async () => {
    await same("kafka.admin.BrokerApiVersionsCommand", server, (stdout) => stdout.split(/(?<=\n\)\n)/).toSorted());
  });

  test("kafka-log-dirs.sh", async () => {
    // Apache's prints brokers and partitions in the order of hash maps.
    const line = `${server} --describe --broker-list 2,1 --topic-list wide,mine12`;
    const [, mine] = await same("kafka.admin.LogDirsCommand", line, (stdout) =>
      stdout
        .replaceAll(/(?<="partitions":\[)\{.*?\}(?=\])/g, (list) =>
          list
            .split(/,(?=\{)/)
            .toSorted()
            .join(","),
        )
        .split(/,?(?=\{"broker":)|\]\}\n$/)
        .toSorted(),
    );
    expect(mine.stdout).toContain('{"partition":"wide-10","size":');
  });

  /** Runs each tool on its own topic, for NAME. */
  async function sameForOwnTopic(className: string, line: string): Promise<string> {
    const [theirs, mine] = await Promise.all([
      apache(className, line.replace("NAME", "theirs")),
      ours(className, line.replace("NAME", "mine12")),
    ]);
    expect([mine.code, sortedLines(mine.stdout.replaceAll("mine12", "theirs"))]).toEqual([
      theirs.code,
      sortedLines(theirs.stdout),
    ]);
    return mine.stdout;
  }

  test("kafka-delete-records.sh", async () => {
    for (const topic of ["theirs", "mine12"]) {
      const partitions = [
        { topic, partition: 0, offset: 120 },
        { topic: "wide", partition: 0, offset: 1_000_000 },
        { topic: "none", partition: 0, offset: 1 },
      ];
      writeFileSync(join(directory.path, `${topic}.json`), JSON.stringify({ version: 1, partitions }));
    }
    expect(
      await sameForOwnTopic("kafka.admin.DeleteRecordsCommand", `${server} --offset-json-file NAME.json`),
    ).toContain("partition: mine12-0\tlow_watermark: 120\n");
  });

  test("kafka-leader-election.sh", async () => {
    const third = cluster.brokers[2];
    const line = `${server} --election-type preferred --topic NAME --partition 0`;
    await third?.stop();
    expect(await sameForOwnTopic(ELECTION, line)).toContain("PreferredLeaderNotAvailableException");
    await third?.start();
    await eventually("all replicas in sync", async () => {
      const { code, stdout } = await script("kafka-topics.sh", `${server} --describe --under-replicated-partitions`);
      return code === 0 && stdout === "";
    });
    expect(await sameForOwnTopic(ELECTION, line)).toContain("Successfully completed");
    await same(ELECTION, `${server} --election-type UNCLEAN --all-topic-partitions`);
    // Apache's lists the wrong partitions in this line.
    const [, mine] = await same(
      ELECTION,
      `${server} --election-type preferred --path-to-json-file mine12.json`,
      (stdout) => stdout.replace(/(?<=already elected for partitions ).*/, ""),
    );
    expect(mine.stdout).toContain("Valid replica already elected for partitions mine12-0, wide-0\n");
  });
});
