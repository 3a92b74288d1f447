// @tier release
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { JVM_MS_MAX } from "../support/apache/newest-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { odradek } from "../support/clusters/local-cluster.ts";
import { eventually } from "../support/harness/processes.ts";

const oldest = (await apacheKafkaClassPath("2.7.1")) ?? "";
const bridge = (await apacheKafkaClassPath("3.9.2")) ?? "";
const SETTINGS = { "inter.broker.protocol.version": "2.7", "min.insync.replicas": 1 };

test.runIf(oldest !== "" && bridge !== "")(
  "Apache's brokers start on protected topics and alter them, and those that they leave alone stay protected",
  async () => {
    const cluster = await KafkaCluster.plan(["odradek"], oldest, { settings: SETTINGS });
    onTestFinished(() => cluster.close());
    const broker = cluster.broker(1);
    const topics = (line: string) => odradek(["topics", ...line.split(" "), "--bootstrap", broker.bootstrap]);
    const switchTo = async (...engine: Parameters<typeof broker.switchTo>): Promise<void> => {
      await broker.stop();
      await cluster.waitForDeregistration(broker.id);
      broker.switchTo(...engine);
      await broker.start();
      await eventually("the topics are served", async () => (await topics("describe kept")).code === 0);
    };
    await broker.start();
    for (const name of ["oldest", "bridge", "kept"])
      expect(await topics(`create ${name} -p 1 -r 1 -c odradek.protected=true`)).toMatchObject({ code: 0 });
    // This leaves a notification of ours for Apache's brokers to read.
    expect(await topics("alter kept --set flush.ms=5000")).toMatchObject({ code: 0 });

    for (const [name, classPath] of Object.entries({ oldest, bridge })) {
      await switchTo("apache", { classPath });
      expect(await topics(`alter ${name} --set retention.ms=5000000`)).toMatchObject({ code: 0 });
    }
    await switchTo("odradek");
    expect(await topics("delete oldest bridge kept")).toMatchObject({
      code: 1,
      stdout: "deleted topic bridge\ndeleted topic oldest\n",
      stderr: expect.stringContaining("topic kept is protected"),
    });
  },
  3 * JVM_MS_MAX,
);
