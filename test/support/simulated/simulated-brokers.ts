import { withReplicationDefaults } from "../../../src/kafka/config/replication-defaults.ts";
import type { Decoded, Input } from "../../../src/codec/schema.ts";
import type { Host } from "../../../src/host/host.ts";
import type { Memory } from "../../../src/host/memory.ts";
import type { SimNode } from "../../../src/host/sim/node.ts";
import { World } from "../../../src/host/sim/world.ts";
import type { Broker } from "../../../src/kafka/broker/broker.ts";
import {
  BrokerConnection,
  type BrokerConnectionOptions,
} from "../../../src/kafka/client/connection/broker-connection.ts";
import { KafkaClient, type KafkaClientOptions } from "../../../src/kafka/client/kafka-client.ts";
import { readBrokerConfig } from "../../../src/kafka/config/broker-config.ts";
import type { LoadedBroker } from "../../../src/kafka/config/load.ts";
import type { Api } from "../../../src/kafka/protocol/api.ts";
import { must } from "../../../src/lib/assert.ts";
import { toError } from "../../../src/lib/error.ts";
import { parseProperties } from "../../../src/lib/java/properties.ts";
import { startLoadedBroker } from "../../../src/run/node/kafka-broker.ts";
import { readMemberConfig } from "../../../src/zookeeper/config/member-config.ts";
import { StandaloneMember } from "../../../src/zookeeper/server/standalone-member.ts";

export interface SimulatedBrokersOptions {
  /** Lines of server.properties for every broker. They override the defaults. */
  readonly settings?: readonly string[];
  /** Leaves default.replication.factor unset. Otherwise it is 1, so that a test chooses which topics have more. */
  readonly followsBrokers?: boolean;
  readonly seed?: number;
  readonly zookeeperMemory?: Memory;
  /** The wall clock's start. */
  readonly epochMs?: number;
  /** Runs on ZooKeeper's machine before its server starts. */
  readonly beforeZooKeeper?: (host: Host) => Promise<void>;
  /** How many log lines each node keeps. */
  readonly logLinesMax?: number;
  /** Replaces the normal startup, to pass options that server.properties cannot express. */
  readonly startBroker?: (host: Host, loaded: LoadedBroker) => Promise<Broker>;
}

/** Complete brokers and one ZooKeeper server on simulated machines, plus a machine for clients. */
export class SimulatedBrokers {
  readonly world: World;
  readonly zookeeperNode: SimNode;
  readonly clientNode: SimNode;
  readonly #options: SimulatedBrokersOptions;
  readonly #nodes = new Map<number, SimNode>();
  readonly #running = new Map<number, Broker>();

  /** Starts ZooKeeper but no broker. */
  constructor(count: number, options: SimulatedBrokersOptions = {}) {
    const { seed = 11, logLinesMax, epochMs } = options;
    this.world = new World({
      seed,
      eventsMax: 5_000_000,
      expected: () => false,
      ...(logLinesMax !== undefined && { logLinesMax }),
      ...(epochMs !== undefined && { epochMs }),
    });
    this.#options = options;
    this.zookeeperNode = this.world.addNode("zookeeper");
    this.clientNode = this.world.addNode("client");
    spawn(
      { ...this.zookeeperNode.host, memory: options.zookeeperMemory ?? this.zookeeperNode.memory },
      async (host) => {
        if (options.beforeZooKeeper !== undefined) await options.beforeZooKeeper(host);
        const main = parseProperties("dataDir=/zookeeper\nclientPort=2181\ntickTime=500\n", "zoo.cfg");
        return StandaloneMember.start(
          host,
          readMemberConfig({ main, origin: "zoo.cfg", myId: undefined, dynamic: undefined }).config,
        );
      },
    );
    for (let id = 1; id <= count; id++) this.#nodes.set(id, this.world.addNode(`kafka${id}`));
  }

  /** Starts brokers 1 to `count` one after the other. `settings` are lines of server.properties for every broker. */
  static async start(count: number, settings: readonly string[] = [], seed = 11): Promise<SimulatedBrokers> {
    const brokers = new SimulatedBrokers(count, { settings, seed });
    for (const id of brokers.ids) await brokers.start(id);
    return brokers;
  }

