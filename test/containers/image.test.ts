import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { packageRoot } from "../support/harness/package-root.ts";
import { eventually } from "../support/harness/processes.ts";
import { reportSkipped } from "../support/harness/skipped.ts";
import { StoreFactory } from "../support/security/tutorial-stores.ts";
import { Engine, IMAGE } from "./engine.ts";

const missing = await Engine.missingRequirement();
if (missing !== undefined) reportSkipped(`the container image: it needs ${missing}`);

const NETWORK = "test_default";
const ENVIRONMENTS = join(import.meta.dirname, "environments");

/** A command line for kcat, up to its mode. */
type Client = readonly string[];
const onHost = (address: string, ...settings: readonly string[]): Client => [
  "kcat",
  "-b",
  address,
  ...settings.flatMap((setting) => ["-X", setting]),
];
/** This machine's kcat, in a container of its own. */
const inContainer = (address: string): Client => [
  ...`podman run --rm -i -v /usr:/usr:ro --network ${NETWORK} localhost/base`.split(" "),
  ...onHost(address),
];

describe.skipIf(missing !== undefined)("the container image", () => {
  let engine: Engine;

  beforeAll(async () => {
    engine = new Engine();
    await engine.start();
    await engine.podman("network", "create", NETWORK);
  });
  afterEach(() => engine.removeContainers());
  afterAll(() => engine.remove());

  const produce = (client: Client, topic: string, ...records: readonly string[]): Promise<string> =>
    engine.succeed([...client, "-P", "-t", topic, "-X", "acks=all", "-X", "message.timeout.ms=45000"], {
      input: `${records.join("\n")}\n`,
    });
  /** In a new group, so that the coordinator's address must work too. */
  let groups = 0;
  const consume = async (client: Client, topic: string): Promise<string[]> => {
    const output = await engine.succeed([...client, "-G", `group-${++groups}`, "-o", "beginning", "-e", "-q", topic], {
      timeoutMs: 45_000,
    });
    return output.split("\n").toSorted();
  };
  const brokersSeenBy = async (client: Client): Promise<string[]> => {
    const { brokers } = JSON.parse(await engine.succeed([...client, "-L", "-J"])) as { brokers: { name: string }[] };
    return brokers.map(({ name }) => name).toSorted();
  };
  const start = async (...options: readonly string[]): Promise<void> => {
    await engine.podman("run", "-d", "--name", "kafka", "--network", NETWORK, ...options, IMAGE);
    await engine.whenHealthy("kafka");
  };
  const stopCleanly = async (...containers: readonly string[]): Promise<void> => {
    // The engines' default: after 10 s they kill the process, whose exit code is then 137.
    await Promise.all(containers.map((name) => engine.podman("stop", "--time", "10", name)));
    for (const name of containers) await expectSuccess(name);
  };
  const expectSuccess = async (container: string): Promise<void> => {
    const code = await engine.podman("wait", container);
    if (code !== "0") throw new Error(`${container} exited with ${code}:\n${await engine.logs(container)}`);
  };

  test("is under 80 MB compressed, and does not run as root", async () => {
    const bytes = await engine.compressedBytes();
    console.log(`The image has ${(bytes / 1e6).toFixed(1)} MB compressed`);
    expect(bytes).toBeLessThan(80_000_000);
    expect(await engine.podman("run", "--rm", "--network", "none", IMAGE, "id", "-u")).toBe("1000");
  });

  test("without settings it serves the host, other containers and the console, and keeps its data", async () => {
    await start("-p", "9092:9092", "-p", "8080:8080", "-v", "data:/var/lib/odradek");
    await produce(onHost("localhost:9092"), "orders", "from the host");
    await produce(inContainer("kafka:9092"), "orders", "from a container");
    const records = ["from a container", "from the host"];
    expect(await consume(inContainer("kafka:9092"), "orders")).toEqual(records);
    expect(await brokersSeenBy(inContainer("kafka:9092"))).toEqual([expect.stringMatching(/^kafka[.:]/)]);
    expect(await engine.podman("exec", "kafka", "odradek", "topics", "list")).toContain("orders");
    await engine.podman("exec", "kafka", "odradek", "status");

    const token = await engine.podman("exec", "kafka", "cat", "/dev/shm/odradek/console.token");
    const get = `fetch("http://localhost:8080/api/topics", { headers: { authorization: process.argv[1] } })
      .then(async (response) => console.log(response.status, await response.text()))`;
    expect(await engine.succeed(["node", "-e", get, "none"])).toMatch(/^401 /);
    expect(await engine.succeed(["node", "-e", get, `Bearer ${token}`])).toMatch(/^200 .*orders/);
    expect(await engine.logs("kafka")).not.toMatch(/ (WARN|ERROR) /i);

    await stopCleanly("kafka");
    const volume = await engine.podman("volume", "inspect", "--format", "{{.Mountpoint}}", "data");
    expect(readdirSync(join(volume, "kafka"))).toContain(".kafka_cleanshutdown");
    await engine.podman("rm", "kafka");
    await start("-p", "19092:9092", "-v", "data:/var/lib/odradek");
    expect(await consume(onHost("localhost:19092"), "orders")).toEqual(records);
  });

  test("runs as any user on a read-only root, within the container's limits", async () => {
    await start(
      ..."--user 54321:54321 --read-only --read-only-tmpfs=false --cap-drop all --memory 256m --cpus 1".split(" "),
      ..."-p 19092:9092 -e ODRADEK_HOST_PORT=19092 -e KAFKA_CREATE_TOPICS=orders:3".split(" "),
      ..."--tmpfs /run/odradek:mode=777 -e ODRADEK_RUN_DIR=/run/odradek -e KAFKA_NUM.PARTITIONS=7".split(" "),
    );
    await engine.podman("exec", "kafka", "odradek", "status");
    const client = onHost("localhost:19092");
    expect(await brokersSeenBy(client)).toEqual(["localhost:19092"]);
    expect(await engine.succeed([...client, "-L"])).toContain('"orders" with 3 partitions');
    await produce(client, "orders", "one");
    expect(await consume(client, "orders")).toEqual(["one"]);
    const [, cores, heapMiB] = /cores=(\d+) heapMiB=(\d+)/.exec(await engine.logs("kafka")) ?? [];
    expect(cores).toBe("1");
    expect(Number(heapMiB)).toBeLessThan(300);
    const config = await engine.podman("exec", "kafka", "cat", "config/server.properties");
    expect(config).toContain(`queued.max.request.bytes=${64 * 2 ** 20}`);
    expect(config).toContain("num.partitions=7");
    // More than the container's memory passes through it.
    const load = "--topic orders --num-records 30000 --record-size 10000 --throughput -1 --producer-props".split(" ");
    await engine.succeed([
      join(packageRoot, "bin/kafka-producer-perf-test.sh"),
      ...load,
      "bootstrap.servers=localhost:19092",
    ]);
    await stopCleanly("kafka");
  });

  test("refuses data from KRaft mode and leaves it untouched, and names a variable with a wrong value", async () => {
    const data = engine.path("kraft-data");
    mkdirSync(join(data, "__cluster_metadata-0"), { recursive: true });
    chmodSync(data, 0o777);
    writeFileSync(join(data, "meta.properties"), "version=1\nnode.id=1\ncluster.id=q1Sh-9_ISia_zwGINzRvyQ\n");
    const failure = async (...options: readonly string[]): Promise<string> => {
      const { code, stderr } = await engine.onHost(["podman", "run", "--rm", "--network", "none", ...options, IMAGE]);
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
    const token = await engine.podman("exec", "kafka", "cat", "/dev/shm/odradek/console.token");
    const get = `fetch("http://localhost:8080/api/subjects", { headers: { authorization: process.argv[1] } })
      .then((response) => response.text()).then(console.log)`;
    expect(JSON.parse(await engine.succeed(["node", "-e", get, `Bearer ${token}`]))).toEqual({
      subjects: ["orders-value"],
    });
    await stopCleanly("kafka");
  });

  test("compose.yaml serves the host and other services", async () => {
    await engine.composeUp(join(packageRoot, "container/compose.yaml"));
    await engine.whenHealthy("test_kafka_1");
    await produce(onHost("localhost:9092"), "orders", "one");
    expect(await consume(inContainer("kafka:9092"), "orders")).toEqual(["one"]);
  });

  test("compose.cluster.yaml survives the loss of a container, which returns under a new address", async () => {
    const file = join(packageRoot, "container/compose.cluster.yaml");
    const nodes = ["test_kafka-1_1", "test_kafka-2_1", "test_kafka-3_1"] as const;
    const addressOf = (name: string): Promise<string> =>
      engine.inspect(name, "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}");
    await engine.composeUp(file);
    for (const node of nodes) await engine.whenHealthy(node);
    const client = onHost("localhost:9092,localhost:9093,localhost:9094", "broker.address.family=v4");
    expect(await brokersSeenBy(client)).toEqual(["localhost:9092", "localhost:9093", "localhost:9094"]);
    expect(await brokersSeenBy(inContainer("kafka-1:9092"))).toEqual(["kafka-1:9092", "kafka-2:9092", "kafka-3:9092"]);
    await engine.podman("exec", nodes[0], "odradek", "topics", "create", "orders", "--partitions", "3");
    await produce(client, "orders", "1 before");

    const before = await addressOf(nodes[1]);
    await engine.podman("rm", "--force", "--time", "0", nodes[1]);
    await produce(client, "orders", "2 without one");
    await engine.composeUp(file);
    await engine.whenHealthy(nodes[1]);
    expect(await addressOf(nodes[1])).not.toBe(before);
    await eventually("all replicas are in sync", async () => {
      const listing = await engine.succeed([...client, "-L", "-t", "orders"]);
      return listing.match(/isrs: \d,\d,\d/g)?.length === 3;
    });

    // The returned node is now needed for ZooKeeper's quorum and for min.insync.replicas.
    await stopCleanly(nodes[0]);
    await produce(client, "orders", "3 after");
    await engine.podman("start", nodes[0]);
    await engine.whenHealthy(nodes[0]);
    expect(await consume(client, "orders")).toEqual(["1 before", "2 without one", "3 after"]);
    expect(await engine.logs(nodes[2])).not.toContain("cannot reach an advertised address");
    // The last node waits 6 s for a quorum that is gone, so this takes the file's stop_grace_period.
    await Promise.all(nodes.map((node) => engine.podman("stop", "--time", "60", node)));
    for (const node of nodes) await expectSuccess(node);
  });

  describe("with compose files for other images", () => {
    const secrets = (): string => engine.path("secrets");
    const login = (mechanism: string, password = "alice-secret"): string[] => [
      `sasl.mechanisms=${mechanism}`,
      "sasl.username=alice",
      `sasl.password=${password}`,
    ];
    const trust = (): string => `ssl.ca.location=${secrets()}/ca.pem`;

    beforeAll(async () => {
      mkdirSync(secrets());
      const stores = new StoreFactory(secrets());
      await stores.run(`
        for key in ca own; do openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out $key.key; done
        ca && leaf subjectAltName=DNS:localhost
        openssl pkcs12 -export -in own.pem -out own.p12 -passout pass:hunter2
        keytool -importkeystore -srckeystore own.p12 -srcstorepass hunter2 -destkeystore kafka.keystore.jks -deststoretype JKS
        keytool -importcert -noprompt -file ca.pem -keystore kafka.truststore.jks -storetype JKS
        echo hunter2 > store-password
        echo 'org.apache.kafka.common.security.plain.PlainLoginModule required' \\
          'username="alice" password="alice-secret" user_alice="alice-secret";' > jaas
        chmod -R a+rX .`);
    });

    interface Expected {
      readonly client: () => Client;
      /** A client without the right credentials. */
      readonly refused?: () => Client;
      /** The address for other containers. */
      readonly inside?: string;
      readonly logged?: RegExp;
      readonly declaresTopic?: true;
    }
    const expectations: Readonly<Record<string, Expected>> = {
      "apache-kraft": {
        client: () => onHost("localhost:9092"),
        inside: "kafka:19092",
        logged: /Set aside KAFKA_PROCESS_ROLES, KAFKA_CONTROLLER_QUORUM_VOTERS, .*CLUSTER_ID/,
      },
      "apache-mapped-port": { client: () => onHost("localhost:39092") },
      "apache-three-nodes": { client: () => onHost("localhost:29092"), inside: "kafka3:9094" },
      "apache-tls": {
        client: () =>
          onHost(
            "localhost:9093",
            "security.protocol=ssl",
            trust(),
            `ssl.certificate.location=${secrets()}/own.crt`,
            `ssl.key.location=${secrets()}/own.key`,
          ),
        refused: () => onHost("localhost:9093", "security.protocol=ssl", trust()),
      },
      "bitnami-kraft": { client: () => onHost("localhost:9094"), inside: "kafka:9092" },
      "bitnami-scram": {
        client: () => onHost("localhost:9092", "security.protocol=sasl_ssl", trust(), ...login("SCRAM-SHA-256")),
        refused: () => onHost("localhost:9092", "security.protocol=sasl_ssl", trust(), ...login("PLAIN", "bitnami")),
      },
      "bitnami-zookeeper": { client: () => onHost("localhost:9093"), inside: "kafka:9092" },
      "confluent-sasl": {
        client: () => onHost("localhost:9092", "security.protocol=sasl_plaintext", ...login("PLAIN")),
        refused: () => onHost("localhost:9092"),
      },
      "confluent-zookeeper": {
        client: () => onHost("localhost:9092"),
        inside: "kafka:29092",
        logged: /Set aside KAFKA_JMX_PORT[^]*KAFKA_METRIC_REPORTERS: /,
        declaresTopic: true,
      },
      wurstmeister: { client: () => onHost("localhost:9092"), declaresTopic: true },
      "zookeeper-ensemble": { client: () => onHost("localhost:9094"), inside: "kafka:9092" },
    };

    test("each has its expectations", () => {
      expect(readdirSync(ENVIRONMENTS).toSorted()).toEqual(Object.keys(expectations).map((name) => `${name}.yaml`));
    });

    test.for(Object.entries(expectations))("%s starts and serves", async ([name, expected]) => {
      const file = join(ENVIRONMENTS, `${name}.yaml`);
      await engine.composeUp(file, { SECRETS: secrets() });
      const services = [...readFileSync(file, "utf8").matchAll(/^ {2}(\w+):\n {4}image:/gm)].map(
        ([, service]) => service,
      );
      for (const service of services) {
        const container = `test_${service}_1`;
        if (service === "setup") await expectSuccess(container);
        else await engine.whenHealthy(container);
      }
      const client = expected.client();
      await produce(client, "orders", name);
      expect(await consume(client, "orders")).toEqual([name]);
      if (expected.inside !== undefined) expect(await consume(inContainer(expected.inside), "orders")).toEqual([name]);
      if (expected.declaresTopic)
        expect(await engine.succeed([...client, "-L"])).toContain('"declared" with 4 partitions');
      if (expected.logged !== undefined) expect(await engine.logs("test_kafka_1")).toMatch(expected.logged);
      if (expected.refused !== undefined)
        expect((await engine.onHost([...expected.refused(), "-L", "-m", "2"])).code).toBe(1);
      expect(await engine.logs("test_kafka_1")).not.toMatch(/-secret|hunter2/);
    });
  });
});
