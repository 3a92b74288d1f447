import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test } from "vitest";
import type * as Library from "../../src/index.ts";
import { odradek } from "../support/clusters/local-cluster.ts";
import { packageRoot } from "../support/harness/package-root.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";

const { startCluster } = (await import(
  pathToFileURL(join(packageRoot, "dist/bundle/index.mjs")).href
)) as typeof Library;

const FILE = `topics:
  orders: { partitions: 2, replicationFactor: 3, protected: true, config: { min.insync.replicas: 2 } }
  secrets:
users:
  shop: { passwordFile: shop.password }
acls:
  - { principal: shop, producer: true, topic: orders }
`;

function productionFile(): { file: string; directory: string } {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  writeFileSync(join(directory.path, "shop.password"), "hunter2\n");
  writeFileSync(join(directory.path, "kafka.yaml"), FILE);
  return { file: join(directory.path, "kafka.yaml"), directory: directory.path };
}

test("startCluster() has production's topics and ACLs, also after a reset", async () => {
  const cluster = await startCluster({ nodes: 1, secure: true, apply: productionFile().file });
  onTestFinished(() => cluster.close());
  const sasl = { mechanism: "scram-sha-512", username: "shop", password: "hunter2" } as const;
  const producer = new Kafka({ ...cluster.kafkajs, sasl, logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  onTestFinished(() => producer.disconnect());
  await producer.send({ topic: "orders", messages: [{ value: "a", partition: 1 }] });
  await expect(producer.send({ topic: "secrets", messages: [{ value: "a" }] })).rejects.toThrow(/authorized/i);
  await cluster.reset();
  expect(await cluster.produce("orders", { value: "b", partition: 1 })).toEqual([{ partition: 1, offset: 0 }]);
}, 120_000);

test("up applies the file without its users and ACLs to a cluster that is not secure, and logs its changes", async () => {
  const { file, directory } = productionFile();
  const dir = ["--dir", join(directory, "cluster")];
  onTestFinished(async () => void (await odradek(["down", ...dir])));
  const started = await odradek(["up", "-d", "--nodes", "1", "--free-ports", "--no-console", "--apply", file, ...dir]);
  expect(started).toMatchObject({ code: 0, stderr: "" });
  expect(JSON.parse((await odradek(["export", "--json", ...dir])).stdout)).toEqual({
    topics: {
      orders: { partitions: 2, replicationFactor: 1, protected: false, config: { "min.insync.replicas": 1 } },
      secrets: { partitions: 1, replicationFactor: 1, protected: false },
    },
    users: {},
    acls: [],
    quotas: [],
  });

  await odradek(["topics", "alter", "orders", "--set", "retention.ms=5000000", ...dir]);
  const { stdout } = await odradek(["logs", "--changes", ...dir]);
  expect(stdout.trimEnd().split("\n")).toEqual([
    expect.stringContaining("Created topic"),
    expect.stringContaining("Created topic"),
    expect.stringMatching(/Changed topic configs topic=orders .*5000000.* principal=User:ANONYMOUS/),
  ]);
  const ofTopic = await odradek(["logs", "--topic", "orders", ...dir]);
  expect(ofTopic.stdout.match(/topic=\S+/g)).toEqual(["topic=orders", "topic=orders"]);
  expect(ofTopic).toMatchObject({ code: 0, stderr: expect.stringMatching(/^the logs go back to \S+\n$/) });
  expect(await odradek(["logs", "--user", "ana", ...dir])).toMatchObject({ code: 0, stdout: "" });
}, 120_000);

test("a reset names a protected topic, if the cluster enforces that", async () => {
  const cluster = await startCluster({ nodes: 1, settings: { "odradek.topic.protection.enable": true } });
  onTestFinished(() => cluster.close());
  await odradek(["topics", "create", "kept", "-c", "odradek.protected=true", "--bootstrap", cluster.bootstrapServers]);
  await expect(cluster.reset()).rejects.toThrow(/cannot delete topic kept.*odradek.protected/);
}, 120_000);
