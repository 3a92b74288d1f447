import { apis } from "../../../src/kafka/protocol/apis.ts";
import { buildBatch, type BatchOptions } from "../../../src/kafka/records/build.ts";
import { must } from "../../../src/lib/assert.ts";
import { inclusiveRange, outcome, type Conversation } from "./conversation.ts";

const timeoutMs = 30_000;
const succeeded = (result: { readonly errorCode: number } | undefined): boolean => result?.errorCode === 0;

/** Each change returns when the broker shows it. Records go to partition 0, unless another is named. */
export class Topic {
  readonly #talk: Conversation;
  readonly name: string;
  id = "";
  partitions = 0;
  #end = 0;

  private constructor(talk: Conversation, name: string) {
    this.#talk = talk;
    this.name = name;
  }

  static async create(
    talk: Conversation,
    numPartitions = 1,
    name = talk.name,
    settings: Record<string, string> = {},
  ): Promise<Topic> {
    const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value }));
    const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs }];
    const create = async () =>
      (await talk.send(apis.createTopics, 7, { topics, timeoutMs, validateOnly: false })).topics[0];
    const topic = new Topic(talk, name);
    topic.id = must(await talk.until("the topic is created", create, succeeded), "topic").topicId;
    await topic.#untilServed(numPartitions);
    return topic;
  }

  async grow(count: number): Promise<void> {
    const topics = [{ name: this.name, count, assignments: null }];
    await this.#talk.send(apis.createPartitions, 3, { topics, timeoutMs, validateOnly: false });
    await this.#untilServed(count);
  }

  async remove(): Promise<void> {
    await this.#talk.send(apis.deleteTopics, 5, { topics: [], topicNames: [this.name], timeoutMs });
    await this.#talk.until(
      "the topic is gone",
      () => this.#stableEnd(0),
      (end) => !succeeded(end),
    );
  }

  /** Writes one batch. */
  async produce(count: number, index = 0, options: BatchOptions = {}): Promise<void> {
    const records = inclusiveRange(1, count).map((at) => ({ key: null, value: Buffer.from(`${at}`), timestamp: 1000 }));
    const topicData = [{ name: this.name, partitionData: [{ index, records: [buildBatch(records, options)] }] }];
    const transactionalId = options.transactional === true ? this.name : null;
    const { responses } = await this.#talk.send(apis.produce, 9, { transactionalId, acks: -1, timeoutMs, topicData });
    if (index === 0) this.#end += count;
    const result = responses[0]?.partitionResponses[0];
    this.#talk.note(`produce ${count} to partition ${index}`, outcome(result, `at ${result?.baseOffset}`));
  }

  /** Writes one batch in a new transaction. Returns the function that ends the transaction. */
  async beginTransaction(count: number): Promise<(committed: boolean) => Promise<void>> {
    const talk = this.#talk;
    const transactionalId = this.name;
    await talk.send(apis.findCoordinator, 3, { key: transactionalId, keyType: 1, coordinatorKeys: [] });
    const init = () => talk.send(apis.initProducerId, 2, { transactionalId, transactionTimeoutMs: 600_000 });
    const { producerId, producerEpoch } = await talk.until("the producer has an id", init, succeeded);
    await talk.send(apis.addPartitionsToTxn, 3, {
      transactions: [],
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: this.name, partitions: [0] }],
    });
    await this.produce(count, 0, { producerId, producerEpoch, baseSequence: 0, transactional: true });
    return async (committed) => {
      const endWithMarker = ++this.#end;
      const ended = await talk.send(apis.endTxn, 3, { transactionalId, producerId, producerEpoch, committed });
      talk.note(committed ? "commit" : "abort", outcome(ended));
      await talk.until(
        "the marker is written",
        () => this.#stableEnd(0),
        (end) => end?.offset === endWithMarker,
      );
    };
  }

  async deleteBefore(offset: number): Promise<void> {
    const topics = [{ name: this.name, partitions: [{ partitionIndex: 0, offset }] }];
    const response = await this.#talk.send(apis.deleteRecords, 2, { topics, timeoutMs });
    this.#talk.note(`delete the records before ${offset}`, outcome(response.topics[0]?.partitions[0]));
  }

  async #untilServed(partitions: number): Promise<void> {
    this.partitions = partitions;
    for (const index of inclusiveRange(0, partitions - 1))
      await this.#talk.until("the partition has a leader", () => this.#stableEnd(index), succeeded);
    // Apache's coordinator learns of a partition later than its leader does.
    const topics = [{ topicName: this.name, partitions: [{ partitionIndex: partitions - 1, startOffset: 0 }] }];
    const probe = async () => {
      const { responses } = await this.#talk.send(apis.alterShareGroupOffsets, 0, { groupId: "probe", topics });
      return responses[0]?.partitions[0];
    };
    await this.#talk.until("the coordinator knows the partitions", probe, succeeded);
  }

  async #stableEnd(partitionIndex: number) {
    const topics = [{ name: this.name, partitions: [{ partitionIndex, timestamp: -1 }] }];
    const response = await this.#talk.send(apis.listOffsets, 5, { replicaId: -1, isolationLevel: 1, topics });
    return response.topics[0]?.partitions[0];
  }
}
