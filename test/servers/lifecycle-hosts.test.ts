import { describe, expect, test } from "vitest";
import { reportSkipped } from "../support/harness/skipped.ts";
import { Deployment } from "./deployment.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`growing and shrinking a cluster on bare servers: it needs ${missing}`);

const BOOTSTRAP = ["--bootstrap", `${ADDRESSES[0]}:9092`];

describe.runIf(missing === undefined)("a cluster under a producer and a group", () => {
  const deployment = Deployment.forSuite(ADDRESSES);

  /** Deploys the first hosts, of which this many are members. */
  async function resize(hosts: number, members: number): Promise<{ findings: { message: string }[] }> {
    const site = deployment();
    const nodes = ADDRESSES.slice(0, hosts).map((address, index) => ({
      id: index + 1,
      address,
      zookeeper: index < members,
    }));
    site.edit((file) => (file.hosts = nodes));
    const result = await site.deploy();
    expect(await site.status()).toMatchObject({
      healthy: true,
      members: { length: members },
      brokers: { length: hosts },
    });
    return result;
  }

  async function replication(): Promise<{ minIsr: string | undefined; replicas: Record<string, number[]> }> {
    const site = deployment();
    const listed = await site.server(1).succeed("cat /opt/kafka/config/server.properties");
    const topics = JSON.parse(await site.succeed("topics", "describe", "--internal", "--json", ...BOOTSTRAP));
    const counts = (topics as { name: string; partitions: { replicas: unknown[] }[] }[]).map(({ name, partitions }) => [
      name,
      [...new Set(partitions.map(({ replicas }) => replicas.length))],
    ]);
    return { minIsr: /^min.insync.replicas=(.*)/m.exec(listed)?.[1], replicas: Object.fromEntries(counts) };
  }

  test("starts on one host", async () => {
    const site = deployment();
    await site.init();
    site.edit((file) => (file.settings = { "offsets.topic.num.partitions": 5 }));
    await resize(1, 1);
    await site.startClients(1);
  });

  test("grows to two, and its offsets get a second replica", async () => {
    await resize(2, 2);
    expect(await replication()).toEqual({ minIsr: undefined, replicas: { orders: [1], __consumer_offsets: [2] } });
    await deployment().expectClientProgress();
  });

  test("grows to three, and sets no minimum that a topic with one replica could not meet", async () => {
    const site = deployment();
    expect(JSON.stringify((await resize(3, 3)).findings)).not.toContain("min.insync.replicas");
    expect(await replication()).toEqual({ minIsr: undefined, replicas: { orders: [1], __consumer_offsets: [3] } });
    await site.succeed("topics", "alter", "orders", "--replication-factor", "3", ...BOOTSTRAP);
    expect(await replication()).toEqual({ minIsr: undefined, replicas: { orders: [3], __consumer_offsets: [3] } });
    await site.expectClientProgress();
  });

  test.each([2, 1])("shrinks to %i, with as many replicas", async (hosts) => {
    await resize(hosts, hosts);
    expect(await replication()).toEqual({
      minIsr: undefined,
      replicas: { orders: [hosts], __consumer_offsets: [hosts] },
    });
    await deployment().expectClientProgress();
  });

  test("has lost no record", async () => {
    const site = deployment();
    await site.expectNoChange();
    await site.expectNothingLost();
  });
});
