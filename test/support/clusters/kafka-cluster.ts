import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import type { ZooKeeperClient } from "../../../src/zookeeper/client/client.ts";
import { dumpLog } from "../apache/apache-kafka.ts";
import { startApacheZooKeeper } from "../apache/apache-zookeeper.ts";
import { BrokersView, type BrokerAt } from "../commands/brokers-view.ts";
import { JAVA, jvm } from "../apache/jvm.ts";
import { packageRoot } from "../harness/package-root.ts";
import { eventually, freePort, run, ServerProcess, temporaryDirectory, type Finished } from "../harness/processes.ts";
import { connectClient } from "../zookeeper/zookeeper-clients.ts";

/** The implementation that runs on a broker's directory: ours from dist/, or Apache's. */
export type BrokerKind = "odradek" | "apache";

/** A network namespace for each broker. */
interface BrokerNetwork {
  readonly addresses: readonly string[];
  on(broker: number): readonly [string, string];
}

interface BrokerPlace {
  readonly id: number;
  readonly kind: BrokerKind;
  readonly port: number;
  readonly network: BrokerNetwork | undefined;
  readonly directory: string;
  readonly classPath: string;
  readonly installation: string;
  readonly javaOptions: readonly string[];
  /** Overrides the settings that all test brokers share. */
  readonly settings: Partial<Settings>;
}

export type Settings = Readonly<Record<string, string | number | boolean>>;

/** The ensemble that a cluster's brokers share; `stop` ends it and removes its data. */
export interface SharedZooKeeper {
  /** `host:port,…` */
  readonly connect: string;
  stop(): Promise<void>;
}

export interface ClusterOptions {
  /** A key whose value is undefined has the broker's own default. */
  readonly settings?: Partial<Settings>;
  /** Defaults to a standalone Apache ZooKeeper server. */
  readonly zookeeper?: SharedZooKeeper;
  /** The built copy of Odradek that our brokers run. Defaults to this one. */
  readonly installation?: string;
  /** For Apache's brokers. */
  readonly javaOptions?: readonly string[];
  /** Defaults to loopback. */
  readonly network?: BrokerNetwork;
}

/** Apache's broker starts in 3 s, but takes many times longer on a busy machine. */
const JVM_START_MS_MAX = 60_000;

/** Short timeouts, so that failure detection and recovery take seconds instead of minutes. */
const SETTINGS = {
  "min.insync.replicas": 2,
  "zookeeper.session.timeout.ms": 6000,
  // Longer than the session timeout, so that the controller removes dead brokers from the ISR. If an Apache
  // 2.7.1 leader sends AlterIsr to a dead controller, the late response can make it drop its next ISR
  // change and stay alone in the ISR for ever (AlterIsrManager).
  "replica.lag.time.max.ms": 10_000,
  "leader.imbalance.check.interval.seconds": 10,
  "log.segment.bytes": 131_072,
  "log.segment.delete.delay.ms": 1000,
  "controlled.shutdown.retry.backoff.ms": 500,
  "auto.create.topics.enable": false,
};

/** One broker. Its directory and port stay the same across restarts. */
export class ClusterBroker implements BrokerAt {
  readonly id: number;
  readonly address: string;
  readonly port: number;
  readonly logDir: string;
  #place: BrokerPlace;
  readonly #config: string;
  #kind: BrokerKind;
  #process: ServerProcess | undefined;
  #said = "";

  constructor(place: BrokerPlace, zookeeper: string) {
    this.#place = place;
    this.id = place.id;
    this.address = place.network?.addresses[place.id - 1] ?? "127.0.0.1";
    this.port = place.port;
    this.logDir = join(place.directory, `broker-${place.id}`);
    this.#config = join(place.directory, `broker-${place.id}.properties`);
    this.#kind = place.kind;
    mkdirSync(this.logDir);
    const settings = {
      "broker.id": place.id,
      listeners: `${place.settings["security.inter.broker.protocol"] ?? "PLAINTEXT"}://${this.bootstrap}`,
      "log.dirs": this.logDir,
      "zookeeper.connect": zookeeper,
      ...SETTINGS,
      ...place.settings,
    };
    writeFileSync(
      this.#config,
      Object.entries<Settings[string] | undefined>(settings)
        .filter(([, value]) => value !== undefined)
        .map(([key, value]) => `${key}=${value}\n`)
        .join(""),
    );
  }

  get kind(): BrokerKind {
    return this.#kind;
  }

  get name(): string {
    return `broker ${this.id} (${this.kind})`;
  }

  get bootstrap(): string {
    return `${this.address}:${this.port}`;
  }

