import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { startApacheZooKeeper } from "../support/apache/apache-zookeeper.ts";
import { JAVA, jvm } from "../support/apache/jvm.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

const classPath = await apacheKafkaClassPath("2.7.1");

const odradek = (line: string) => run(join(packageRoot, "bin/odradek"), line.split(" "));

test.skipIf(classPath === undefined)("status and doctor read a cluster of Apache's servers", async () => {
  const zookeeper = await startApacheZooKeeper({ classPath: classPath ?? "" });
  const place = temporaryDirectory();
  const [member, address] = [`127.0.0.1:${zookeeper.port}`, `127.0.0.1:${await freePort()}`];
  const file = join(place.path, "server.properties");
  const lines = [
    "broker.id=7",
    `listeners=PLAINTEXT://${address}`,
    `log.dirs=${place.path}/logs`,
    `zookeeper.connect=${member}/kafka`,
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
  ];
  writeFileSync(file, lines.join("\n"));
  const broker = new ServerProcess(JAVA, [...jvm(classPath ?? "", "kafka.Kafka", ["-Xmx512m"]), file]);
  onTestFinished(async () => {
    await broker.stop("SIGKILL");
    await zookeeper.stop();
    place.remove();
  });
  await eventually("the broker has started", () => broker.output.includes("] started"));
  await eventually("the cluster is healthy", async () => (await odradek(`status --bootstrap ${address}`)).code === 0);

  for (const option of [`--bootstrap ${address}`, `--zookeeper ${member}/kafka`, `--server-config ${file}`]) {
    expect(JSON.parse((await odradek(`status --json ${option}`)).stdout)).toMatchObject({
      healthy: true,
      members: [{ address: member, mode: "standalone" }],
      brokers: [{ id: 7, address, up: true, controller: true }],
    });
  }

  await odradek(`topics create strict --bootstrap ${address}`);
  await odradek(`topics alter strict --set min.insync.replicas=2 --bootstrap ${address}`);
  const findings = await eventually("the broker has applied the topic's config", async () => {
    const { stdout } = await odradek(`doctor --json --bootstrap ${address}`);
    return stdout.includes("strict") && (JSON.parse(stdout) as { findings: unknown[] }).findings;
  });
  expect(findings).toMatchObject([
    { code: "replication-factor-too-high", message: expect.stringMatching(/^offsets.topic.replication.factor is 3/) },
    { code: "topic-min-isr-too-high" },
  ]);
  const described = await odradek(`topics describe strict --writes --json --bootstrap ${address}`);
  expect(JSON.parse(described.stdout)).toMatchObject([{ writes: { recordsPerSecond: 0 }, refusals: null }]);
  expect(described.stderr).toContain("not reported for broker 7");
});
