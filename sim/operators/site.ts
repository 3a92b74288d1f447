import type { SimNode } from "../../src/host/sim/node.ts";
import type { NodeFailure, WorldOptions } from "../../src/host/sim/options.ts";
import { World } from "../../src/host/sim/world.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { must } from "../../src/lib/assert.ts";
import { errorCode } from "../../src/lib/error.ts";
import type { ConsumedRecord } from "../../src/kafka/client/consumer/consumer.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import type { Producer } from "../../src/kafka/client/producer/producer.ts";
import type { TransactionalProducer } from "../../src/kafka/client/producer/transactional-producer.ts";
import { parseLeaderEpochs } from "../../src/kafka/log/files/checkpoint.ts";
import { LEADER_EPOCH_FILE } from "../../src/kafka/log/files/names.ts";
import type { PartitionLog } from "../../src/kafka/log/log.ts";
import type { Partition } from "../../src/kafka/replication/partition.ts";
import { ZooKeeperClient } from "../../src/zookeeper/client/client.ts";
import { replicasOf } from "../kafka/check-transaction-logs.ts";
import { ClusterClient, orUndefined } from "../kafka/client.ts";
import { ClusterWorld, LOG_DIRECTORY, type ClusterShape, type BrokerLogLine } from "../kafka/cluster-world.ts";
import { Convergence } from "../kafka/convergence.ts";
import { checkEqual, storedLogs } from "../kafka/stored-logs.ts";
import { ensureTopic } from "../kafka/topic-churn.ts";
import { committedConsumer, idempotentProducer, kafkaClient, toolClient } from "../kafka/transaction-clients.ts";
import { filesOfNode } from "../stored-files.ts";
import { CLIENT_PORT } from "../zookeeper/client-tap.ts";
import { Violation } from "../zookeeper/violation.ts";
import { Ledger, type Entry } from "./ledger.ts";

/** The topic that is always there. One in-sync replica is enough to write to it. */
export const ORDERS = "orders";

const SETTINGS = [
  "min.insync.replicas=1",
  "transaction.state.log.num.partitions=1",
  "transaction.state.log.replication.factor=3",
  "transaction.state.log.min.isr=1",
  "transaction.abort.timed.out.transaction.cleanup.interval.ms=500",
];
/** The copy may hold the registration of one of the broker's earlier sessions. */
const RESTORE_EXITS: ReadonlySet<string | undefined> = new Set(["ERR_ZOOKEEPER_RESTORED", "ERR_BROKER_ID_IN_USE"]);
const VALUE_BYTES = 150;
const LOAD_PAUSE_MS_MAX = 600;

/** A cluster with members on machines of their own, the tools of its operator, and a ledger of its records. */
export class Site {
  readonly world: World;
  readonly cluster: ClusterWorld;
  readonly admin: ClusterClient;
  readonly convergence: Convergence;
  readonly ledger = new Ledger();
  /** The topics that must exist once the cluster has healed. */
  readonly topics: string[] = [];
  readonly logLines: BrokerLogLine[] = [];
  /**
   * The offsets of DeleteRecords requests, by partition name. As in Kafka, a crash can bring back the records below
   * one, but not their leader epochs.
   */
  readonly deletedBelow = new Map<string, number>();
  /** Set while brokers run with a ZooKeeper that was restored under them. */
  brokersMayExit = false;
  /** Set once a recovery may have given up brokers that still exist. It collects their refusals to join. */
  refusals: NodeFailure[] | undefined;
  readonly #expectedLosses = new Set<BrokerLogLine>();
  #clients = 0;