  get running(): boolean {
    return this.#process?.running === true;
  }

  get pid(): number | undefined {
    return this.#process?.child.pid;
  }

  /** The output of the current process. */
  get output(): string {
    return this.#process?.output ?? "";
  }

  /** The output of all its processes so far. */
  get history(): string {
    return this.#said + this.output;
  }

  /** Resolves when the broker serves requests. */
  async start(overrides: Settings = {}): Promise<void> {
    const args = [
      this.#config,
      ...Object.entries(overrides).flatMap(([key, value]) => ["--override", `${key}=${value}`]),
    ];
    this.#said += `${this.output}\n`;
    const started =
      this.kind === "odradek"
        ? this.#spawn(join(this.#place.installation, "bin/kafka-server-start.sh"), args)
        : this.#spawn(JAVA, [...jvm(this.#place.classPath, "kafka.Kafka", this.#place.javaOptions), ...args]);
    this.#process = started;
    const ready = this.kind === "odradek" ? "Broker started" : `[KafkaServer id=${this.id}] started`;
    const serves = (): boolean => {
      if (!started.running) throw new Error(`${this.name} ended:\n${started.output}`);
      return started.output.includes(ready);
    };
    await eventually(`${this.name} serves`, serves, this.kind === "apache" ? JVM_START_MS_MAX : undefined);
  }

  #spawn(command: string, args: readonly string[]): ServerProcess {
    if (this.#place.network === undefined) return new ServerProcess(command, args);
    const [enter, namespace] = this.#place.network.on(this.id);
    return new ServerProcess(enter, [namespace, command, ...args]);
  }

  /** Resolves with the exit code, or null if a signal killed the process. */
  async stop(signal: NodeJS.Signals = "SIGTERM"): Promise<number | null> {
    return (await this.#process?.stop(signal)) ?? null;
  }

  async kill(): Promise<void> {
    await this.stop("SIGKILL");
  }

  /** Sends SIGSTOP. The broker's sockets and ZooKeeper session stay open. */
  pause(): void {
    this.#process?.child.kill("SIGSTOP");
  }

  resume(): void {
    this.#process?.child.kill("SIGCONT");
  }

  /** Switches the implementation at the next start, keeping the directory. */
  switchTo(kind: BrokerKind, release: Partial<Pick<BrokerPlace, "classPath">> = {}): void {
    this.#place = { ...this.#place, ...release };
    this.#kind = kind;
  }

  /** The paths of a partition's segments. Empty if the broker has no such partition. */
  segments(topic: string, partition: number): string[] {
    const directory = `${topic}-${partition}`;
    if (!readdirSync(this.logDir).includes(directory)) return [];
    const names = readdirSync(join(this.logDir, directory)).filter((name) => name.endsWith(".log"));
    return names.toSorted().map((name) => join(this.logDir, directory, name));
  }

  /** A topic's partition directories. Those marked for deletion are named `topic-0.<id>-delete`. */
  directories(topic: string): string[] {
    return readdirSync(this.logDir).filter((name) => name.startsWith(`${topic}-`) || name.startsWith(`${topic}.`));
  }
}

/** Broker processes on this machine, and the ZooKeeper that they share. */
export class KafkaCluster extends BrokersView<ClusterBroker> {
  readonly #classPath: string;
  readonly #zookeeper: SharedZooKeeper;
  readonly #client: ZooKeeperClient;
  readonly #directory: ReturnType<typeof temporaryDirectory>;

  private constructor({
    brokers,
    classPath,
    zookeeper,
    client,
    directory,
  }: {
    brokers: readonly ClusterBroker[];
    classPath: string;
    zookeeper: SharedZooKeeper;
    client: ZooKeeperClient;
    directory: ReturnType<typeof temporaryDirectory>;
  }) {
    super(brokers);
    this.#classPath = classPath;
    this.#zookeeper = zookeeper;
    this.#client = client;
    this.#directory = directory;
  }

  /**
   * Starts ZooKeeper and configures brokers 1, 2, … of the given kinds, without starting them. `classPath`
   * is Apache Kafka's, which includes ZooKeeper. It may be empty if no Apache server is used.
   */
  static async plan(
    kinds: readonly BrokerKind[],
    classPath: string,
    options: ClusterOptions = {},
  ): Promise<KafkaCluster> {
    const directory = temporaryDirectory();
    const zookeeper = options.zookeeper ?? (await apacheZooKeeper(classPath));
    const connect = `${zookeeper.connect}/kafka`;
    const { settings = {}, installation = packageRoot, javaOptions = ["-Xmx512m"] } = options;
    const brokers: ClusterBroker[] = [];
    for (const [index, kind] of kinds.entries()) {
      brokers.push(
        new ClusterBroker(
          {
            id: index + 1,
            kind,
            port: await freePort(),
            network: options.network,
            directory: directory.path,
            classPath,
            installation,
            javaOptions,
            settings,
          },
          connect,
        ),
      );
    }
    return new KafkaCluster({ brokers, classPath, zookeeper, client: await connectClient(connect), directory });
  }

