import { appendFileSync, existsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { JVM_MS_MAX, writeProperties } from "../support/apache/newest-kafka.ts";
import { PYTHON } from "../support/client-matrix/drivers/python.ts";
import { outputOf, type Site } from "../support/clusters/site.ts";
import { caughtUp, kcat, OFTEN, recordsOf, startSite, until } from "../support/clusters/standby.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { freePort, run, ServerProcess } from "../support/harness/processes.ts";

/** The faults and cures in the tables "What applications need" of docs/operate/take-over.md. */

const sparkClassPath = await mavenClassPath("spark-3.5.3", [
  "org.apache.spark:spark-sql_2.12:3.5.3",
  "org.apache.spark:spark-sql-kafka-0-10_2.12:3.5.3",
]);
const connectClassPath = await mavenClassPath("kafka-connect-2.7.1", [
  "org.apache.kafka:connect-runtime:2.7.1",
  "org.apache.kafka:connect-file:2.7.1",
]);

const FOUR_JOBS = { timeout: 5 * JVM_MS_MAX };

const program = (name: string): string => join(packageRoot, "test/support/applications", name);
const write = (site: Site, topic: string, value: string) => kcat(site, ["-P", "-t", topic], `${value}\n`);

async function startSites(...topics: readonly string[]) {
  const flags = topics.flatMap((topic) => ["--topic", `${topic}:1`]);
  const [source, standby] = await Promise.all([startSite(...flags), startSite()]);
  return {
    source,
    standby,
    /** What the source takes after this is lost in the disaster. */
    copy: async () => {
      const follower = standby.follow([...source.asSource, ...OFTEN]);
      await caughtUp(standby, follower);
      await follower.stop();
    },
    disaster: async () => {
      await source.kill();
      await outputOf(standby.standby("take-over", "--without-source"));
    },
  };
}

function startJava(args: readonly string[]): ServerProcess {
  const started = new ServerProcess(JAVA, args);
  onTestFinished(async () => void (await started.stop("SIGKILL")));
  return started;
}

test("kafka-python 2.0.2 fails to parse the gap's marker as JSON, unless its deserializer skips markers", async () => {
  const { source, standby, copy, disaster } = await startSites("t");
  await write(source, "t", "1");
  await copy();
  await disaster();
  await write(standby, "t", "2");
  const read = (mode: string) =>
    run(PYTHON, [program("json_reader.py"), standby.bootstrap, "t", "2", mode], { timeoutMs: JVM_MS_MAX });
  expect(await read("strict")).toMatchObject({ code: 1, stderr: expect.stringContaining("DecodeError") });
  expect(await outputOf(read("tolerant"))).toBe("[1, 2]\n");
});

test.runIf(sparkClassPath !== undefined)(
  "Spark crosses the gap in one batch without maxOffsetsPerTrigger",
  FOUR_JOBS,
  async () => {
    const { source, standby, copy, disaster } = await startSites("t");
    const checkpoints = standby.path("checkpoints");
    /** Runs the job until it has committed a batch whose line matches. Returns the values of all its batches. */
    const runJob = async (site: Site, limit: readonly string[], last: RegExp): Promise<string[]> => {
      const options = [
        "-Xmx1g",
        "--add-opens=java.base/sun.nio.ch=ALL-UNNAMED",
        `-Djava.io.tmpdir=${standby.path(".")}`,
      ];
      const main = jvm(sparkClassPath!, program("SparkJob.java"), options);
      const job = startJava([...main, site.bootstrap, "t", checkpoints, ...limit]);
      const isDone = () => existsSync(join(checkpoints, "commits", last.exec(job.output)?.[1] ?? "none"));
      await until(`Spark commits ${last}`, isDone, () => job.output);
      await job.stop("SIGKILL");
      return [...job.output.matchAll(/^batch \d+ \[(.+)\]$/gm)].map((match) => match[1]!);
    };
    const limited = ["10000"];
    await write(source, "t", "copied");
    await copy();
    await write(source, "t", "lost");
    expect(await runJob(source, limited, /batch (\d+) .*lost/)).toEqual(["copied, lost"]);
    await disaster();
    await write(standby, "t", "new");

    expect(await runJob(standby, limited, /batch (3) /)).toEqual([]);
    expect(await runJob(standby, [], /batch (\d+) .*new/)).toEqual(["new"]);
    await write(standby, "t", "later");
    expect(await runJob(standby, limited, /batch (\d+) .*later/)).toEqual(["later"]);
  },
);

test.runIf(connectClassPath !== undefined).for([
  { worker: "keeps running", expected: ["copied", "new"] },
  { worker: "is killed before it reaches the standby", expected: ["copied", "lost", "new"] },
])("a Connect source whose worker $worker leaves $expected", async ({ worker: fate, expected }) => {
  const { source, standby, copy, disaster } = await startSites("lines");
  const [file, url] = [standby.path("lines.txt"), `http://127.0.0.1:${await freePort()}`];
  const config = writeProperties(standby.path("worker.properties"), {
    "bootstrap.servers": source.bootstrap,
    listeners: url,
    "group.id": "connect",
    "key.converter": "org.apache.kafka.connect.storage.StringConverter",
    "value.converter": "org.apache.kafka.connect.storage.StringConverter",
    "offset.flush.interval.ms": 200,
    "scheduled.rebalance.max.delay.ms": 0,
    ...Object.fromEntries(
      ["config", "offset", "status"].flatMap((store) => [
        [`${store}.storage.topic`, `connect-${store}`],
        [`${store}.storage.replication.factor`, 1],
      ]),
    ),
    "offset.storage.partitions": 1,
    "status.storage.partitions": 1,
  });
  const startWorker = () =>
    startJava([...jvm(connectClassPath!, "org.apache.kafka.connect.cli.ConnectDistributed", ["-Xmx512m"]), config]);
  let worker = startWorker();
  const log = () => worker.output;
  /** Appends a line, and waits until the worker has sent it and stored its position. */
  const send = async (line: string): Promise<void> => {
    appendFileSync(file, `${line}\n`);
    const position = `:${statSync(file).size}}`;
    const isStored = async () =>
      (await recordsOf(source.bootstrap, "connect-offset", "%s")).some((value) => value.endsWith(position));
    await until(`the worker sends the line "${line}"`, isStored, log);
  };
  writeFileSync(file, "");
  const body = JSON.stringify({ "connector.class": "FileStreamSource", file, topic: "lines" });
  const request = { method: "PUT", headers: { "content-type": "application/json" }, body };
  const isCreated = () =>
    fetch(`${url}/connectors/lines/config`, request).then(
      ({ ok }) => ok,
      () => false,
    );
  await until("the connector is created", isCreated, log);
  await send("copied");
  await copy();
  await send("lost");
  await disaster();

  if (fate !== "keeps running") await worker.stop("SIGKILL");
  await standby.takeAddressOf(source);
  if (fate !== "keeps running") worker = startWorker();
  await send("new");
  expect(await recordsOf(source.bootstrap, "lines", "%s")).toEqual(expected);
});
