import { createTopicsOf } from "../requests/authorization-table.ts";
import type { SimulatedBrokers } from "./simulated-brokers.ts";
import type { Decoded, Input } from "../../../src/codec/schema.ts";
import { sleep } from "../../../src/host/wait.ts";
import { assert, must } from "../../../src/lib/assert.ts";
import type { BrokerConnection } from "../../../src/kafka/client/connection/broker-connection.ts";
import { ShareGroupAdmin } from "../../../src/kafka/client/admin/share-group-admin.ts";
import { apis } from "../../../src/kafka/protocol/apis.ts";
import { errorName } from "../../../src/kafka/protocol/error-codes.ts";
import { buildBatch } from "../../../src/kafka/records/build.ts";

type FetchRequest = Input<typeof apis.shareFetch.request>;
type FetchResponse = Decoded<typeof apis.shareFetch.response>;

/** A topic on broker 1, and a share group of the same name that starts at offset 0. */
export class Queue {
  readonly brokers: SimulatedBrokers;
  readonly name: string;
  readonly partitions: number[];
  topicId = "";

  constructor(brokers: SimulatedBrokers, name: string, partitionCount = 1) {
    this.brokers = brokers;
    this.name = name;
    this.partitions = Array.from({ length: partitionCount }, (_, index) => index);
  }

  async create(topicConfigs: Readonly<Record<string, string>> = {}): Promise<this> {
    const { brokers, name } = this;
    const configs = Object.entries(topicConfigs).map(([key, value]) => ({ name: key, value }));
    const request = createTopicsOf(name);
    const topics = request.topics.map((topic) => ({ ...topic, numPartitions: this.partitions.length, configs }));
    const created = await brokers.send(1, apis.createTopics, 7, { ...request, topics });
    this.topicId = must(created.topics[0], "the topic").topicId;
    await this.reset(0);
    return this;
  }

  async reset(startOffset: number): Promise<void> {
    const client = this.brokers.client();
    const offsets = this.partitions.map((partition) => ({ topic: this.name, partition, startOffset }));
    await this.brokers.world.settle(new ShareGroupAdmin(client).alterOffsets(this.name, offsets));
    await this.brokers.world.settle(client.close());
  }

  async configure(name: string, value: string): Promise<void> {
    const resources = [{ resourceType: 32, resourceName: this.name, configs: [{ name, value, configOperation: 0 }] }];
    const { responses } = await this.brokers.send(1, apis.incrementalAlterConfigs, 1, {
      resources,
      validateOnly: false,
    });
    assert(responses[0]?.errorCode === 0, `${responses[0]?.errorMessage}`);
    await this.pass(500);
  }

  async positions() {
    const request = { groups: [{ groupId: this.name, topics: null }] };
    const { groups } = await this.brokers.send(1, apis.describeShareGroupOffsets, 1, request);
    return groups[0]?.topics[0]?.partitions;
  }

  /** One batch. */
  async produce(count: number, { index = 0, bytes = 10, codec = 0 } = {}): Promise<void> {
    const record = { key: null, value: Buffer.alloc(bytes), timestamp: this.brokers.node(1).host.clock.wallMs() };
    const records = [
      buildBatch(
        Array.from({ length: count }, () => record),
        { codec },
      ),
    ];
    const topicData = [{ name: this.name, partitionData: [{ index, records }] }];
    const { responses } = await this.brokers.send(1, apis.produce, 9, { acks: -1, timeoutMs: 5000, topicData });
    assert(responses[0]?.partitionResponses[0]?.errorCode === 0, "the records were refused");
  }

  /** Runs the simulated time. */
  pass(ms: number): Promise<void> {
    return this.brokers.world.settle(sleep(this.brokers.clientNode.host.timers, ms), 2 * ms);
  }

  async worker(memberId: string): Promise<Worker> {
    const connecting = this.brokers.connect(1, 60_000, { clientId: this.name });
    return new Worker(this, memberId, await this.brokers.world.settle(connecting));
  }
}

/** A share session on a connection of its own. */
class Worker {
  readonly connection: BrokerConnection;
  epoch = 0;
  readonly #queue: Queue;
  readonly #member: { groupId: string; memberId: string };

  constructor(queue: Queue, memberId: string, connection: BrokerConnection) {
    this.connection = connection;
    this.#queue = queue;
    this.#member = { groupId: queue.name, memberId };
  }

  /** Does not run the world. */
  beginFetch(changes: Partial<FetchRequest> = {}): Promise<FetchResponse> {
    const { topicId, partitions } = this.#queue;
    return this.connection.send(apis.shareFetch, 2, {
      ...this.#member,
      shareSessionEpoch: changes.shareSessionEpoch ?? this.epoch++,
      maxWaitMs: 0,
      minBytes: 1,
      maxRecords: 500,
      batchSize: 500,
      topics: [
        { topicId, partitions: partitions.map((partitionIndex) => ({ partitionIndex, acknowledgementBatches: [] })) },
      ],
      forgottenTopicsData: [],
      ...changes,
    });
  }

  async fetch(changes: Partial<FetchRequest> = {}): Promise<string> {
    return summaryOf(await this.#queue.brokers.world.settle(this.beginFetch(changes)));
  }

  /** The request's topics, for an acknowledgement in partition 0. */
  answering(firstOffset: number, lastOffset: number, acknowledgeTypes: number[]): FetchRequest["topics"] {
    const acknowledgementBatches = [{ firstOffset, lastOffset, acknowledgeTypes }];
    return [{ topicId: this.#queue.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
  }

  async acknowledge(firstOffset: number, lastOffset: number, types: number[]): Promise<string> {
    const request = {
      ...this.#member,
      shareSessionEpoch: this.epoch++,
      topics: this.answering(firstOffset, lastOffset, types),
    };
    const response = await this.#queue.brokers.world.settle(this.connection.send(apis.shareAcknowledge, 2, request));
    return errorName(response.responses[0]?.partitions[0]?.errorCode ?? response.errorCode);
  }
}

/** The errors, and the acquired records as "partition:first-last#count". */
export function summaryOf({ errorCode, responses }: FetchResponse): string {
  const partitions = responses.flatMap((topic) => topic.partitions);
  const errors = [errorCode, ...partitions.flatMap((one) => [one.errorCode, one.acknowledgeErrorCode])];
  const ranges = partitions.flatMap(({ partitionIndex, acquiredRecords }) =>
    acquiredRecords.map((one) => `${partitionIndex}:${one.firstOffset}-${one.lastOffset}#${one.deliveryCount}`),
  );
  return [...errors.filter((code) => code !== 0).map(errorName), ...ranges].join(" ");
}
