import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { run } from "../support/harness/processes.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const DAY_MS = 86_400_000;

test.runIf(classPath !== undefined)("commands find the records that Apache's search by time misses", async () => {
  const settings = {
    "offsets.topic.num.partitions": 1,
    "offsets.topic.replication.factor": 1,
    "min.insync.replicas": 1,
  };
  const cluster = await KafkaCluster.plan(["apache"], classPath ?? "", { settings });
  onTestFinished(() => cluster.close());
  await cluster.broker(1).start();
  const output = async (line: string, input = "") => {
    const [program, ...args] = `${line} --bootstrap-server ${cluster.bootstrap}`.split(" ");
    const { code, stdout, stderr } = await run(join(packageRoot, "bin", program), args, { input });
    expect(code, `${line}\n${stderr}`).toBe(0);
    return stdout;
  };
  const addSegment = (topic: string, ...days: number[]) =>
    output(
      `odradek produce ${topic} --json`,
      days.map((day) => JSON.stringify({ value: String(day), timestamp: Date.now() + day * DAY_MS })).join("\n"),
    );
  for (const topic of ["t", "old"]) await output(`odradek topics create ${topic} -p 1 -r 1 -c segment.bytes=145`);
  await addSegment("t", 365, -3);
  await addSegment("t", -2, 0);
  await output("odradek topics trim t --before-offset 1");

  const script = "kafka-consumer-groups.sh --group g --topic t --reset-offsets --by-duration P1D --dry-run --export";
  expect(await output(script), "Kafka's script believes the broker").toContain("t,0,4");
  expect(await output("odradek groups reset g --topic t --by-duration 1d --json")).toContain(
    '"partition":0,"offset":3,',
  );
  expect(await output("odradek consume t --since 1d --to-end")).toBe("0\n");
  await addSegment("t", -4);
  expect(await output("odradek topics trim t --before 1d")).toContain("leaving 3 to 4");

  await addSegment("old", -3, -2);
  expect(await output("odradek topics trim old --before 1d")).toContain("leaving no records");
});
