import { describe, expect, onTestFinished, test } from "vitest";
import { reportSkipped } from "../support/harness/skipped.ts";
import { BOOTSTRAP, GroupConsumer, PARTITIONS, Producer } from "./clients.ts";
import { Deployment } from "./deployment.ts";
import { succeed } from "./shell.ts";
import { ADDRESSES, TestNetwork } from "./test-network.ts";

const missing = await TestNetwork.missingRequirement(["kcat"]);
if (missing !== undefined) reportSkipped(`backing up bare servers: it needs ${missing}`);

describe.runIf(missing === undefined)("a deployed cluster", () => {
  const deployment = Deployment.forSuite(ADDRESSES);

  /** Lines of `PARTITION OFFSET NUMBER`, as the producer prints them. */
  async function read(...args: readonly string[]): Promise<string[]> {
    const kcat = ["kcat", "-b", BOOTSTRAP, "-e", "-q", "-f", "%p %o %s\\n", ...args];
    return (await succeed(deployment().network.admin(...kcat))).split("\n").filter(Boolean).toSorted();
  }

  /** By partition. */
  async function committed(): Promise<number[]> {
    const { stdout } = await deployment().odradek("groups", "describe", "readers", "--json", "--bootstrap", BOOTSTRAP);
    const offsets: number[] = [];
    for (const row of JSON.parse(stdout || "[]")[0]?.offsets ?? [])
      if (row.committed > 0) offsets[row.partition] = row.committed;
    return offsets;
  }

  test("is backed up under load, and its group goes on in an empty one", async () => {
    const site = deployment();
    await site.init();
    await site.deploy();
    const topic = ["orders", "--partitions", String(PARTITIONS), "--replication-factor", "3"];
    await site.succeed("topics", "create", ...topic, "--bootstrap", BOOTSTRAP);
    const [producer, consumer] = [new Producer(site.network, "orders"), new GroupConsumer(site.network, "orders")];
    onTestFinished(async () => void (await Promise.all([producer.kill(), consumer.kill()])));
    await producer.progress();
    await consumer.catchUp(producer);
    await expect.poll(async () => Object.keys(await committed()), { timeout: 30_000 }).toHaveLength(PARTITIONS);
    expect(await site.succeed("backup", "backup", "-f", "cluster.yaml")).toContain("1 group");

    await consumer.kill();
    await producer.progress();
    const [offsets, acknowledged] = [await committed(), producer.acknowledged];
    await site.succeed("backup", "backup", "--bootstrap", BOOTSTRAP);
    await producer.expectNothingLost();
    const original = new Set(await read("-C", "-t", "orders"));

    await site.succeed("destroy", "--data", "--yes");
    await site.deploy();
    await site.succeed("restore", "backup", "-f", "cluster.yaml");
    const restored = await read("-C", "-t", "orders");
    expect(restored).toEqual(expect.arrayContaining(acknowledged));
    expect(restored.filter((record) => !original.has(record))).toEqual([]);
    const unread = restored.filter((record) => {
      const [partition, offset] = record.split(" ").map(Number);
      return offset >= offsets[partition];
    });
    expect(unread.length).toBeGreaterThanOrEqual(20 * PARTITIONS);
    expect(await read("-G", "readers", "orders")).toEqual(unread);
  });
});
