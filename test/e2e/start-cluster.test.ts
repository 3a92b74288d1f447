import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { describe, expect, test } from "vitest";
import { Kafka, logLevel } from "kafkajs";
import type { LocalCluster, LocalClusterOptions } from "../../src/index.ts";
import { run, temporaryDirectory } from "../support/harness/processes.ts";

/** Imports the test kit from dist/, as users of the package do. */
const { startCluster } = (await import(
  pathToFileURL(resolve(import.meta.dirname, "../../dist/bundle/index.mjs")).href
)) as { startCluster: (options?: LocalClusterOptions) => Promise<LocalCluster> };

describe.each([{ inProcess: false }, { inProcess: true }])(
  "a cluster for tests, inProcess: $inProcess",
  ({ inProcess }) => {
    test("serves on free ports, survives the loss and return of a node, and cleans up", async () => {
      const cluster = await startCluster({ inProcess, settings: { "num.partitions": 2 } });
      try {
        expect(cluster.bootstrapServers.split(",")).toHaveLength(3);
        expect(cluster.zookeeperConnect.split(",")).toHaveLength(3);
        const kafka = new Kafka({ brokers: cluster.bootstrapServers.split(","), logLevel: logLevel.NOTHING });
        const admin = kafka.admin();
        await admin.connect();
        await admin.createTopics({ topics: [{ topic: "t" }] });
        const producer = kafka.producer();
        await producer.connect();
        await producer.send({ topic: "t", acks: -1, messages: [{ value: "1" }] });
        await cluster.kill(1);
        await producer.send({ topic: "t", acks: -1, messages: [{ value: "2" }] });
        await cluster.start(1);
        await producer.send({ topic: "t", acks: -1, messages: [{ value: "3" }] });
        const offsets = await admin.fetchTopicOffsets("t");
        expect(offsets).toHaveLength(2);
        expect(offsets.reduce((sum, { high }) => sum + Number(high), 0)).toBe(3);
        await producer.disconnect();
        await admin.disconnect();
        expect(() => cluster.kill(4)).toThrow("there is no node 4");
      } finally {
        await cluster.close();
      }
    });

    test("reuses the data of a kept directory", async () => {
      const directory = temporaryDirectory();
      for (const expected of ["0", "1"]) {
        const cluster = await startCluster({ inProcess, nodes: 1, directory: directory.path });
        const kafka = new Kafka({ brokers: [cluster.bootstrapServers], logLevel: logLevel.NOTHING });
        const producer = kafka.producer();
        await producer.connect();
        const [{ baseOffset } = { baseOffset: undefined }] = await producer.send({
          topic: "kept",
          acks: -1,
          messages: [{ partition: 0, value: "v" }],
        });
        expect(baseOffset).toBe(expected);
        await producer.disconnect();
        await cluster.close();
      }
      expect(existsSync(`${directory.path}/node-1/logs/kept-0`)).toBe(true);
      await expect(startCluster({ inProcess, nodes: 3, directory: directory.path })).rejects.toThrow(
        "the cluster has 1 node",
      );
      directory.remove();
    });
  },
);

test("an in-process node that is waiting for a quorum stops with the cluster", async () => {
  const cluster = await startCluster({ inProcess: true });
  for (const id of [3, 2, 1]) await cluster.kill(id);
  const [started] = await Promise.allSettled([cluster.start(1), cluster.close()]);
  expect(started).toMatchObject({ status: "rejected", reason: { code: "ERR_ZOOKEEPER" } });
});

test("it can be imported by the package's name, with types", async () => {
  const { code, stdout, stderr } = await run(
    process.execPath,
    ["--input-type=module", "-e", 'import { startCluster } from "odradek"; console.log(typeof startCluster);'],
    { cwd: resolve(import.meta.dirname, "../..") },
  );
  expect({ code, stdout, stderr }).toEqual({ code: 0, stdout: "function\n", stderr: "" });
});
