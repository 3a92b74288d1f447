// @tier release
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { must } from "../../src/lib/assert.ts";
import { mavenClassPath } from "../support/apache/apache-kafka.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { JVM_MS_MAX, NEWEST_KAFKA } from "../support/apache/newest-kafka.ts";
import { JVM } from "../support/client-matrix/drivers/java.ts";
import { QueueCluster } from "../support/client-matrix/share/queue-cluster.ts";
import {
  franzGoWorker,
  javaWorker,
  librdkafkaWorker,
  PATIENTLY,
  Worker,
  type WorkerProgram,
} from "../support/client-matrix/share/worker.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { freePort, run } from "../support/harness/processes.ts";

/** Other people's share consumers (KIP-932), and Apache's tools for them. */

const tools = await mavenClassPath(`kafka-tools-${NEWEST_KAFKA}`, [`org.apache.kafka:kafka-tools:${NEWEST_KAFKA}`]);

/** Java 4.1 and librdkafka use version 1 of ShareFetch. */
const PROGRAMS = {
  java: await javaWorker(NEWEST_KAFKA),
  "java-4.1": await javaWorker("4.1.1"),
  "franz-go": await franzGoWorker(),
  librdkafka: await librdkafkaWorker(),
};

/** The delivery counts with which each kind of job must come. */
const ATTEMPTS = { good: [1], bad: [1], flaky: [1, 2], poison: [1, 2, 3, 4, 5] };

const numbered = (prefix: string, length: number) => Array.from({ length }, (_, at) => `${prefix}-${at}`);

async function expectWorkDone(queues: QueueCluster, name: string, workers: readonly Worker[]): Promise<void> {
  await queues.untilAssigned(name, workers.length);
  const deliveries: string[] = [];
  const accepted: string[] = [];
  for (const codec of ["none", "gzip", "snappy", "lz4", "zstd"]) {
    const jobs = numbered(codec, 4).flatMap((id) =>
      Object.entries(ATTEMPTS).map(([kind, counts]) => ({ job: `${kind}-${id}`, counts })),
    );
    const values = jobs.map(({ job }) => job);
    await queues.add(name, values, codec);
    deliveries.push(...jobs.flatMap(({ job, counts }) => counts.map((count) => `${job} #${count}`)));
    accepted.push(...values.filter((job) => /^(?:good|flaky)/.test(job)));
  }
  await queues.untilFinished(name);
  const seen = () => ({
    deliveries: workers.flatMap(({ delivered }) => delivered.map(({ job, count }) => `${job} #${count}`)).toSorted(),
    accepted: workers.flatMap(({ confirmed }) => confirmed.map(({ job }) => job)).toSorted(),
    errors: workers.flatMap(({ errors }) => errors),
  });
  await expect
    .poll(seen, { timeout: 10_000 })
    .toEqual({ deliveries: deliveries.toSorted(), accepted: accepted.toSorted(), errors: [] });
}

