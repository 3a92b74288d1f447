import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join, resolve } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { realHost } from "../../src/host/real/host.ts";
import { BrokerConnection } from "../../src/kafka/client/connection/broker-connection.ts";
import { apis } from "../../src/kafka/protocol/apis.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { startOurZooKeeper } from "../support/zookeeper/zookeeper-member.ts";

const KAFKA = resolve(import.meta.dirname, "../../bin/kafka-server-start.sh");
const PATIENTLY = { timeout: 120_000, interval: 200 };

test("under ulimit -n 1024 a broker holds 5,000 partitions and refuses excess connections", async () => {
  const [directory, member, port] = [temporaryDirectory(), await startOurZooKeeper(), await freePort()];
  onTestFinished(() => directory.remove());
  onTestFinished(() => member.stop());
  const [config, logs] = [join(directory.path, "server.properties"), join(directory.path, "logs")];
  writeFileSync(
    config,
    `broker.id=1\nlisteners=PLAINTEXT://127.0.0.1:${port}\nlog.dirs=${logs}\n` +
      `zookeeper.connect=127.0.0.1:${member.port}\nlog.segment.delete.delay.ms=0\n`,
  );
  const start = async (): Promise<[ServerProcess, BrokerConnection]> => {
    const broker = new ServerProcess("bash", ["-c", 'ulimit -n 1024; exec "$0" "$1"', KAFKA, config]);
    onTestFinished(async () => void (await broker.stop("SIGKILL")));
    await expect.poll(() => broker.output, PATIENTLY).toContain("Broker started");
    const options = { host: "127.0.0.1", port, clientId: "test", connectTimeoutMs: 5000, requestTimeoutMs: 120_000 };
    const connection = await BrokerConnection.connect(realHost({ logLevel: "silent" }), options);
    onTestFinished(() => connection.close());
    return [broker, connection];
  };
  const indexes = Array.from({ length: 5000 }, (_, index) => index);
  const batchFor = (index: number): Buffer =>
    buildBatch([{ timestamp: Date.now(), key: null, value: Buffer.from(`record ${index}.`) }]);

  const [first, producer] = await start();
  const topics = [{ name: "wide", numPartitions: indexes.length, replicationFactor: 1, assignments: [], configs: [] }];
  expect(await producer.send(apis.createTopics, 5, { topics })).toMatchObject({ topics: [{ errorCode: 0 }] });
  const sockets = Array.from({ length: 1100 }, () => connect(port, "127.0.0.1").on("error", () => undefined));
  onTestFinished(() => sockets.forEach((socket) => socket.destroy()));
  await Promise.allSettled(sockets.map((socket) => once(socket, "connect")));
  await expect.poll(() => first.output, PATIENTLY).toMatch(/"openFileLimit":1024,.*Refused connection.*ulimit -n/);
  const partitionData = indexes.map((index) => ({ index, records: [batchFor(index)] }));
  const { responses } = await producer.send(apis.produce, 8, {
    acks: -1,
    timeoutMs: 60_000,
    topicData: [{ name: "wide", partitionData }],
  });
  expect(responses[0]?.partitionResponses.map(({ errorCode }) => errorCode)).toEqual(indexes.map(() => 0));
  for (const socket of sockets) socket.destroy();
  expect(await first.stop("SIGTERM")).toBe(0);

  const [second, consumer] = await start();
  const partitions = indexes.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1000 }));
  const request = { maxWaitMs: 0, minBytes: 0, topics: [{ topic: "wide", partitions }], forgottenTopicsData: [] };
  const countIntact = async (): Promise<number | undefined> =>
    (await consumer.send(apis.fetch, 11, request)).responses[0]?.partitions.filter(({ partitionIndex, records }) =>
      Buffer.concat(records ?? []).includes(`record ${partitionIndex}.`),
    ).length;
  await expect.poll(countIntact, PATIENTLY).toBe(indexes.length);
  await consumer.send(apis.deleteTopics, 4, { topics: [], topicNames: ["wide"], timeoutMs: 60_000 });
  await expect.poll(() => readdirSync(logs).filter((name) => name.startsWith("wide-")).length, PATIENTLY).toBe(0);
  expect(await second.stop("SIGTERM")).toBe(0);
}, 300_000);
