import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually } from "../support/harness/processes.ts";
import { Client, NETWORK } from "./clients.ts";
import { Engine, IMAGE } from "./engine.ts";
import { engineWithImage } from "./fixture.ts";

describe.runIf(await Engine.isAvailable("clusters of containers"))("a cluster of containers", () => {
  const engine = engineWithImage();
  const whenInSync = (client: Client): Promise<true> =>
    eventually("all replicas are in sync", async () => {
      const sets = (await client.metadata()).match(/isrs: [\d,]*/g) ?? [];
      return sets.every((set) => /\d,\d,\d/.test(set));
    });

  test("compose.cluster.yaml survives the loss of a container, which returns under a new address", async () => {
    const file = join(packageRoot, "container/compose.cluster.yaml");
    const nodes = ["test-kafka-1-1", "test-kafka-2-1", "test-kafka-3-1"] as const;
    const addressOf = (name: string): Promise<string> =>
      engine.inspect(name, "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}");
    await engine.up(file);
    const client = Client.onHost(engine, "localhost:9092,localhost:9093,localhost:9094", "broker.address.family=v4");
    expect(await client.brokers()).toEqual(["localhost:9092", "localhost:9093", "localhost:9094"]);
    const inside = Client.inContainer(engine, "kafka-1:9092");
    expect(await inside.brokers()).toEqual(["kafka-1:9092", "kafka-2:9092", "kafka-3:9092"]);
    await engine.docker("exec", nodes[0], "odradek", "topics", "create", "orders", "--partitions", "3");
    await client.produce("orders", "1 before");

    const before = await addressOf(nodes[1]);
    await engine.docker("rm", "--force", nodes[1]);
    // Docker gives out the lowest free address.
    await engine.docker("run", "-d", "--network", NETWORK, IMAGE, "sleep", "infinity");
    await client.produce("orders", "2 without one");
    await engine.up(file);
    expect(await addressOf(nodes[1])).not.toBe(before);
    await whenInSync(client);

    // The returned node is now needed for ZooKeeper's quorum and for min.insync.replicas.
    await engine.stopCleanly(nodes[0]);
    await client.produce("orders", "3 after");
    await engine.docker("start", nodes[0]);
    await engine.whenHealthy(nodes[0]);
    expect(await client.consume("orders")).toEqual(["1 before", "2 without one", "3 after"]);
    expect(await engine.logs(nodes[2])).not.toContain("cannot reach an advertised address");
    await engine.stopCleanly(...nodes);
  });

  test("stops within 10 s without a DNS, and returns with its addresses exchanged, after a stop or a crash", async () => {
    const file = join(import.meta.dirname, "compose/moving-addresses.yaml");
    const client = Client.inContainer(engine, "one:9092");
    const records: string[] = [];
    const startAt = async (one: number, two: number, three: number): Promise<void> => {
      await engine.up(file, { ONE: `172.30.0.${one}`, TWO: `172.30.0.${two}`, THREE: `172.30.0.${three}` });
      await whenInSync(client);
      await client.produce("orders", String(records.length));
      records.push(String(records.length));
      expect(await client.brokers()).toEqual(["one:9092", "three:9092", "two:9092"]);
      expect(await client.consume("orders")).toEqual(records);
    };
    await startAt(2, 3, 4);
    const nodes = await engine.containers();
    await engine.stopCleanly(...nodes);
    await engine.docker("rm", ...nodes);
    await startAt(3, 4, 2);
    // ZooKeeper keeps the registrations of killed brokers until their sessions expire.
    await engine.docker("rm", "--force", ...nodes);
    await startAt(4, 2, 3);
  });
});