  constructor(world: WorldOptions, shape: ClusterShape) {
    this.world = new World({ ...world, expected: (failure) => this.#isExpected(failure) });
    this.cluster = new ClusterWorld(this.world, { ...shape, brokerSettings: [...shape.brokerSettings, ...SETTINGS] });
    this.cluster.onLine = (line) => this.logLines.push(line);
    this.admin = new ClusterClient({
      host: this.#clientNode.host,
      name: "operator",
      brokers: this.cluster.brokers.map(({ name }) => name),
      draws: this.world.prng("operator"),
      timeoutMs: 4000,
    });
    const { cluster, admin: client, topics } = this;
    this.convergence = new Convergence({ cluster, client, topics, mayBeUnclean: () => false });
  }

  async open(): Promise<void> {
    await this.convergence.agreed({ preferred: false });
    await this.createTopic(ORDERS, [
      [1, 2, 3],
      [2, 3, 1],
    ]);
    await this.write(ORDERS);
  }

  #isExpected(failure: NodeFailure): boolean {
    if (this.refusals !== undefined && errorCode(failure.reason) === "ERR_BROKER_GIVEN_UP") {
      this.refusals.push(failure);
      return true;
    }
    return (
      this.cluster.isExpectedDiskFailure(failure) ||
      (this.brokersMayExit && RESTORE_EXITS.has(errorCode(failure.reason)))
    );
  }

  get #clientNode(): SimNode {
    return must(this.cluster.clients[0], "client");
  }