  get ids(): readonly number[] {
    return [...this.#nodes.keys()];
  }

  get runningIds(): readonly number[] {
    return [...this.#running.keys()];
  }

  node(id: number): SimNode {
    return must(this.#nodes.get(id), `node of broker ${id}`);
  }

  broker(id: number): Broker {
    return must(this.#running.get(id), `broker ${id}`);
  }

  /** Like `launch`, but resolves when the broker is serving. */
  async start(id: number): Promise<void> {
    this.launch(id);
    await this.world.run({ until: () => this.#running.has(id), withinMs: 60_000 });
  }

  /** Begins to start a broker, in a new process if its last one has ended. `settings` apply to this run only. */
  launch(id: number, settings: readonly string[] = []): void {
    const node = this.node(id);
    spawn(node.up ? node.host : node.start(), async (host) => {
      this.#running.set(id, await this.startOn(host, id, settings));
    });
  }

  async whenAllRunning(): Promise<void> {
    await this.world.run({ until: () => this.#running.size === this.#nodes.size, withinMs: 60_000 });
  }

  /** Starts a broker with this cluster's config on any host, without tracking it. */
  startOn(host: Host, id: number, settings: readonly string[]): Promise<Broker> {
    const text = [
      `broker.id=${id}`,
      `listeners=PLAINTEXT://kafka${id}:9092`,
      "log.dirs=/kafka",
      "zookeeper.connect=zookeeper:2181",
      "zookeeper.session.timeout.ms=6000",
      "group.initial.rebalance.delay.ms=0",
      "offsets.topic.num.partitions=3",
      "num.partitions=2",
      ...(this.#options.followsBrokers === true
        ? ["odradek.replication.auto=true"]
        : ["default.replication.factor=1", "offsets.topic.replication.factor=1"]),
      ...(this.#options.settings ?? []),
      ...settings,
    ].join("\n");
    const properties = withReplicationDefaults(parseProperties(text, "server.properties"));
    const { config } = readBrokerConfig(properties, "server.properties");
    return (this.#options.startBroker ?? startLoadedBroker)(host, { config, warnings: [], static: properties });
  }

  /** Shuts a broker down cleanly, as SIGTERM does. */
  async stop(id: number): Promise<void> {
    await this.world.settle(this.broker(id).stop());
    this.#running.delete(id);
  }

  kill(id: number): void {
    this.node(id).kill();
    this.#running.delete(id);
  }

  /** Replaces a broker's machine with one that has an empty disk. */
  replace(id: number): void {
    this.node(id).replace();
    this.#running.delete(id);
  }

  /** Starts a broker with an empty disk, and accepts the loss of the partitions that only it had. */
  async startEmpty(id: number): Promise<void> {
    this.replace(id);
    this.launch(id, ["unclean.leader.election.enable=true"]);
    await this.world.run({ until: () => this.#running.has(id), withinMs: 60_000 });
    await this.world.run({ forMs: 2000 });
  }

  /** Connects from the client machine. The caller must run the world. */
  connect(
    id: number,
    requestTimeoutMs = 60_000,
    options: Partial<BrokerConnectionOptions> = {},
  ): Promise<BrokerConnection> {
    return BrokerConnection.connect(this.clientNode.host, {
      host: `kafka${id}`,
      port: 9092,
      clientId: "test",
      connectTimeoutMs: 1000,
      requestTimeoutMs,
      ...options,
    });
  }

  /** Sends one request over a new connection and runs the world until the response arrives. */
  async send<A extends Api>(
    id: number,
    api: A,
    version: number,
    request: Input<A["request"]>,
  ): Promise<Decoded<A["response"]>> {
    const connection = await this.world.settle(this.connect(id));
    try {
      return await this.world.settle(connection.send(api, version, request));
    } finally {
      connection.close();
    }
  }

  client(options: Partial<KafkaClientOptions> = {}): KafkaClient {
    const { host } = this.clientNode;
    const bootstrap = this.ids.map((id) => ({ host: `kafka${id}`, port: 9092 }));
    return new KafkaClient({
      host,
      bootstrap,
      clientId: "test",
      requestTimeoutMs: 5000,
      retryTimeoutMs: 30_000,
      random: host.random,
      ...options,
    });
  }
}

function spawn(host: Host, start: (host: Host) => Promise<unknown>): void {
  // The promise never settles if the process is killed during startup. A failed startup fails the node.
  start(host).catch((error: unknown) => host.fail(toError(error)));
}
