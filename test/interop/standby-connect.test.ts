import { appendFileSync, statSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { writeProperties } from "../support/apache/newest-kafka.ts";
import { outputOf } from "../support/clusters/site.ts";
import { caughtUp, OFTEN, recordsOf, startSite, until } from "../support/clusters/standby.ts";
import { freePort, ServerProcess } from "../support/harness/processes.ts";

/** The row on Kafka Connect in "What applications need" of docs/operate/lost.md: its fault, and its cure. */

const connectClassPath = await mavenClassPath("kafka-connect-2.7.1", [
  "org.apache.kafka:connect-runtime:2.7.1",
  "org.apache.kafka:connect-file:2.7.1",
]);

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
    // With 0, this release never assigns the tasks again that a worker gave up while the cluster was unreachable.
    "scheduled.rebalance.max.delay.ms": 1000,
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
