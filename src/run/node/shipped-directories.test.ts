// @tier gate
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { produceBatch } from "../../../test/support/requests/produce-batch.ts";
import { replaceTextFile } from "../../host/durable-file.ts";
import { World } from "../../host/sim/world.ts";
import { BrokerConnection } from "../../kafka/client/connection/broker-connection.ts";
import { loadBrokerConfig } from "../../kafka/config/load.ts";
import { apis } from "../../kafka/protocol/apis.ts";
import { startLoadedBroker } from "./kafka-broker.ts";
import { SHIPPED_DIRECTORIES } from "./installed/shipped-directories.ts";
import { startZooKeeperMember } from "./zookeeper-member.ts";

const shipped = (name) => readFileSync(`config/${name}.properties`, "utf8").replace("localhost", "server");

function server() {
  const world = new World({ seed: 1, expected: () => false });
  const { host } = world.addNode("server");
  const settle = (promise) => world.settle(promise);
  const write = async (name, more) => {
    await settle(host.disk.makeDirectory("/config"));
    await settle(replaceTextFile(host.disk, "/config", name, shipped(name) + more));
    return `/config/${name}`;
  };
  const startMember = async (more = "") =>
    settle(startZooKeeperMember(host, await write("zookeeper", `preAllocSize=64\n${more}`)));
  const startBroker = async (more = "") =>
    settle(startLoadedBroker(host, await settle(loadBrokerConfig(host.disk, await write("server", more), []))));
  const connect = () =>
    settle(
      BrokerConnection.connect(host, {
        host: "server",
        port: 9092,
        clientId: "",
        connectTimeoutMs: 1000,
        requestTimeoutMs: 9000,
      }),
    );
  return { host, settle, startMember, startBroker, connect };
}

test("the shipped files keep their data outside /tmp", async () => {
  const { host, startMember, startBroker } = server();
  await startMember();
  await startBroker();
  expect(host.disk.statSync("/tmp")).toBeUndefined();
  for (const { path, mark } of SHIPPED_DIRECTORIES) expect(host.disk.statSync(`${path}/${mark}`)).toBeDefined();
});

test("data in /tmp stops a start with the shipped files, and opens once it is moved", async () => {
  const { host, settle, startMember, startBroker, connect } = server();
  const [member, broker] = [await startMember("dataDir=/tmp/zookeeper"), await startBroker("log.dirs=/tmp/kafka-logs")];
  const topics = [{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }];
  const connection = await connect();
  await settle(connection.send(apis.createTopics, 5, { topics, timeoutMs: 5000, validateOnly: false }));
  expect(
    await settle(produceBatch(connection, "t", [{ key: null, value: null, timestamp: host.clock.wallMs() }])),
  ).toBe(0);
  await settle(broker.stop());
  await settle(member.close());

  await expect(startMember()).rejects.toThrow("mv -T /tmp/zookeeper /var/lib/odradek/zookeeper");
  await expect(startBroker()).rejects.toThrow("mv -T /tmp/kafka-logs /var/lib/odradek/kafka");
  host.disk.makeDirectorySync("/var/lib/odradek");
  for (const { earlier, path, mark } of SHIPPED_DIRECTORIES) {
    host.disk.renameSync(earlier, path);
    // What is left in /tmp after a copy no longer matters.
    host.disk.makeDirectorySync(`${earlier}/${mark}`);
  }
  await startMember();
  await startBroker();
  const latest = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: -1 }] }];
  const listed = await settle((await connect()).send(apis.listOffsets, 1, { replicaId: -1, topics: latest }));
  expect(listed.topics[0].partitions).toMatchObject([{ errorCode: 0, offset: 1 }]);
});
