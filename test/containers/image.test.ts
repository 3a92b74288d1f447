import { chmodSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { Client, NETWORK } from "./clients.ts";
import { Engine, IMAGE } from "./engine.ts";
import { engineWithImage } from "./fixture.ts";

describe.runIf(await Engine.isAvailable("the container image"))("the container image", () => {
  const engine = engineWithImage();
  const start = async (...options: readonly string[]): Promise<void> => {
    await engine.docker("run", "-d", "--name", "kafka", ...options, IMAGE);
    await engine.whenHealthy("kafka");
  };

  test("is under 80 MB compressed", async () => {
    const bytes = Number(await engine.succeed(["bash", "-c", `set -o pipefail; docker save ${IMAGE} | gzip | wc -c`]));
    console.log(`The image has ${(bytes / 1e6).toFixed(1)} MB compressed`);
    expect(bytes).toBeLessThan(80_000_000);
  });

  test("without settings it serves the host, other containers and the console, and keeps its data", async () => {
    await engine.docker("network", "create", NETWORK);
    await start("--network", NETWORK, "-p", "9092:9092", "-p", "8080:8080", "-v", "data:/var/lib/odradek");
    expect(await engine.serverUsers("kafka")).toEqual([1000]);
    await Client.onHost(engine, "localhost:9092").produce("orders", "from the host");
    await Client.inContainer(engine, "kafka:9092").produce("orders", "from a container");
    const records = ["from a container", "from the host"];
    expect(await Client.inContainer(engine, "kafka:9092").consume("orders")).toEqual(records);
    expect(await Client.inContainer(engine, "kafka:9092").brokers()).toEqual([expect.stringMatching(/^kafka[.:]/)]);
    expect(await engine.docker("exec", "kafka", "odradek", "topics", "list")).toContain("orders");
    await engine.docker("exec", "kafka", "odradek", "status");

    const token = await engine.docker("exec", "kafka", "cat", "/dev/shm/odradek/console.token");
    const get = `fetch("http://localhost:8080/api/topics", { headers: { authorization: process.argv[1] } })
      .then(async (response) => console.log(response.status, await response.text()))`;
    expect(await engine.succeed(["node", "-e", get, "none"])).toMatch(/^401 /);
    expect(await engine.succeed(["node", "-e", get, `Bearer ${token}`])).toMatch(/^200 .*orders/);
    expect(await engine.logs("kafka")).not.toMatch(/ (WARN|ERROR) /i);

    await engine.stopCleanly("kafka");
    const volume = await engine.docker("volume", "inspect", "--format", "{{.Mountpoint}}", "data");
    expect(readdirSync(join(volume, "kafka"))).toContain(".kafka_cleanshutdown");
    await engine.docker("rm", "kafka");
    await start("-p", "19092:9092", "-v", "data:/var/lib/odradek");
    expect(await Client.onHost(engine, "localhost:19092").consume("orders")).toEqual(records);
  });

  test("runs as any user on a read-only root, within the container's limits", async () => {
    await start(
      ..."--user 54321:54321 --read-only --cap-drop all --memory 256m --cpus 1".split(" "),
      ..."-p 19092:9092 -e ODRADEK_HOST_PORT=19092 -e KAFKA_CREATE_TOPICS=orders:3".split(" "),
      ..."--tmpfs /run/odradek:mode=777 -e ODRADEK_RUN_DIR=/run/odradek -e KAFKA_NUM.PARTITIONS=7".split(" "),
    );
    await engine.docker("exec", "kafka", "odradek", "status");
    const client = Client.onHost(engine, "localhost:19092");
    expect(await client.brokers()).toEqual(["localhost:19092"]);
    expect(await client.metadata()).toContain('"orders" with 3 partitions');
    await client.produce("orders", "one");
    expect(await client.consume("orders")).toEqual(["one"]);
    const [, cores, heapMiB] = /cores=(\d+) heapMiB=(\d+)/.exec(await engine.logs("kafka")) ?? [];
    expect(cores).toBe("1");
    expect(Number(heapMiB)).toBeLessThan(300);
    const config = await engine.docker("exec", "kafka", "cat", "config/server.properties");
    expect(config).toContain(`queued.max.request.bytes=${64 * 2 ** 20}`);
    expect(config).toContain("num.partitions=7");
    // More than the container's memory passes through it.
    const load = "--topic orders --num-records 30000 --record-size 10000 --throughput -1 --producer-props".split(" ");
    await engine.succeed([
      join(packageRoot, "bin/kafka-producer-perf-test.sh"),
      ...load,
      "bootstrap.servers=localhost:19092",
    ]);
    await engine.stopCleanly("kafka");
  });

  test("refuses data from KRaft mode and leaves it untouched, and names a variable with a wrong value", async () => {
    const data = engine.path("kraft-data");
    mkdirSync(join(data, "__cluster_metadata-0"), { recursive: true });
    chmodSync(data, 0o777);
    writeFileSync(join(data, "meta.properties"), "version=1\nnode.id=1\ncluster.id=q1Sh-9_ISia_zwGINzRvyQ\n");
    const failure = async (...options: readonly string[]): Promise<string> => {
      const { code, stderr } = await engine.run(["docker", "run", "--rm", "--network", "none", ...options, IMAGE]);
      expect(code).toBe(1);
      return stderr;
    };
    expect(await failure("-v", `${data}:/var/lib/kafka/data`)).toContain("Kafka wrote in KRaft mode");
    expect(readdirSync(data).toSorted()).toEqual(["__cluster_metadata-0", "meta.properties"]);
    expect(await failure("-e", "KAFKA_NUM_PARTITIONS=many")).toContain("KAFKA_NUM_PARTITIONS: num.partitions=many");
  });

  test("serves the schema registry on request", async () => {
    await start("-p", "8081:8081", "-p", "8080:8080", "-e", "ODRADEK_REGISTRY=true");
    const post = `fetch("http://localhost:8081/subjects/orders-value/versions", {
      method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify({ schema: '"string"' }),
    }).then((response) => response.text()).then(console.log)`;
    expect(JSON.parse(await engine.succeed(["node", "-e", post]))).toMatchObject({ id: 1 });
    const token = await engine.docker("exec", "kafka", "cat", "/dev/shm/odradek/console.token");
    const get = `fetch("http://localhost:8080/api/subjects", { headers: { authorization: process.argv[1] } })
      .then((response) => response.text()).then(console.log)`;
    expect(JSON.parse(await engine.succeed(["node", "-e", get, `Bearer ${token}`]))).toEqual({
      subjects: ["orders-value"],
    });
    await engine.stopCleanly("kafka");
  });

  test("compose.yaml serves the host and other services", async () => {
    await engine.up(join(packageRoot, "container/compose.yaml"));
    await Client.onHost(engine, "localhost:9092").produce("orders", "one");
    expect(await Client.inContainer(engine, "kafka:9092").consume("orders")).toEqual(["one"]);
  });
});