describe.runIf(tools !== undefined)("on three brokers", () => {
  let queues: QueueCluster;
  beforeAll(async () => {
    queues = await QueueCluster.start();
  }, JVM_MS_MAX);
  afterAll(() => queues?.close());

  test.for(Object.entries(PROGRAMS))("%s accepts, rejects and releases jobs", async ([name, program], { skip }) => {
    await queues.create(name);
    const worker = new Worker(program ?? skip(), name, { "bootstrap.servers": queues.cluster.bootstrap });
    await expectWorkDone(queues, name, [worker]);
  });

  test("Apache's tools configure, read, describe, reset and delete a group", async () => {
    const tool = async (name: string, line: string) => {
      const args = [
        ...jvm(must(tools, "tools"), name, JVM),
        "--bootstrap-server",
        queues.cluster.bootstrap,
        ...line.split(" "),
      ];
      const { code, stdout, stderr } = await run(JAVA, args, { timeoutMs: JVM_MS_MAX });
      if (code !== 0) throw new Error(`${name} ${line} failed:\n${stdout}${stderr}`);
      return stdout;
    };
    const configs = (line: string) => tool("org.apache.kafka.tools.ConfigCommand", `--entity-type groups ${line}`);
    const groups = (line: string) => tool("org.apache.kafka.tools.consumer.group.ShareGroupCommand", line);
    const jobs = numbered("good", 50);
    await queues.cluster.createTopic("tools", 1);
    await queues.add("tools", jobs);

    await configs("--entity-name tools --alter --add-config share.auto.offset.reset=earliest");
    expect(await configs("--describe")).toContain("share.auto.offset.reset=earliest");
    const printed = await tool(
      "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
      "--topic tools --group tools --max-messages 50",
    );
    expect(printed.trim().split("\n")).toEqual(jobs);
    expect(await groups("--describe --group tools")).toMatch(/tools +tools +0 +50 +0\s/);
    expect(await groups("--list --state")).toMatch(/tools +Empty/);

    await groups("--reset-offsets --group tools --topic tools --to-earliest --execute");
    expect(await groups("--describe --group tools")).toMatch(/tools +tools +0 +0 +50\s/);
    const measured = await tool(
      "org.apache.kafka.tools.ShareConsumerPerformance",
      `--topic tools --group tools --num-records 50 --timeout ${JVM_MS_MAX}`,
    );
    expect(measured).toMatch(/, 50, \d+\s*$/);

    const worker = new Worker(must(PROGRAMS.java, "worker"), "tools", {
      "bootstrap.servers": queues.cluster.bootstrap,
      "client.id": "busy",
    });
    await queues.untilAssigned("tools", 1);
    expect(await groups("--describe --group tools --members")).toMatch(/\/127\.0\.0\.1 +busy +1 +tools:0/);
    expect(await groups("--describe --group tools --state")).toMatch(/Stable +1/);
    await worker.process.stop("SIGKILL");
    await queues.untilAssigned("tools", 0);

    expect(await groups("--delete-offsets --group tools --topic tools")).toMatch(/tools +Successful/);
    expect(await groups("--delete --group tools")).toContain("was successful");
    expect(await groups("--list")).not.toContain("tools");
  });
});

describe.runIf(tools !== undefined)("with SASL and ACLs", () => {
  let queues: QueueCluster;
  let bootstrap: string;
  const hire = (program: WorkerProgram, name: string) =>
    new Worker(program, name, { "bootstrap.servers": bootstrap, ...program.login("worker", "secret") });
  const allow = async (line: string) => {
    const args = `--bootstrap-server ${queues.cluster.bootstrap} --add --allow-principal User:worker ${line}`;
    expect(await run(join(packageRoot, "bin/kafka-acls.sh"), args.split(" "))).toMatchObject({ code: 0 });
  };

  // The workers log in at a second listener. The brokers and the test itself use the first.
  beforeAll(async () => {
    queues = await QueueCluster.start({
      "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
      "super.users": "User:ANONYMOUS",
      "sasl.enabled.mechanisms": "PLAIN",
      "listener.name.sasl_plaintext.plain.sasl.jaas.config":
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_worker="secret";',
    });
    for (const broker of queues.cluster.brokers) {
      bootstrap = `127.0.0.1:${await freePort()}`;
      await broker.stop();
      await broker.start({ listeners: `PLAINTEXT://${broker.bootstrap},SASL_PLAINTEXT://${bootstrap}` });
    }
  }, JVM_MS_MAX);
  afterAll(() => queues?.close());

  test("all the clients share one queue, with only Read on its group and topic", async () => {
    await allow("--operation Read --group mixed --topic mixed");
    await queues.create("mixed");
    const programs = Object.values(PROGRAMS).filter((program) => program !== undefined);
    await expectWorkDone(
      queues,
      "mixed",
      programs.map((program) => hire(program, "mixed")),
    );
  });

  test.for([
    { name: "Group", readable: "--topic" },
    { name: "Topic", readable: "--group" },
  ])("Java gets no job without Read on the $name", async ({ name, readable }) => {
    await allow(`--operation Describe --group ${name} --topic ${name}`);
    await allow(`--operation Read ${readable} ${name}`);
    await queues.create(name);
    await queues.add(name, numbered("good", 10));
    const worker = hire(must(PROGRAMS.java, "worker"), name);
    await expect.poll(() => worker.errors.join(), PATIENTLY).toContain(`${name}AuthorizationException`);
    expect(worker.delivered).toEqual([]);
  });
});
