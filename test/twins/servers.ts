import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../../src/lib/assert.ts";
import { fourLetterWord } from "../support/apache/apache-zookeeper.ts";
import { KafkaCluster, type BrokerKind, type SharedZooKeeper } from "../support/clusters/kafka-cluster.ts";
import { eventually, freePort, ServerProcess, temporaryDirectory } from "../support/harness/processes.ts";
import { SERVERS, type Signal } from "./history.ts";
import { LoopDisk } from "./loop-disk.ts";

const SETTINGS = {
  "zookeeper.session.timeout.ms": 4000,
  "zookeeper.connection.timeout.ms": 30_000,
  "controller.socket.timeout.ms": 5000,
  "controlled.shutdown.max.retries": 1,
  "controlled.shutdown.retry.backoff.ms": 100,
  "auto.leader.rebalance.enable": false,
  "replica.fetch.backoff.ms": 100,
  "replica.fetch.wait.max.ms": 500,
  "replica.high.watermark.checkpoint.interval.ms": 2000,
  "offsets.topic.num.partitions": 1,
  "transaction.state.log.num.partitions": 1,
  "log.index.size.max.bytes": 65_536,
  "log.retention.check.interval.ms": 500,
  "log.cleaner.backoff.ms": 400,
  "log.cleaner.min.cleanable.ratio": 0.01,
  "log.cleaner.dedupe.buffer.size": 2_000_000,
  "log.cleaner.io.buffer.size": 65_536,
  "num.network.threads": 1,
  "num.io.threads": 3,
  "odradek.scrubber.period.ms": 20_000,
};
/** Makes a pass outlast a clean shutdown. */
const SLOW_CLEANER = { "log.cleaner.io.max.bytes.per.second": 30_000 };

export interface Engine {
  readonly kind: BrokerKind;
  readonly installation: string;
  /** Apache Kafka's. */
  readonly classPath: string;
  readonly javaOptions: readonly string[];
}

/** Three brokers, each on a disk of its own, and a ZooKeeper server of the same engine that stays up. */
export class Servers {
  readonly cluster: KafkaCluster;
  readonly #kind: BrokerKind;
  readonly #disks: Map<number, LoopDisk>;
  readonly #started = new Set<number>();

  private constructor(cluster: KafkaCluster, kind: BrokerKind) {
    this.cluster = cluster;
    this.#kind = kind;
    this.#disks = new Map(cluster.brokers.map(({ id, logDir }) => [id, new LoopDisk(logDir)]));
  }

  static async plan({ kind, installation, classPath, javaOptions }: Engine): Promise<Servers> {
    const ours = kind === "odradek" ? { zookeeper: await startMember(installation), installation } : {};
    const kinds = SERVERS.map(() => kind);
    return new Servers(await KafkaCluster.plan(kinds, classPath, { settings: SETTINGS, javaOptions, ...ours }), kind);
  }

  /** The brokers that have exited although no step stopped them. */
  get exited(): number[] {
    return [...this.#started].filter((id) => !this.cluster.broker(id).running);
  }

  async boot(): Promise<void> {
    for (const disk of this.#disks.values()) await disk.create();
    await this.start(SERVERS);
    await this.cluster.waitForAllBrokers();
  }

  async start(ids: readonly number[], swapped = false): Promise<void> {
    const brokers = ids.map((id) => this.cluster.broker(id));
    for (const broker of brokers) {
      // Only our broker takes over a registration, and only its own.
      if (swapped || broker.kind === "apache") await this.cluster.waitForDeregistration(broker.id);
      broker.switchTo(swapped ? "apache" : this.#kind);
    }
    await Promise.all(brokers.map((broker) => broker.start(swapped ? SLOW_CLEANER : {})));
    for (const id of ids) this.#started.add(id);
  }

  async stop(ids: readonly number[], signal: Signal): Promise<void> {
    for (const id of ids) this.#started.delete(id);
    const brokers = ids.map((id) => this.cluster.broker(id));
    await Promise.all([
      ...brokers.map((broker) => broker.stop(signal)),
      // A shutdown may first wait 30 s for a request to a stopped controller.
      eventually(`brokers ${ids.join()} stop`, () => brokers.every(({ running }) => !running), 60_000),
    ]);
  }

  async sync(): Promise<void> {
    for (const disk of this.#disks.values()) await disk.sync();
  }

  async cutPower(ids: readonly number[]): Promise<void> {
    // No broker may live to see that another has died.
    for (const id of ids) this.cluster.broker(id).pause();
    await this.stop(ids, "SIGKILL");
    for (const id of ids) await must(this.#disks.get(id), "disk").cutPower();
    // A server takes longer to boot than its session takes to expire.
    for (const id of ids) await this.cluster.waitForDeregistration(id);
  }

  async close(): Promise<void> {
    try {
      await this.stop(SERVERS, "SIGKILL");
      await Promise.all([...this.#disks.values()].map((disk) => disk.unmount()));
    } finally {
      await this.cluster.close();
    }
  }
}

async function startMember(installation: string): Promise<SharedZooKeeper> {
  const [directory, port] = [temporaryDirectory(), await freePort()];
  const config = join(directory.path, "zoo.cfg");
  const lines = [`dataDir=${directory.path}/data`, `clientPort=${port}`, "clientPortAddress=127.0.0.1", "tickTime=500"];
  writeFileSync(config, [...lines, "admin.enableServer=false\n"].join("\n"));
  const member = new ServerProcess(join(installation, "bin/zookeeper-server-start.sh"), [config]);
  await eventually("our ZooKeeper member serves", async () => {
    if (!member.running) throw new Error(`our ZooKeeper member exited:\n${member.output}`);
    return (await fourLetterWord(port, "srvr")).includes("Mode");
  });
  return { connect: `127.0.0.1:${port}`, stop: () => member.stop("SIGKILL").then(() => directory.remove()) };
}
