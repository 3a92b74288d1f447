import type { WorldOptions } from "../../src/host/sim/options.ts";
import { withTripwires } from "../../src/host/sim/tripwires.ts";
import { World } from "../../src/host/sim/world.ts";
import { must } from "../../src/lib/assert.ts";
import { isOperational } from "../../src/lib/error.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { filesOfNode } from "../stored-files.ts";
import { ClusterClient } from "./client.ts";
import { ClusterWorld, type BrokerLogLine } from "./cluster-world.ts";
import { Convergence } from "./convergence.ts";
import { Invariants } from "./invariants.ts";
import { logDirectoryOf } from "./stored-logs.ts";
import { ensureTopic, type TopicSpec } from "./topic-churn.ts";

export interface ScenarioOptions {
  readonly members?: number;
  /** Three by default. */
  readonly brokers?: number;
  /** How many of them run at first, by default all. The script starts the others. */
  readonly initialBrokers?: number;
  /** In order of broker id. */
  readonly racks?: readonly string[];
  /** One to three for each broker. `disk.leaveFree` gives one a capacity of its own. */
  readonly logDirectories?: number;
  /** The broker that starts before the others, and so becomes the controller. */
  readonly controller?: number;
  readonly tailBytesMax?: number;
  readonly keepsFilesOpen?: boolean;
  /** Lines of server.properties, which override the defaults below. */
  readonly settings?: readonly string[];
  /** Topics that allow unclean leader election. */
  readonly unclean?: readonly string[];
  /** Whether brokers lose power with acknowledged records unsynced. */
  readonly unsynced?: boolean;
  /** Topics that are deleted and recreated under the same name. */
  readonly recreated?: readonly string[];
  /** Topics that must exist at the end. */
  readonly topics: readonly string[];
  /** Whether members and brokers have the timeouts that Odradek ships, instead of short ones. */
  readonly shipped?: boolean;
  readonly onEvent?: WorldOptions["onEvent"];
  readonly expected?: WorldOptions["expected"];
  readonly eventsMax?: number;
  readonly checksEachEvent?: boolean;
  readonly seed?: string;
  readonly print?: (line: string) => void;
}

interface WriteOptions {
  readonly acks?: 1 | -1;
  readonly timeoutMs?: number;
  readonly partition?: number;
  readonly client?: ClusterClient;
}

const SHORT_TIMEOUTS = [
  "zookeeper.session.timeout.ms=4000",
  // Scripts build their histories in the time between a kill and the end of its session.
  "odradek.fast.failover.enable=false",
  "replica.lag.time.max.ms=2000",
  "replica.fetch.wait.max.ms=100",
  "replica.fetch.backoff.ms=100",
  "replica.socket.timeout.ms=2000",
  "request.timeout.ms=2000",
  "controller.socket.timeout.ms=2000",
];

const DEFAULT_SETTINGS = [
  "controlled.shutdown.retry.backoff.ms=200",
  "log.segment.delete.delay.ms=1000",
  "log.index.size.max.bytes=4096",
  "auto.leader.rebalance.enable=false",
  "auto.create.topics.enable=false",
];

/** The harness for scripted Kafka scenarios: some brokers, one or more members and a client node. */
export class Scenario {
  readonly world: World;
  readonly cluster: ClusterWorld;
  readonly client: ClusterClient;
  readonly convergence: Convergence;
  readonly invariants: Invariants;
  readonly #logLines: BrokerLogLine[] = [];
  #clients = 0;

