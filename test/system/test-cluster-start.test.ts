import fs from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { Kafka, logLevel } from "kafkajs";
import { expect, onTestFinished, test, vi } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { childrenOf } from "../support/harness/process-table.ts";
import { temporaryDirectory } from "../support/harness/processes.ts";

const { startCluster } = await import(pathToFileURL(join(packageRoot, "dist/bundle/index.mjs")).href);

function scratch() {
  const directory = temporaryDirectory();
  onTestFinished(() => directory.remove());
  return directory.path;
}

async function started(options) {
  const cluster = await startCluster(options);
  onTestFinished(cluster.close);
  return cluster;
}

test.each([
  ["a temporary cluster", () => ({ nodes: 2 }), 2],
  ["one with its own setting", () => ({ nodes: 1, settings: { "offsets.topic.num.partitions": 7 } }), 7],
  ["one that keeps its data", () => ({ nodes: 1, directory: scratch() }), 50],
])("the offsets topic of %s", async (_name, options, partitions) => {
  const admin = new Kafka({ ...(await started(options())).kafkajs, logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  await admin.describeGroups(["g"]);
  const { topics } = await admin.fetchTopicMetadata({ topics: ["__consumer_offsets"] });
  await admin.disconnect();
  expect(topics[0].partitions).toHaveLength(partitions);
});

test("a lone node keeps its session while its thread is blocked for longer than the timeout", async () => {
  const sessionMs = 4000;
  const before = childrenOf(process.pid);
  const cluster = await started({ nodes: 1, topics: ["t"], settings: { "zookeeper.session.timeout.ms": sessionMs } });
  const node = childrenOf(process.pid).find((pid) => !before.includes(pid));
  process.kill(node, "SIGSTOP");
  await sleep(2 * sessionMs);
  process.kill(node, "SIGCONT");
  await cluster.createTopic("later");
  await cluster.produce("t", "record");
  expect(cluster.logs()).not.toMatch(/session expired/i);
  expect(cluster.logs().match(/Elected as controller/g)).toHaveLength(1);
});

test.each([
  [{ topic: ["t"] }, "unknown option"],
  [{ nodes: 0 }, "--nodes 0"],
  [{ nodes: 1, settings: { "num.partitions": "many" } }, "num.partitions"],
  [{ nodes: 2, apply: "/nowhere.yaml" }, "nowhere.yaml"],
])("a start with %j leaves no process and no directory", async (options, problem) => {
  const [directory, before] = [scratch(), childrenOf(process.pid)];
  vi.stubEnv("TMPDIR", directory);
  onTestFinished(() => void vi.unstubAllEnvs());
  await expect(startCluster(options)).rejects.toThrow(problem);
  expect([childrenOf(process.pid), fs.readdirSync(directory)]).toEqual([before, []]);
});

test("clusters that start at once get their own nodes", async () => {
  const clusters = await Promise.all(["a", "b", "c"].map((topic) => started({ nodes: 1, topics: [topic] })));
  for (const [at, topic] of ["a", "b", "c"].entries()) expect(clusters[at].logs()).toContain(`topic=${topic} `);
});
