import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { withZooKeeper } from "../../src/cli/kafka/with-zookeeper.ts";
import { CallbackTimes } from "../../src/host/real/process/callbacks.ts";
import { diskFamilies } from "../../src/host/real/files/disk-metrics.ts";
import { loopFamilies } from "../../src/host/real/process/process-metrics.ts";
import { createTopics } from "../../src/kafka/protocol/messages/create-topics.ts";
import { alterShareGroupOffsets } from "../../src/kafka/protocol/messages/share-group-offsets.ts";
import { reportBackups } from "../../src/kafka/znodes/backup.ts";
import { ZooKeeperSession } from "../../src/kafka/znodes/zookeeper-session.ts";
import { prepareMetrics, type Family } from "../../src/lib/metrics.ts";
import { parseProperties } from "../../src/lib/java/properties.ts";
import { serveMetrics } from "../../src/run/node/metrics-endpoint.ts";
import { readMemberConfig } from "../../src/zookeeper/config/member-config.ts";
import { StandaloneMember } from "../../src/zookeeper/server/standalone-member.ts";
import { parseExposition } from "../support/monitoring/exposition.ts";
import { appendRecords, commitOffsets } from "../support/simulated/group-lag.ts";
import { SimulatedBrokers } from "../support/simulated/simulated-brokers.ts";
import { HAS_PROC } from "../support/harness/process-table.ts";

const page = new URL("../../docs/reference/metrics.md", import.meta.url);

/** The tables are the end of the page. */
const MARKER = "<!-- Generated from the metrics' declarations by `npm run docs`; do not edit below. -->\n";

/** Our own metrics, and those that Apache's servers lack or measure otherwise. The page only lists the others. */
const DESCRIBED = /^odradek_|^kafka_consumergroup_|^nodejs_eventloop_utilization$|avgidle|_consumerlag$/;

/** Labels are not declared, so they are read from the samples. */
function row(family: Family): string {
  const names = new Set([...family.lines()].join("\n").match(/(?<=[{,])\w+(?==")/g));
  const labels = [...names].filter((name) => name !== "le" && name !== "quantile").map((name) => `\`${name}\``);
  return `| \`${family.name}\` | ${family.type} | ${labels.join(", ")} |`;
}

function tables(title: string, families: readonly Family[]): string {
  const sorted = families.toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const described = sorted.filter(({ name }) => DESCRIBED.test(name)).map((one) => `${row(one)} ${one.help} |\n`);
  const listed = sorted.filter(({ name }) => !DESCRIBED.test(name)).map((one) => `${row(one)}\n`);
  return (
    `\n## ${title}\n\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n${described.join("")}` +
    `\nThese have their usual meanings:\n\n| Metric | Type | Labels |\n|---|---|---|\n${listed.join("")}`
  );
}

/** The metrics that the endpoint adds to those of its components. */
async function endpointFamilies(): Promise<Family[]> {
  const component = { name: "broker", observe: () => ({ unready: undefined, families: [] }) };
  const server = await serveMetrics({ host: "127.0.0.1", port: 0, setting: "" }, [component], []);
  try {
    const text = await (await fetch(`http://127.0.0.1:${server.port}/metrics`)).text();
    return Array.from(parseExposition(text), ([name, { type, help, samples }]) => ({
      name,
      type,
      help,
      lines: () => samples.keys(),
    }));
  } finally {
    await server.close();
  }
}

// Some of the process's metrics exist only on Linux.
test.runIf(HAS_PROC)("docs/reference/metrics.md lists every metric (npm run docs)", async () => {
  const cluster = await SimulatedBrokers.start(1, [
    "offsets.topic.num.partitions=1",
    "offsets.topic.replication.factor=1",
    "quota.producer.default=1000000",
  ]);
  const { world, clientNode } = cluster;
  const client = cluster.client();
  const topics = [{ name: "t", numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }];
  await world.settle(client.send(1, createTopics, () => ({ topics, timeoutMs: 10_000, validateOnly: false })));
  await world.settle(appendRecords(client, "t", [2]));
  await world.settle(commitOffsets(client, "g", "t", [1]));
  const startOffsets = [{ topicName: "t", partitions: [{ partitionIndex: 0, startOffset: 1 }] }];
  await cluster.send(1, alterShareGroupOffsets, 0, { groupId: "q", topics: startOffsets });
  const backup = reportBackups({ nowMs: 0, maxAgeMs: 1, hasRemote: false, completeMs: { local: 0 } });
  await world.settle(
    withZooKeeper("zookeeper:2181", 5000, clientNode.host, (zk) => new ZooKeeperSession(zk).run(backup)),
  );
  const broker = cluster.broker(1).families;
  const disks = diskFamilies(clientNode.host, ["/"]);
  await world.settle(prepareMetrics([...broker, ...disks]));
  const main = parseProperties("dataDir=/zookeeper\nclientPort=2181\n", "zoo.cfg");
  const { config } = readMemberConfig({ main, origin: "zoo.cfg", myId: undefined, dynamic: undefined });
  const member = await world.settle(StandaloneMember.start(clientNode.host, config));
  const loop = loopFamilies("broker", new CallbackTimes(), clientNode.host.memory);

  const [written] = readFileSync(page, "utf8").split(MARKER);
  const expected =
    `${written}${MARKER}` +
    tables("Brokers", broker) +
    tables("ZooKeeper members", member.families) +
    tables("Every process", [...disks, ...loop, ...(await endpointFamilies())]);
  if (process.env["UPDATE_DOCS"] === "1") writeFileSync(page, expected);
  expect(readFileSync(page, "utf8")).toBe(expected);
});