  /** The connect string, with the cluster's chroot: `host:port,…/path`. */
  get zookeeper(): string {
    return `${this.#zookeeper.connect}/kafka`;
  }

  /** The broker id in the /controller znode. */
  override async controller(): Promise<number | undefined> {
    const found = await this.#client.getData("/controller");
    if (!found.ok) return undefined;
    return (JSON.parse(found.value.data?.toString() ?? "{}") as { brokerid?: number }).brokerid;
  }

  async exists(path: string): Promise<boolean> {
    return (await this.#client.exists(path)).ok;
  }

  async createNode(path: string, content: string): Promise<void> {
    expect(await this.#client.create(path, Buffer.from(content))).toMatchObject({ ok: true });
  }

  /**
   * Makes a broker of this kind the controller, by deleting /controller while the other brokers are paused.
   */
  async moveControllerTo(kind: BrokerKind): Promise<void> {
    const current = await eventually("a controller", () => this.controller());
    if (this.broker(current).kind === kind) return;
    const rivals = this.others().filter((broker) => broker.kind !== kind);
    for (const rival of rivals) rival.pause();
    try {
      expect(await this.#client.delete("/controller")).toMatchObject({ ok: true });
      await eventually(`a controller of kind ${kind}`, () => this.controller());
    } finally {
      for (const rival of rivals) rival.resume();
    }
  }

  /** Waits until the broker's registration has expired. Apache's broker refuses to start before that. */
  async waitForDeregistration(id: number): Promise<void> {
    await eventually(
      `the registration of broker ${id} is gone`,
      async () => !(await this.exists(`/brokers/ids/${id}`)),
    );
  }

  /**
   * Polls this broker's metadata every 50 ms during `work`, and returns the partitions seen without a
   * leader.
   */
  async leaderlessWhile(asked: ClusterBroker, topic: string, work: Promise<unknown>): Promise<string[]> {
    const leaderless: string[] = [];
    const over = work.then(() => true);
    do {
      for (const [partition, { leader }] of (await this.layout(asked, topic)).entries())
        if (leader < 0) leaderless.push(`${topic}-${partition}`);
    } while (!(await Promise.race([over, sleep(50, false)])));
    return leaderless;
  }

  /** Runs one of Apache's tools against a running broker. */
  async tool(
    name: "kafka.admin.TopicCommand" | "kafka.tools.ConsoleConsumer" | "kafka.tools.ConsoleProducer",
    args: readonly string[],
    input = "",
  ): Promise<Finished> {
    const bootstrap = this.others()[0]?.bootstrap ?? "";
    return run(JAVA, [...jvm(this.#classPath, name), "--bootstrap-server", bootstrap, ...args], {
      timeoutMs: JVM_START_MS_MAX,
      input,
    });
  }

  /** DumpLogSegments' batch lines for all of a broker's segments of a topic, without file positions. */
  async batches(broker: ClusterBroker, topic: string, partitions: number): Promise<string[]> {
    const segments = Array.from({ length: partitions }, (_, partition) => broker.segments(topic, partition)).flat();
    const { code, stdout, stderr } = await dumpLog(this.#classPath, "--files", segments.join(","));
    expect(code).toBe(0);
    expect(stdout + stderr).not.toMatch(/Exception|Mismatch|Non-consecutive|isvalid: false/);
    return stdout
      .split("\n")
      .filter((line) => line.startsWith("baseOffset"))
      .map((line) => line.replace(/ position: \d+/, ""));
  }

  async close(): Promise<void> {
    await Promise.all(this.brokers.map((broker) => broker.kill()));
    await this.#client.abandon();
    await this.#zookeeper.stop();
    const kept = process.env["ODRADEK_TEST_KEEP"];
    if (kept !== undefined)
      for (const broker of this.brokers) writeFileSync(join(kept, `broker-${broker.id}.log`), broker.history);
    else this.#directory.remove();
  }
}

async function apacheZooKeeper(classPath: string): Promise<SharedZooKeeper> {
  const server = await startApacheZooKeeper({ classPath });
  return { connect: `127.0.0.1:${server.port}`, stop: () => server.stop() };
}
