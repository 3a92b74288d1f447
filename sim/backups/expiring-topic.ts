import { deletePartitionRecords } from "../../src/admin/partitions.ts";
import type { KafkaClient } from "../../src/kafka/client/kafka-client.ts";
import { buildProduce, readProduce } from "../../src/kafka/client/producer/produce-request.ts";
import { ErrorCode } from "../../src/kafka/protocol/error-codes.ts";
import { produce } from "../../src/kafka/protocol/messages/produce.ts";
import { buildBatch } from "../../src/kafka/records/build.ts";
import { orUndefined } from "../kafka/client.ts";
import type { Harness } from "../kafka/harness.ts";
import { ensureTopic } from "../kafka/topic-churn.ts";
import { kafkaClient } from "../kafka/transaction-clients.ts";

export const EXPIRING = { topic: "expiring", partition: 0 };

const RETAINED_RECORDS = 3;
const TIMEOUT_MS = 3000;

/** A topic that keeps only its last few records, so that a backup has something to prune. */
export class ExpiringTopic {
  readonly #harness: Harness;
  readonly #client: KafkaClient;
  readonly #acknowledged: { readonly value: string; readonly offset: number }[] = [];
  #sent = 0;
  #deletedBefore = 0;

  constructor(harness: Harness) {
    this.#harness = harness;
    this.#client = kafkaClient(harness.cluster, harness.checkerNode, EXPIRING.topic);
  }

  /** The acknowledged values that nobody has asked to delete. */
  get undeleted(): string[] {
    return this.#acknowledged.filter(({ offset }) => offset >= this.#deletedBefore).map(({ value }) => value);
  }

  async create(): Promise<void> {
    const { world, checkerClient } = this.#harness;
    const settings = { "min.insync.replicas": "2" };
    await world.settle(ensureTopic(checkerClient, { name: EXPIRING.topic, partitions: 1, replicas: 3, settings }));
  }

  /** Writes a record and deletes the oldest, as far as the cluster allows. */
  async advance(): Promise<void> {
    const value = `value ${this.#sent++}`;
    const offset = await orUndefined(this.#write(value));
    if (offset === undefined) return;
    this.#acknowledged.push({ value, offset });
    this.#deletedBefore = Math.max(this.#deletedBefore, offset + 1 - RETAINED_RECORDS);
    await orUndefined(deletePartitionRecords(this.#client, [{ ...EXPIRING, offset: this.#deletedBefore }], TIMEOUT_MS));
  }

  async #write(value: string): Promise<number | undefined> {
    const { topic, partition } = EXPIRING;
    const batch = buildBatch([{ key: null, value: Buffer.from(value), timestamp: this.#client.host.clock.wallMs() }]);
    const request = buildProduce(topic, [[partition, batch]], { acks: -1, timeoutMs: TIMEOUT_MS });
    const { response } = await this.#client.sendToLeader(
      EXPIRING,
      produce,
      () => request,
      (one) => readProduce(one)(partition).code,
    );
    const { code, offset } = readProduce(response)(partition);
    return code === ErrorCode.NONE ? offset : undefined;
  }
}
