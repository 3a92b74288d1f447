import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { dropDirectoryFromCache } from "../../bench/page-cache.ts";
import { fetch } from "../../src/kafka/protocol/messages/fetch.ts";
import { KafkaCluster } from "../support/clusters/kafka-cluster.ts";
import { eventually, temporaryDirectory } from "../support/harness/processes.ts";
import { FaultyDisk } from "../support/outages/faulty-disk.ts";
import { fetchAll } from "../support/requests/fetched-records.ts";
import { produceBatch } from "../support/requests/produce-batch.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";
import { canMountLoopDisk } from "../twins/loop-disk.ts";

/** Each topic has more than the broker's own cache. */
const BATCHES = 500;
const VALUE = Buffer.alloc(100_000, "v");
/** More than there are threads that send. */
const COLD_READERS = 6;
const SENDFILE = { x64: "40", arm64: "71" }[process.arch];

function threadsInSendfile(pid: number): number {
  const calls = readdirSync(`/proc/${pid}/task`).map((id) => readFileSync(`/proc/${pid}/task/${id}/syscall`, "latin1"));
  return calls.filter((call) => call.split(" ")[0] === SENDFILE).length;
}

test.runIf(canMountLoopDisk())(
  "consumers go on while others wait for a stalled device, and those then finish",
  async () => {
    const directory = temporaryDirectory();
    const disk = new FaultyDisk(join(directory.path, "disk"));
    await disk.create();
    const logDirs = [join(disk.path, "logs"), join(directory.path, "healthy")];
    const member = await startOurZooKeeper();
    const cluster = await KafkaCluster.plan(["odradek"], "", {
      settings: { "log.dirs": logDirs.join(), "log.segment.bytes": 1e9 },
      zookeeper: { connect: `127.0.0.1:${member.port}`, stop: () => member.stop() },
    });
    onTestFinished(async () => {
      await disk.heal();
      await cluster.close();
      await disk.remove();
      directory.remove();
    });
    const broker = cluster.broker(1);
    await broker.start();
    const producer = await cluster.connect(broker);
    for (const topic of ["a", "b"]) await cluster.createTopic(topic, 1);
    const [cold, other] = readdirSync(logDirs[0]).includes("a-0") ? ["a", "b"] : ["b", "a"];
    expect(readdirSync(logDirs[1])).toContain(`${other}-0`);
    for (const topic of [cold, other]) {
      await cluster.inSync(topic);
      for (let count = 0; count < BATCHES; count++)
        expect(await produceBatch(producer, topic, [{ key: null, value: VALUE, timestamp: Date.now() }])).toBe(0);
    }

    const readers = await Promise.all(Array.from({ length: COLD_READERS }, () => cluster.connect(broker)));
    onTestFinished(() => [producer, ...readers].forEach((connection) => connection.close()));
    const batchAt = async (reader, fetchOffset: number): Promise<Buffer> => {
      const topics = [{ topic: cold, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 150_000 }] }];
      const request = { maxWaitMs: 0, minBytes: 1, topics, forgottenTopicsData: [] };
      return Buffer.concat((await reader.send(fetch, 11, request, 120_000)).responses[0].partitions[0].records);
    };
    // Only a read that continues another is sent by a thread.
    for (const reader of readers) await batchAt(reader, 0);
    // A broker uses no ranges for a second after producers have kept it busy.
    await sleep(1500);
    await dropDirectoryFromCache(logDirs[0]);
    await disk.stallReads([broker.pid]);

    const finished: Buffer[] = [];
    const waiting: Promise<number>[] = [];
    for (const group of [readers.slice(0, 1), readers.slice(1)]) {
      waiting.push(...group.map(async (reader) => finished.push(await batchAt(reader, 1))));
      await eventually(
        "threads that wait for the device",
        () => threadsInSendfile(broker.pid) >= Math.min(2, group.length),
      );
      const { lines } = await fetchAll(cluster, broker, {
        topic: other,
        version: 11,
        from: 0,
        to: 100,
        bytes: 500_000,
      });
      expect(lines.length).toBeGreaterThanOrEqual(100);
    }
    expect(await produceBatch(producer, other, [{ key: null, value: VALUE, timestamp: Date.now() }])).toBe(0);
    expect(finished).toEqual([]);

    await disk.heal();
    await Promise.all(waiting);
    expect(finished.map((bytes) => [bytes.readBigInt64BE(0), bytes.includes(VALUE)])).toEqual(
      readers.map(() => [1n, true]),
    );
  },
);
