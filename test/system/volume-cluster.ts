import { connect } from "node:net";
import { join } from "node:path";
import process from "node:process";
import { text } from "node:stream/consumers";
import { expect } from "vitest";
import { ignoreCodes } from "../../src/lib/error.ts";
import { PYTHON } from "../support/client-matrix/drivers/python.ts";
import { eventually, run, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";

export const NODES = [1, 2, 3];
const BOOTSTRAP = NODES.map((node) => `localhost:${9090 + node}`).join();

/** Nothing expires, so that a fixture opens in any year. */
const VARIABLES = {
  ODRADEK_CONSOLE: "false",
  KAFKA_LOG_RETENTION_MS: "-1",
  KAFKA_OFFSETS_RETENTION_MINUTES: "52560000",
  KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS: "1",
  KAFKA_TRANSACTION_STATE_LOG_NUM_PARTITIONS: "1",
  KAFKA_ZOOKEEPER_SESSION_TIMEOUT_MS: "6000",
  KAFKA_GROUP_CONSUMER_SESSION_TIMEOUT_MS: "15000",
  KAFKA_GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS: "15000",
};

const CONSUMER = `
from confluent_kafka import Consumer
consumer = Consumer({"bootstrap.servers": "${BOOTSTRAP}", "group.id": "readers", "group.protocol": "consumer",
                     "auto.offset.reset": "earliest", "auto.commit.interval.ms": 200})
consumer.subscribe(["orders"])
while True:
    record = consumer.poll(1)
    if record is not None and not record.error(): print("got", record.value().decode(), flush=True)`;

function addressFor(line: string): string[] {
  if (/^(set-aside list|recover)/.test(line)) return [];
  if (line.startsWith("schemas")) return ["--registry", "http://localhost:8081"];
  return line.startsWith("zk") ? ["--zookeeper", "localhost:2181/odradek"] : ["--bootstrap", BOOTSTRAP];
}

/** With a boot id and a lasting volume of its own, a fixture opens alike on the machine that wrote it and on any other. */
const MACHINE = `ip link set lo up; hostname localhost; mount --bind "$0" "$0"
cat /proc/sys/kernel/random/uuid >"$0/boot-id"; mount --bind "$0/boot-id" /proc/sys/kernel/random/boot_id
echo ready; exec sleep 1000`;

/**
 * Three containers without an engine: the image's command, with a directory for each volume. The first also has the
 * ZooKeeper member and the schema registry. All run in a network namespace, where the ports are fixed.
 */
export class VolumeCluster {
  readonly #directory = temporaryDirectory();
  readonly path = this.#directory.path;
  readonly #namespace = new ServerProcess("unshare", ["-rnum", "sh", "-ec", MACHINE, this.path]);
  readonly #processes = new Map<number | "consumer", ServerProcess>();
  /** The built checkout whose programs are started from now on. */
  release: string;
  /** How many brokers the containers expect. */
  brokers = NODES.length;

  constructor(release: string) {
    this.release = release;
  }

  #inside(...command: string[]): [string, string[]] {
    const flags = ["--user", "--net", "--uts", "--mount", `--wd=${this.path}`, "--preserve-credentials"];
    return ["nsenter", ["--target", String(this.#namespace.child.pid), ...flags, ...command]];
  }

  get #program(): string {
    return join(this.release, "dist/bundle/odradek-container.js");
  }

  #environment(node: number) {
    return {
      ...VARIABLES,
      ODRADEK_BROKERS: String(this.brokers),
      ...(node === 1 ? { ODRADEK_REGISTRY: "true" } : { KAFKA_ZOOKEEPER_CONNECT: "localhost:2181/odradek" }),
      ODRADEK_ROLES: node === 1 ? "broker,member" : "broker",
      ODRADEK_DATA_DIR: join(this.path, `volume-${node}`),
      ODRADEK_RUN_DIR: join(this.path, `run-${node}`),
      KAFKA_BROKER_ID: String(node),
      KAFKA_LISTENERS: `PLAINTEXT://localhost:${9090 + node}`,
    };
  }

  async start(...nodes: number[]): Promise<void> {
    await expect.poll(() => this.#namespace.output, { timeout: 30_000 }).toBe("ready\n");
    const starts = nodes.map(async (node) => {
      const env = this.#environment(node);
      const server = new ServerProcess(...this.#inside(process.execPath, this.#program), { env });
      this.#processes.set(node, server);
      await eventually(`container ${node} is healthy`, async () => {
        if (!server.running) throw new Error(server.output);
        const health = connect(join(env.ODRADEK_RUN_DIR, "broker.sock"));
        return (await text(health).catch(ignoreCodes("ENOENT", "ECONNREFUSED")))?.trim() === "ready";
      });
    });
    await Promise.all(starts);
  }

  /** The broker loads its logs, and is stopped while it waits for an address to listen on. */
  async interruptStart(node: number): Promise<void> {
    const env = { ...this.#environment(node), KAFKA_LISTENERS: "PLAINTEXT://192.0.2.1:9092" };
    const server = new ServerProcess(...this.#inside(process.execPath, this.#program), { env });
    this.#processes.set(node, server);
    await expect.poll(() => server.output, { timeout: 30_000 }).toContain("Listen address is not available");
    await server.stop();
  }

  async stop(which: number | "consumer", signal?: NodeJS.Signals): Promise<void> {
    await this.#processes.get(which)?.stop(signal);
  }

  /** Starts a member of the group "readers" with the consumer protocol. Returns a view of the values it has read. */
  startConsumer(confluentKafka: string): () => string[] {
    const consumer = new ServerProcess(...this.#inside(PYTHON, "-c", CONSUMER), {
      env: { PYTHONPATH: confluentKafka },
    });
    this.#processes.set("consumer", consumer);
    return () => consumer.output.match(/(?<=^got ).*/gm) ?? [];
  }

  /** Returns the standard output. Throws if the command fails. */
  async odradek(line: string, input = ""): Promise<string> {
    const args = [...line.split(" "), ...addressFor(line)];
    const command = this.#inside(process.execPath, join(this.release, "bin/odradek"), ...args);
    const { code, stdout, stderr } = await run(...command, { cwd: this.path, input, timeoutMs: 60_000 });
    if (code !== 0) throw new Error(`odradek ${line} exited with ${code}:\n${stdout}${stderr}`);
    return stdout;
  }

  async json(line: string) {
    return JSON.parse(await this.odradek(`${line} --json`));
  }

  async inSync(): Promise<void> {
    await expect.poll(() => this.odradek("topics describe --under-replicated"), { timeout: 60_000 }).toBe("");
  }

  async remove(): Promise<void> {
    await Promise.all([...this.#processes.values(), this.#namespace].map((each) => each.stop("SIGKILL")));
    this.#directory.remove();
  }
}