  private constructor({
    members = 1,
    brokers = 3,
    racks = [],
    logDirectories = 1,
    keepsFilesOpen = false,
    tailBytesMax,
    settings = [],
    unclean = [],
    unsynced = false,
    recreated = [],
    topics,
    shipped = false,
    onEvent,
    expected = () => false,
    eventsMax = 4_000_000,
    checksEachEvent = true,
    seed = "1",
    print,
  }: ScenarioOptions) {
    this.world = new World({ seed, onEvent, eventsMax, ...(print && { print }), expected });
    this.cluster = new ClusterWorld(this.world, {
      members,
      brokers,
      racks,
      logDirectories,
      keepsFilesOpen,
      tailBytesMax,
      clients: 1,
      chroot: "",
      memberSettings: [
        ...(shipped
          ? ["tickTime=2000", "initLimit=10", "syncLimit=2"]
          : ["tickTime=500", "initLimit=20", "syncLimit=4"]),
        "maxClientCnxns=0",
      ],
      brokerSettings: [...(shipped ? [] : SHORT_TIMEOUTS), ...DEFAULT_SETTINGS, ...settings],
    });
    this.cluster.onLine = (line) => this.#logLines.push(line);
    this.client = this.newClient();
    this.convergence = new Convergence({
      cluster: this.cluster,
      client: this.client,
      topics,
      mayBeUnclean: (topic) => unclean.includes(topic),
    });
    this.invariants = new Invariants(this.cluster, {
      permanent: (topic) => !recreated.includes(topic),
      keepsCommitted: (topic) => !unclean.includes(topic),
      unsynced,
      checksEachEvent,
    });
  }

  /** The initial brokers are serving when `script` starts. Most scripts end with `finish`. */
  static play(options: ScenarioOptions, script: (scenario: Scenario) => Promise<void>): Promise<void> {
    return withTripwires(async () => {
      const scenario = new Scenario(options);
      const { brokerIds } = scenario.cluster;
      const { controller, initialBrokers = brokerIds.length } = options;
      for (const id of brokerIds.slice(initialBrokers)) scenario.kill(id);
      if (controller !== undefined) await scenario.#startFirst(controller, brokerIds.slice(0, initialBrokers));
      await scenario.convergence.until("brokers serve", () =>
        scenario.convergence.running.length === initialBrokers ? undefined : "brokers",
      );
      await script(scenario);
    });
  }

