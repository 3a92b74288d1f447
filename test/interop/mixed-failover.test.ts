// @tier release
import { expect, onTestFinished, test } from "vitest";
import { apacheKafkaClassPath } from "../support/apache/apache-kafka.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";

const classPath = await apacheKafkaClassPath("2.7.1");
const REMOVED = /^.*Removed the registration of a dead broker.*$/gm;

test.runIf(classPath !== undefined)(
  "Apache's controller replaces our dead broker early, and Apache's dead broker keeps its whole session",
  { timeout: 180_000 },
  async () => {
    const cluster = await KafkaCluster.plan(["apache", "odradek", "odradek"], classPath ?? "");
    onTestFinished(() => cluster.close());
    const [apache, victim, survivor] = [cluster.broker(1), cluster.broker(2), cluster.broker(3)];
    // The first to start becomes the controller.
    await apache.start();
    await Promise.all([victim.start(), survivor.start()]);
    await cluster.createTopic("t", 3);
    await cluster.inSync("t");
    const replaced = (id) =>
      cluster.until(`broker ${id} is replaced`, "t", (layout) =>
        layout.every(({ leader, isr }) => leader > 0 && !isr.includes(id)),
      );

    await victim.kill();
    await replaced(victim.id);
    expect(await cluster.controller()).toBe(apache.id);
    await expect.poll(() => survivor.output.match(REMOVED)).toEqual([expect.stringContaining(victim.bootstrap)]);
    await victim.start();
    await cluster.inSync("t");

    await apache.kill();
    await replaced(apache.id);
    expect((victim.output + survivor.output).match(REMOVED)).toHaveLength(1);
  },
);
