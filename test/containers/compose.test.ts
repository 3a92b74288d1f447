import { randomBytes } from "node:crypto";
import { chownSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { Client } from "./clients.ts";
import { Engine, IMAGE } from "./engine.ts";
import { engineWithImage } from "./fixture.ts";

const KAFKA = "test-kafka-1";
const file = (name: string): string => join(import.meta.dirname, "compose", `${name}.yaml`);

/** As compose files have them for a broker in KRaft mode. */
const HEALTH_CHECKS = [
  "kafka-topics --bootstrap-server localhost:9092 --list",
  "kafka-broker-api-versions --bootstrap-server localhost:9092",
  "/opt/kafka/bin/kafka-cluster.sh cluster-id --bootstrap-server localhost:9092",
  "/opt/kafka/bin/kafka-metadata-quorum.sh --bootstrap-server localhost:9092 describe --status",
  "cub kafka-ready -b localhost:9092 1 10",
  "nc -z localhost 9092",
  "nc -z localhost 29093",
  "bash -c '</dev/tcp/localhost/9092'",
  "netstat -ltn | grep -q :9092",
  "ps aux | grep -q '[k]afka'",
  "pgrep -f '[k]afka'",
];

describe.runIf(await Engine.isAvailable("compose files"))("a compose file", () => {
  const engine = engineWithImage();
  const expectRoundTrip = async (client: Client): Promise<void> => {
    await client.produce("orders", "one");
    expect(await client.consume("orders")).toEqual(["one"]);
  };

  test("may mount host folders of root and of another user, and the servers still do not run as root", async () => {
    // Docker creates the member's folders, as root.
    const env = { FOLDERS: engine.path("folders") };
    mkdirSync(join(env.FOLDERS, "bitnami"), { recursive: true });
    chownSync(join(env.FOLDERS, "bitnami"), 1001, 0);
    const client = Client.inContainer(engine, "kafka:9092");
    await engine.up(file("host-folders"), env);
    await client.produce("orders", "one");
    expect(await engine.serverUsers("test-zookeeper-1")).toEqual([1000]);
    expect(await engine.serverUsers(KAFKA)).toEqual([1001]);
    const ruok = await engine.docker("exec", "test-zookeeper-1", "wget", "-qO-", "http://localhost:8080/commands/ruok");
    expect(JSON.parse(ruok)).toEqual({ command: "ruok", error: null });
    const waitFor = (words: string) => engine.run(["docker", "exec", KAFKA, "cub", "kafka-ready", ...words.split(" ")]);
    expect(await waitFor("-z zookeeper:2181 1 30")).toMatchObject({ code: 0 });
    expect(await waitFor("-z zookeeper:2181 2 2")).toMatchObject({ code: 1 });

    await engine.stopCleanly(KAFKA);
    await engine.compose(file("host-folders"), ["down", "--volumes"], env);
    expect(readdirSync(env.FOLDERS, { recursive: true })).toContainEqual(expect.stringMatching(/^bitnami.*orders-0$/));
    await engine.up(file("host-folders"), env);
    expect(await client.consume("orders")).toEqual(["one"]);
  });

  test("may have variables with a hyphen or a dot, which apply, and stray ones, which are named", async () => {
    await engine.up(file("odd-variables"));
    const login = ["security.protocol=sasl_plaintext", "sasl.mechanisms=SCRAM-SHA-512", "sasl.username=alice"];
    const client = Client.onHost(engine, "localhost:9094", ...login, "sasl.password=alice-secret");
    await expectRoundTrip(client);
    expect(await client.metadata()).toContain('"orders" with 5 partitions');
    expect(await Client.onHost(engine, "localhost:9094", ...login, "sasl.password=wrong").isServed()).toBe(false);
    const warnings = (await engine.logs(KAFKA)).split("\n").filter((line) => line.includes(" WARN "));
    for (const name of ["KAFKA_SECURITY_PROTOCOL", "KAFKA_ADVERTISED_SECURITY_PROTOCOL_MAP", "KAFKA_TEAM"])
      expect(warnings).toContainEqual(expect.stringContaining(name));
  });

  test("does not start if a stray variable asks for security that no listener has", async () => {
    const variable = "KAFKA_SECURITY_PROTOCOL";
    const { code, stderr } = await engine.run(["docker", "run", "-e", `${variable}=SASL_SSL`, IMAGE]);
    expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining(variable) });
  });

  test("may prepare files before the start, use the usual health checks, and keep a container for its tools", async () => {
    await engine.up(file("start-command"));
    const client = Client.inContainer(engine, "kafka:9092");
    await expectRoundTrip(client);
    expect(await client.metadata()).toContain('"orders" with 6 partitions');
    expect(
      await engine.docker("exec", "test-tools-1", "kafka-topics", "--bootstrap-server=kafka:9092", "--list"),
    ).toMatch(/^orders$/m);
    for (const check of HEALTH_CHECKS)
      expect.soft(await engine.run(["docker", "exec", KAFKA, "sh", "-c", check]), check).toMatchObject({ code: 0 });
    await engine.stopCleanly(KAFKA);
  });

  test("in the host's network opens only the ports that it names to other machines", async () => {
    const openPorts = async (): Promise<string[]> =>
      (await engine.succeed(["ss", "--no-header", "--listening", "--tcp", "--numeric"]))
        .split("\n")
        .map((line) => line.split(/\s+/)[3] ?? "")
        .filter((address) => !/^(127\.|\[::1\])|:53$/.test(address))
        .map((address) => address.replace(/.*:/, ""));
    await engine.up(file("host-network"));
    await expectRoundTrip(Client.onHost(engine, "localhost:19092"));
    expect((await openPorts()).filter((port) => port !== "19093")).toEqual(["19092"]);
  });

  test("of a single node that cannot reach its advertised address serves groups and transactions", async () => {
    await engine.up(file("single-node"));
    // The consumer reads only what is committed, which takes a marker that the broker sends to itself.
    await Client.onHost(engine, "localhost:49092", "transactional.id=shop").produce("orders", "one");
    const client = Client.onHost(engine, "localhost:49092", "isolation.level=read_committed");
    expect(await client.consume("orders")).toEqual(["one"]);
    expect(await client.metadata()).toContain('"orders" with 2 partitions');
    await engine.stopCleanly(KAFKA);
  });

  test("of a single broker serves groups, wherever its volume is", async () => {
    await engine.up(file("single-broker"));
    await expectRoundTrip(Client.inContainer(engine, "kafka:9092"));
  });

  test("of three brokers that names no replication factor keeps three replicas of the offsets", async () => {
    await engine.up(file("three-brokers"));
    const client = Client.inContainer(engine, "kafka:9092");
    await expectRoundTrip(client);
    expect(await client.metadata()).toMatch(/"__consumer_offsets".*\n.*replicas: \d,\d,\d,/);
  });

  test("with a limit of 256 MB takes more than that from producers with four codecs at once", async () => {
    const [codecs, rounds, records] = [["gzip", "snappy", "lz4", "zstd"], 2, 60_000];
    const lines = engine.path("lines");
    writeFileSync(lines, Array.from({ length: records }, () => `${randomBytes(750).toString("base64")}\n`).join(""));
    await engine.up(file("small-memory"));
    const { command } = Client.onHost(engine, "localhost:9092");
    for (let round = 0; round < rounds; round++)
      await Promise.all(
        codecs.map((codec) => engine.succeed([...command, "-P", "-t", "load", "-z", codec, "-l", lines])),
      );
    const ends = Array.from({ length: 12 }, (_, partition) => ["-t", `load:${partition}:-1`]).flat();
    const offsets = [...(await engine.succeed([...command, "-Q", ...ends])).matchAll(/offset (\d+)/g)];
    expect(offsets.reduce((sum, [, offset]) => sum + Number(offset), 0)).toBe(codecs.length * rounds * records);
    await engine.stopCleanly(KAFKA);
  });
});