  async #startFirst(first: number, ids: readonly number[]): Promise<void> {
    const others = ids.filter((id) => id !== first);
    for (const id of others) this.kill(id);
    await this.until("a controller is elected", () => this.logLines("Elected as controller").length > 0);
    for (const id of others) this.start(id);
  }

  /** Another client on the same node. */
  newClient(): ClusterClient {
    this.#clients += 1;
    return new ClusterClient({
      host: must(this.cluster.clients[0], "client").host,
      name: `scenario-${this.#clients}`,
      brokers: this.cluster.brokers.map(({ name }) => name),
      draws: this.world.prng(`client-${this.#clients}`),
      timeoutMs: 4000,
    });
  }

  /** The controller's id. Waits until there is one. */
  async controller(): Promise<number> {
    while (this.client.controllerId < 0) await this.world.settle(this.client.describe(1, []));
    return this.client.controllerId;
  }

  /** Two other brokers. */
  others(broker: number): readonly [number, number] {
    const [one, two] = this.cluster.brokerIds.filter((id) => id !== broker);
    return [must(one, "another broker"), must(two, "a third broker")];
  }

  /** Creates a topic, by default with one partition on the first three brokers. */
  async topic(name: string, topic: Partial<Omit<TopicSpec, "name">> = {}): Promise<void> {
    const {
      partitions = 1,
      replicas = Math.min(3, this.cluster.brokers.length),
      assignments = topic.partitions === undefined ? [this.cluster.brokerIds.slice(0, 3)] : undefined,
      settings,
    } = topic;
    await this.world.settle(
      ensureTopic(this.client, { name, partitions, replicas, assignments, ...(settings && { settings }) }),
    );
    await this.convergence.until("a topic is created", () =>
      this.replica(1, name)?.leaderEpoch === -1 ? name : undefined,
    );
    await this.run(500);
  }

  /** Sends each value as one batch to the broker, leader or not. Returns the last error code, if it responded. */
  async write(
    broker: number,
    topic: string,
    values: readonly string[],
    options: WriteOptions = {},
  ): Promise<number | undefined> {
    return this.world.settle(this.writing(broker, topic, values, options));
  }

  /** Like `write`, but does not advance simulated time. */
  async writing(
    broker: number,
    topic: string,
    values: readonly string[],
    { acks = -1, timeoutMs = 1500, partition = 0, client = this.client }: WriteOptions = {},
  ): Promise<number | undefined> {
    let code: number | undefined;
    for (const value of values) {
      const batch = buildBatch([
        { key: null, value: Buffer.from(`${value} `), timestamp: this.client.host.clock.wallMs() },
      ]);
      try {
        const response = await client.send(
          broker,
          produce,
          8,
          {
            transactionalId: null,
            acks,
            timeoutMs,
            topicData: [{ name: topic, partitionData: [{ index: partition, records: [batch] }] }],
          },
          timeoutMs + 3000,
        );
        code = response.responses[0]?.partitionResponses[0]?.errorCode;
      } catch (error) {
        if (!isOperational(error)) throw error;
        code = undefined;
      }
    }
    return code;
  }

  replica(broker: number, topic: string, partition = 0): Partition | undefined {
    for (const one of this.cluster.running(broker)?.partitions ?? [])
      if (one.topic === topic && one.partition === partition) return one;
    return undefined;
  }

  /** The log directory in which the broker keeps its replica. */
  directoryOf(broker: number, topic: string, partition = 0): string {
    return logDirectoryOf(filesOfNode(this.cluster.node(broker)), partitionName(topic, partition));
  }

  /** Of the running brokers that consider themselves the leader, the one with the highest epoch. */
  leader(topic: string, partition = 0): number | undefined {
    const leaders = this.cluster.brokerIds.filter((id) => this.replica(id, topic, partition)?.isLeader === true);
    return leaders.toSorted(
      (a, b) =>
        (this.replica(b, topic, partition)?.leaderEpoch ?? 0) - (this.replica(a, topic, partition)?.leaderEpoch ?? 0),
    )[0];
  }

  /** The leader's view of the ISR. */
  isr(topic: string, partition = 0): readonly number[] {
    const leader = this.leader(topic, partition);
    return leader === undefined ? [] : (this.replica(leader, topic, partition)?.inSync ?? []).toSorted((a, b) => a - b);
  }

  /** The log lines so far with this message. */
  logLines(message: string, broker?: number): readonly BrokerLogLine[] {
    return this.#logLines.filter(
      (line) => line.message === message && (broker === undefined || line.broker === broker),
    );
  }

  run(ms: number): Promise<void> {
    return this.world.run({ forMs: ms });
  }

  until(what: string, holds: () => boolean, withinMs = 30_000): Promise<void> {
    return this.convergence.until(what, () => (holds() ? undefined : what), withinMs);
  }

  kill(broker: number): void {
    this.cluster.node(broker).kill();
  }

  start(broker: number): void {
    this.cluster.restart(this.cluster.node(broker));
  }

  /** Performs a controlled shutdown and waits for the process to exit. */
  async stop(broker: number): Promise<void> {
    this.cluster.terminate(broker);
    await this.until(`broker ${broker} stops`, () => !this.cluster.node(broker).up, 60_000);
  }

  /** Cuts a broker off from the other brokers and from ZooKeeper; clients still reach it. */
  cutOff(broker: number): void {
    const { members, brokers } = this.cluster;
    const node = this.cluster.node(broker);
    this.world.net.partition([node], [...members, ...brokers.filter((one) => one !== node)]);
  }

  /**
   * Heals all faults, waits for convergence, compares the replicas byte by byte, and stops the brokers. Returns each
   * partition's values by partition name.
   */
  async finish(): Promise<ReadonlyMap<string, readonly string[]>> {
    const { cluster, convergence } = this;
    this.world.net.heal();
    for (const node of [...cluster.members, ...cluster.brokers]) {
      node.resume();
      cluster.restart(node);
    }
    await convergence.agreed({ preferred: false });
    await convergence.quiet();
    const [starts, znodes] = [convergence.starts(), convergence.znodes()];
    const finals = convergence.checkLogs(znodes, starts);
    await this.world.settle(this.client.close());
    await convergence.stopAll();
    convergence.checkLogs(znodes, starts);
    return new Map(
      finals.map(({ name, records }) => [name, [...records].toSorted(([a], [b]) => a - b).map(([, value]) => value)]),
    );
  }
}
