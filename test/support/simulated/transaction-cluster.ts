import type { Memory } from "../../../src/host/memory.ts";
import { SimulatedBrokers } from "./simulated-brokers.ts";
import type { Decoded, Input } from "../../../src/codec/schema.ts";
import { must } from "../../../src/lib/assert.ts";
import type { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import { readFetched } from "../../../src/kafka/client/fetch/fetched-batches.ts";
import type { ProducerIdAndEpoch } from "../../../src/kafka/coordinators/transaction/types.ts";
import type { Api } from "../../../src/kafka/protocol/api.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { errorName } from "../../../src/kafka/protocol/error-codes.ts";
import { toBrokerId } from "../../../src/kafka/protocol/ids.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";
import type { Partition } from "../../../src/kafka/replication/partition.ts";

export const STATE = "__transaction_state";
export const OFFSETS = "__consumer_offsets";

export interface TestProducer extends ProducerIdAndEpoch {
  readonly transactionalId: string;
}

/**
 * Simulated brokers with one partition in each internal topic, and single transaction requests that return the name of
 * their error code. Each request goes to the current leader, and uses partition 0 of its topic.
 */
export class TransactionCluster {
  readonly brokers: SimulatedBrokers;
  readonly #connection: BrokerConnection | undefined;

  /** Without `connection`, each request opens a new one. */
  constructor(brokers: SimulatedBrokers, connection?: BrokerConnection) {
    this.brokers = brokers;
    this.#connection = connection;
  }

  static async start(count: number, settings: readonly string[] = [], memory?: Memory): Promise<TransactionCluster> {
    const brokers = new SimulatedBrokers(count, {
      settings: [
        "offsets.topic.num.partitions=1",
        `offsets.topic.replication.factor=${count}`,
        "transaction.state.log.num.partitions=1",
        `transaction.state.log.replication.factor=${count}`,
        "transaction.abort.timed.out.transaction.cleanup.interval.ms=500",
        ...settings,
      ],
    });
    for (const id of brokers.ids) {
      if (memory !== undefined) {
        brokers.kill(id);
        brokers.node(id).memory = memory;
      }
      await brokers.start(id);
    }
    const cluster = new TransactionCluster(brokers);
    await cluster.brokers.world.run({ forMs: 200 });
    for (const keyType of [0, 1])
      await cluster.brokers.send(1, apis.findCoordinator, 2, { key: "x", keyType, coordinatorKeys: [] });
    await cluster.ready();
    return cluster;
  }

  /** The first replica is the leader. */
  async createTopic(name: string, replicas: readonly number[], configs: Record<string, string> = {}): Promise<void> {
    const assignments = [{ partitionIndex: 0, brokerIds: replicas.map(toBrokerId) }];
    const listed = Object.entries(configs).map(([key, value]) => ({ name: key, value }));
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs: listed }];
    await this.brokers.send(1, apis.createTopics, 5, { topics, timeoutMs: 5000, validateOnly: false });
    await this.until(() => this.#leaderId(name) !== undefined);
  }

  until(condition: () => boolean): Promise<void> {
    return this.brokers.world.run({ until: condition, withinMs: 60_000 });
  }

  /** Waits until both coordinators have loaded their partition. */
  ready(): Promise<void> {
    return this.until(() => {
      const [state, offsets] = [this.#leaderId(STATE), this.#leaderId(OFFSETS)];
      if (state === undefined || offsets === undefined) return false;
      const described = this.brokers.broker(state).transactions.describe("x");
      const isLoaded = typeof described !== "number" || errorName(described) === "TRANSACTIONAL_ID_NOT_FOUND";
      return isLoaded && this.brokers.broker(offsets).groups.describe("g").error === 0;
    });
  }

  replica(id: number, topic: string): Partition | undefined {
    return this.brokers.broker(id).partitions.find((partition) => partition.topic === topic);
  }

  #leaderId(topic: string): number | undefined {
    const leaders = this.brokers.runningIds.filter((id) => this.replica(id, topic)?.isLeader === true);
    const epochOf = (id: number): number => this.replica(id, topic)?.leaderEpoch ?? -1;
    return leaders.toSorted((a, b) => epochOf(b) - epochOf(a))[0];
  }

  leaderId(topic: string): number {
    return must(this.#leaderId(topic), `the leader of ${topic}`);
  }

  leader(topic: string): Partition {
    return must(this.replica(this.leaderId(topic), topic), topic);
  }

  send<A extends Api>(
    topic: string,
    api: A,
    version: number,
    request: Input<A["request"]>,
  ): Promise<Decoded<A["response"]>> {
    if (this.#connection !== undefined) return this.brokers.world.settle(this.#connection.send(api, version, request));
    return this.brokers.send(this.leaderId(topic), api, version, request);
  }

  /** The state of the transactional id, or the name of the error. */
  state(transactionalId = "x"): string {
    const id = this.#leaderId(STATE);
    const described = id === undefined ? undefined : this.brokers.broker(id).transactions.describe(transactionalId);
    return typeof described === "number" ? errorName(described) : (described?.state ?? "no coordinator");
  }

  async init(transactionalId = "x", transactionTimeoutMs = 600_000): Promise<TestProducer> {
    const { errorCode, producerId, producerEpoch } = await this.send(STATE, apis.initProducerId, 4, {
      transactionalId,
      transactionTimeoutMs,
    });
    if (errorCode !== 0) throw new Error(`InitProducerId failed with ${errorName(errorCode)}`);
    return { transactionalId, producerId, producerEpoch };
  }

  /** Returns each topic's error, separated by spaces. */
  async add(producer: TestProducer, topics: readonly string[], version = 3): Promise<string> {
    const { resultsByTopicV3AndBelow } = await this.send(STATE, apis.addPartitionsToTxn, version, {
      transactions: [],
      v3AndBelowTransactionalId: producer.transactionalId,
      v3AndBelowProducerId: producer.producerId,
      v3AndBelowProducerEpoch: producer.producerEpoch,
      v3AndBelowTopics: topics.map((name) => ({ name, partitions: [0] })),
    });
    const results = resultsByTopicV3AndBelow.flatMap(({ resultsByPartition }) => resultsByPartition);
    return results.map(({ partitionErrorCode }) => errorName(partitionErrorCode)).join(" ");
  }

  async produce(producer: TestProducer, topic: string, sequence: number, value: string, version = 9): Promise<string> {
    return produceErrors(
      await this.send(topic, apis.produce, version, produceRequest(producer, topic, sequence, value)),
    );
  }

  /** Adds the topic to the transaction and writes one record. */
  async write(producer: TestProducer, topic: string, sequence: number, value: string): Promise<void> {
    const errors = `${await this.add(producer, [topic])} ${await this.produce(producer, topic, sequence, value)}`;
    if (errors !== "NONE NONE") throw new Error(`writing ${value} to ${topic} failed with ${errors}`);
  }

  async end(producer: TestProducer, committed: boolean, version = 3): Promise<string> {
    return errorName((await this.send(STATE, apis.endTxn, version, { ...producer, committed })).errorCode);
  }

  async addOffsets(producer: TestProducer): Promise<string> {
    return errorName((await this.send(STATE, apis.addOffsetsToTxn, 3, { ...producer, groupId: "g" })).errorCode);
  }

  /** Commits group g's offset for topic t. */
  async commitOffset(
    producer: TestProducer,
    committedOffset: number,
    member: { memberId?: string; generationId?: number } = {},
    version = 3,
  ): Promise<string> {
    const topics = [{ name: "t", partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: null }] }];
    const response = await this.send(OFFSETS, apis.txnOffsetCommit, version, {
      ...producer,
      ...member,
      groupId: "g",
      topics,
    });
    return errorName(must(response.topics[0]?.partitions[0], "a partition").errorCode);
  }

  /** Group g's offset for topic t, or the name of the error. */
  async fetchOffset(requireStable: boolean): Promise<string> {
    const topics = [{ name: "t", partitionIndexes: [0] }];
    const response = await this.send(OFFSETS, apis.offsetFetch, 7, { groupId: "g", topics, groups: [], requireStable });
    const { errorCode, committedOffset } = must(response.topics[0]?.partitions[0], "a partition");
    return errorCode === 0 ? String(committedOffset) : errorName(errorCode);
  }

  /** The values that a read_committed consumer gets from the leader, or from the given replica. */
  async read(topic: string, id = this.leaderId(topic)): Promise<string[]> {
    const values: string[] = [];
    for (let from = must(this.replica(id, topic), topic).log.startOffset; ;) {
      const { responses } = await this.brokers.send(id, apis.fetch, 11, {
        maxWaitMs: 0,
        minBytes: 0,
        isolationLevel: 1,
        topics: [{ topic, partitions: [{ partition: 0, fetchOffset: from, partitionMaxBytes: 100_000 }] }],
        forgottenTopicsData: [],
      });
      const { errorCode, records, abortedTransactions } = must(responses[0]?.partitions[0], "a partition");
      if (errorCode !== 0) throw new Error(`Fetch failed with ${errorName(errorCode)}`);
      const bytes = Buffer.concat(records ?? []);
      const read = readFetched({ topic, partition: 0, bytes, from, aborted: abortedTransactions ?? [] });
      if (read.next === from) return values;
      values.push(...read.records.map(({ value }) => String(value)));
      from = read.next;
    }
  }
}

export function produceRequest(
  producer: TestProducer,
  name: string,
  baseSequence: number,
  value: string,
): Input<typeof apis.produce.request> {
  const { transactionalId, producerId, producerEpoch } = producer;
  const header = { producerId, producerEpoch, baseSequence, transactional: true };
  const records = [buildBatch([{ key: null, value: Buffer.from(value), timestamp: -1 }], header)];
  return {
    transactionalId,
    acks: -1,
    timeoutMs: 30_000,
    topicData: [{ name, partitionData: [{ index: 0, records }] }],
  };
}

export function produceErrors({ responses }: Decoded<typeof apis.produce.response>): string {
  return responses
    .flatMap(({ partitionResponses }) => partitionResponses.map(({ errorCode }) => errorName(errorCode)))
    .join(" ");
}