  newToolClient(): KafkaClient {
    return toolClient(this.cluster, this.#clientNode, `client-${this.#clients++}`);
  }

  newClient(): KafkaClient {
    return kafkaClient(this.cluster, this.#clientNode, `client-${this.#clients++}`);
  }

  /** Runs `act` in a ZooKeeper session of its own. Paths are relative to the cluster's chroot. */
  async inZooKeeper<T>(act: (client: ZooKeeperClient) => Promise<T>, members = this.cluster.members): Promise<T> {
    const { shape } = this.cluster;
    const connect = members.map(({ name }) => `${name}:${CLIENT_PORT}`).join(",") + shape.chroot;
    const client = new ZooKeeperClient(this.#clientNode.host, { connect, sessionTimeoutMs: 8000 });
    client.start();
    const result = await this.world.settle(act(client));
    await this.world.settle(client.close());
    return result;
  }

  run(ms: number): Promise<void> {
    return this.world.run({ forMs: ms });
  }

  until(what: string, holds: () => boolean): Promise<void> {
    return this.convergence.until(what, () => (holds() ? undefined : what));
  }

  others(broker: number): number[] {
    return this.cluster.brokerIds.filter((id) => id !== broker);
  }

  replica(broker: number, { topic, partition }: TopicPartition): Partition | undefined {
    return this.cluster.running(broker)?.partitions.find((one) => one.topic === topic && one.partition === partition);
  }

  /** The running brokers' replicas of these topics. */
  replicas(topics: readonly string[] = this.topics): Partition[] {
    return this.convergence.running.flatMap(({ partitions }) => partitions.filter((one) => topics.includes(one.topic)));
  }

  async stop(broker: number, how: "cleanly" | "kill" = "cleanly"): Promise<void> {
    const node = this.cluster.node(broker);
    if (how === "kill") node.kill();
    else this.cluster.terminate(broker);
    await this.until(`broker ${broker} stops`, () => !node.up);
  }

  async start(broker: number): Promise<void> {
    this.cluster.restart(this.cluster.node(broker));
    await this.until(`broker ${broker} starts`, () => this.cluster.running(broker) !== undefined);
  }

  /** Waits until every partition of the topic is led by a running broker, and no stopped one is in its ISR. */
  async failOver(topic: string): Promise<void> {
    await this.until(`${topic} fails over`, () => {
      const replicas = this.replicas([topic]);
      const leaders = replicas.filter(
        ({ isLeader, inSync }) => isLeader && inSync.every((id) => this.cluster.running(id) !== undefined),
      );
      return replicas.every(({ partition }) => leaders.some((leader) => leader.partition === partition));
    });
  }

  async createTopic(
    name: string,
    assignments: readonly (readonly number[])[],
    settings: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const topic = { name, partitions: assignments.length, replicas: 3, assignments, settings };
    await this.convergence.within("a topic is created", ensureTopic(this.admin, topic), () => name);
    if (!this.topics.includes(name)) this.topics.push(name);
    await this.until(`${name} has leaders`, () =>
      assignments.every((_, index) => this.replicas([name]).some((one) => one.partition === index && one.isLeader)),
    );
  }

  /** Sends one record. Its entry has an offset if it was acknowledged. */
  async send(producer: Producer | TransactionalProducer, topic: string, partition: number): Promise<Entry> {
    const entry = this.ledger.add(topic, partition);
    const value = Buffer.from(entry.id.padEnd(VALUE_BYTES));
    entry.offset = (await orUndefined(producer.send({ topic, partition, key: null, value })))?.offset ?? -1;
    return entry;
  }

  /** Has `count` records acknowledged in every partition of the topic. */
  async write(topic: string, count = 2): Promise<void> {
    const partitions = [...new Set(this.replicas([topic]).map(({ partition }) => partition))];
    const write = async (): Promise<void> => {
      while (!(await this.#burst(topic, partitions, count))) await this.admin.pause(200);
    };
    await this.convergence.within("records are acknowledged", write(), () => topic);
  }

  /** Runs `act` while producers write to ORDERS. */
  async underLoad(act: () => Promise<void>): Promise<void> {
    const load = { isOver: false };
    const write = async (): Promise<void> => {
      while (!load.isOver) {
        await this.#burst(ORDERS, [0, 1], 2);
        await this.admin.pause(this.admin.draws.below(LOAD_PAUSE_MS_MAX));
      }
    };
    const writing = write();
    await act();
    load.isOver = true;
    await this.convergence.within("producers stop", writing, () => "a producer");
  }

  /** Each burst has a new producer, whose sequence numbers collide with an older one's if it gets the same id. */
  async #burst(topic: string, partitions: readonly number[], count: number): Promise<boolean> {
    const client = this.newClient();
    const producer = idempotentProducer(client);
    let acknowledged = true;
    for (let round = 0; round < count && acknowledged; round++) {
      for (const entry of await Promise.all(partitions.map((partition) => this.send(producer, topic, partition)))) {
        if (entry.offset < 0) acknowledged = false;
        else entry.fate = "served";
      }
    }
    await client.close();
    return acknowledged;
  }

  /** Starts whatever is down. The cluster must then recover, accept records, and match the ledger. */
  async healAndCheck(): Promise<void> {
    const { cluster, convergence, ledger } = this;
    for (const node of cluster.machines) cluster.restart(node);
    await convergence.agreed({ preferred: false });
    await this.#caughtUp();
    for (const topic of this.topics) await this.write(topic, 1);
    await this.#caughtUp();
    await convergence.until("leader epochs are saved", () => this.#unsavedEpoch());
    for (const leader of this.replicas().filter(({ isLeader }) => isLeader)) {
      this.#checkReplicas(leader);
      await this.#checkConsumer(leader);
    }
    const loss = this.#lossLines.find((line) => !this.#expectedLosses.has(line));
    if (loss !== undefined) throw new Violation("no loss is reported without one", JSON.stringify(loss));
    ledger.checkOffsetsAreNew();
    ledger.checkKept(cluster.brokers.map(filesOfNode), LOG_DIRECTORY);
  }

  /** Starts every machine. The broker must report that it may have lost the end of the topic. No record may be missing all the same. */
  async expectDoubtedEnd(broker: number, topic: string): Promise<void> {
    for (const node of this.cluster.machines) this.cluster.restart(node);
    await this.#caughtUp();
    const lines = this.#lossLines.filter(
      (line) => line.broker === broker && /^\d+-end$/.test(String(line.fields["offsets"])),
    );
    const isNew = (line: BrokerLogLine): boolean => !this.#expectedLosses.has(line);
    if (!lines.some((line) => isNew(line) && String(line.fields["partition"]).startsWith(`${topic}-`)))
      throw new Violation("an end in doubt is reported", `broker ${broker} has reported none for ${topic}`);
    for (const line of lines) this.#expectedLosses.add(line);
  }

  get #lossLines(): BrokerLogLine[] {
    return this.logLines.filter(({ message }) => message.startsWith("Records are lost"));
  }

  #caughtUp(): Promise<void> {
    return this.convergence.until("every replica catches up, and its last stable offset too", () => {
      const replicas = this.replicas();
      for (const { log } of replicas) {
        const leader = replicas.find((one) => one.log.name === log.name && one.isLeader);
        if (leader === undefined || leader.inSyncCount < leader.replicaCount) return `${log.name} is not in sync`;
        if ([log.lastStableOffset, log.writtenOffset, log.endOffset].some((one) => one !== leader.log.endOffset))
          return `${log.name} is stable up to ${log.lastStableOffset} of ${leader.log.endOffset}`;
      }
      return undefined;
    });
  }

  /** Brokers write the file in the background, once an epoch has a record. */
  #unsavedEpoch(): string | undefined {
    for (const { id, partitions } of this.convergence.running) {
      for (const { log } of partitions.filter(({ topic }) => this.topics.includes(topic))) {
        const path = `${log.directory}/${LEADER_EPOCH_FILE}`;
        const saved = parseLeaderEpochs(this.cluster.node(id).disk.peek(path)?.toString() ?? "", path).at(-1)?.epoch;
        if ((log.endOffsetForEpoch(saved ?? -1)?.endOffset ?? 0) < log.endOffset)
          return `broker ${id} has ${saved} in ${path} instead of ${log.latestEpoch}`;
      }
    }
    return undefined;
  }

  #checkReplicas({ topic, partition, log: { name }, inSync }: Partition): void {
    const { cluster, ledger } = this;
    const logOf = (id: number): PartitionLog => must(this.replica(id, { topic, partition }), name).log;
    const hosts = cluster.brokerIds.filter((id) => this.replica(id, { topic, partition }) !== undefined);
    for (const [index, { broker, committed }] of replicasOf(cluster, { topic, partition }).entries()) {
      const { startOffset } = logOf(must(hosts[index], "host"));
      if (startOffset > 0 && logOf(must(hosts[index], "host")).config.retentionBytes < 0)
        throw new Violation("a log starts at 0 without retention", `${broker} has ${name} from ${startOffset}`);
      ledger.checkServed(broker, name, startOffset, committed);
    }
    const stored = (id: number) => storedLogs(filesOfNode(cluster.node(id)), (one) => one === name).get(name);
    const from = this.deletedBelow.get(name) ?? 0;
    checkEqual(inSync.map((id) => [must(stored(id), name), Math.max(from, logOf(id).startOffset)]));
  }

  async #checkConsumer({ topic, partition, log }: Partition): Promise<void> {
    const { endOffset } = log;
    const client = this.newClient();
    const consumer = committedConsumer(client, { kind: "partitions", partitions: [{ topic, partition }] });
    const records: ConsumedRecord[] = [];
    const read = async (): Promise<void> => {
      while ((consumer.position({ topic, partition }) ?? 0) < endOffset) records.push(...(await consumer.poll(200)));
      await client.close();
    };
    await this.convergence.within("everything can be read", read(), () => log.name);
    // Retention may have gone on meanwhile, but whatever was read counts.
    const startOffsets = this.cluster.brokerIds.map(
      (id) => this.replica(id, { topic, partition })?.log.startOffset ?? 0,
    );
    this.ledger.checkServed(
      "a consumer",
      log.name,
      Math.min(records[0]?.offset ?? Infinity, Math.max(...startOffsets)),
      records,
    );
  }
}
