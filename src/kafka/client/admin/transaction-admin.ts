import type { Decoded } from "../../../codec/schema.ts";
import { must } from "../../../lib/assert.ts";
import { errorCode, OperationalError } from "../../../lib/error.ts";
import type { Long } from "../../../lib/bytes/long.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { describeProducers } from "../../protocol/messages/describe-producers.ts";
import { describeTransactions } from "../../protocol/messages/describe-transactions.ts";
import { initProducerId } from "../../protocol/messages/init-producer-id.ts";
import { listTransactions } from "../../protocol/messages/list-transactions.ts";
import { writeTxnMarkers } from "../../protocol/messages/write-txn-markers.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { encodeOutcome, type TransactionOutcome } from "../../protocol/extensions.ts";
import { perTopic } from "../group-offsets.ts";
import { brokerError, isCoordinatorMoving, isLeaderMoving, retryCause, type KafkaClient } from "../kafka-client.ts";
import type { ProducerIdentity } from "../producer/producer.ts";

export interface ListedTransaction {
  readonly transactionalId: string;
  readonly coordinator: number;
  readonly producerId: number;
  /** Kafka's name, such as Ongoing or CompleteCommit. */
  readonly state: string;
}

export interface DescribedTransaction extends ListedTransaction {
  readonly producerEpoch: number;
  readonly timeoutMs: number;
  /** When the current or last transaction began; -1 if this epoch has had none. */
  readonly startTimeMs: number;
  /** The partitions that have yet to get a marker. */
  readonly partitions: readonly TopicPartition[];
}

export interface TransactionFilters {
  readonly states?: readonly string[];
  readonly producerIds?: readonly number[];
  /** Only transactions that began more than this long ago. Negative for all. */
  readonly durationMs?: number;
}

type PartitionResponse = Decoded<typeof describeProducers.response>["topics"][number]["partitions"][number];
type Described = PartitionResponse & { readonly topic: string };
type ProducerState = PartitionResponse["activeProducers"][number];

/** What a partition knows about a producer. `currentTxnStartOffset` is -1 if it has no open transaction there. */
export interface ActiveProducer extends TopicPartition, ProducerState {}

export interface AbortMarker extends TopicPartition {
  readonly producerId: Long;
  readonly producerEpoch: number;
  /** -1 if no coordinator has written a marker for this producer yet. */
  readonly coordinatorEpoch: number;
}

const PARTITIONS_PER_REQUEST = 500;

/**
 * Admin operations on transactions (KIP-664). Methods reject on an operational failure or with the name of an error
 * code, and with ERR_UNSUPPORTED_VERSION if they must ask a broker that is older than Apache Kafka 3.0.
 */
export class TransactionAdmin {
  readonly #client: KafkaClient;

  constructor(client: KafkaClient) {
    this.#client = client;
  }

  /** Asks these brokers, or all, and sorts by id. Rejects if any of them does not respond. */
  async list(
    { states = [], producerIds = [], durationMs = -1 }: TransactionFilters = {},
    brokerIds?: readonly number[],
  ): Promise<ListedTransaction[]> {
    const client = this.#client;
    await client.metadata([]);
    const request = { stateFilters: states, producerIdFilters: producerIds, durationFilter: durationMs };
    const perBroker = await Promise.all(
      (brokerIds ?? client.brokerIds).map(async (coordinator) => {
        const what = `failed to list the transactions of broker ${coordinator}`;
        const { response } = await client
          .retry({ again: (reply) => retryCause(what, [reply.response.errorCode], isCoordinatorMoving) }, () =>
            client.send(coordinator, listTransactions, (version) => {
              if (version > 0 || durationMs < 0) return request;
              throw new OperationalError("ERR_UNSUPPORTED_VERSION", "ListTransactions v0 has no duration filter");
            }),
          )
          .catch(
            durationMs < 0
              ? tooOld(`broker ${coordinator}`, "list transactions")
              : tooOld(`broker ${coordinator}`, "list transactions by duration", "3.8"),
          );
        if (response.errorCode !== ErrorCode.NONE) throw brokerError(what, response.errorCode);
        return response.transactionStates.map(({ transactionalId, producerId, transactionState: state }) => ({
          transactionalId,
          coordinator,
          producerId,
          state,
        }));
      }),
    );
    return perBroker.flat().toSorted((a, b) => (a.transactionalId < b.transactionalId ? -1 : 1));
  }

  /** Undefined if the coordinator does not know the id. */
  async describe(transactionalId: string): Promise<DescribedTransaction | undefined> {
    const { response } = await this.#client
      .sendToCoordinator(
        { transactionalId },
        describeTransactions,
        () => ({ transactionalIds: [transactionalId] }),
        ({ transactionStates }) => transactionStates[0]?.errorCode ?? ErrorCode.NONE,
      )
      .catch(tooOld(`the coordinator of ${transactionalId}`, "describe transactions"));
    const found = must(response.transactionStates[0], `the description of ${transactionalId}`);
    if (found.errorCode === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) return undefined;
    if (found.errorCode !== ErrorCode.NONE)
      throw brokerError(`failed to describe transactional ID ${transactionalId}`, found.errorCode);
    return {
      transactionalId,
      coordinator: await this.#client.coordinatorOf({ transactionalId }),
      producerId: found.producerId,
      producerEpoch: found.producerEpoch,
      state: found.transactionState,
      timeoutMs: found.transactionTimeoutMs,
      startTimeMs: found.transactionStartTimeMs,
      partitions: found.topics.flatMap(({ topic, partitions }) =>
        partitions.map((partition) => ({ topic, partition })),
      ),
    };
  }

  /** Asks each partition's leader, or the replica on `brokerId`. Rejects if any partition cannot be described. */
  async producers(partitions: readonly TopicPartition[], brokerId?: number): Promise<ActiveProducer[]> {
    const client = this.#client;
    const perRequest: ActiveProducer[][] = [];
    for (let from = 0; from < partitions.length; from += PARTITIONS_PER_REQUEST) {
      const some = partitions.slice(from, from + PARTITIONS_PER_REQUEST);
      const results = await client.retry(
        {
          again: (all) =>
            brokerId === undefined &&
            retryCause(
              "failed to describe producers",
              all.map((one) => one.errorCode),
              isLeaderMoving,
            ),
        },
        () => this.#askForProducers(some, brokerId),
      );
      for (const { topic, partitionIndex: partition, errorCode: code, errorMessage, activeProducers } of results) {
        if (code !== ErrorCode.NONE)
          throw brokerError(`failed to describe the producers of ${topic}-${partition}`, code, errorMessage);
        perRequest.push(activeProducers.map((producer) => ({ topic, partition, ...producer })));
      }
    }
    return perRequest.flat();
  }

  async #askForProducers(partitions: readonly TopicPartition[], brokerId: number | undefined): Promise<Described[]> {
    const client = this.#client;
    await client.metadata([...new Set(partitions.map(({ topic }) => topic))]);
    const perBroker = new Map<number, TopicPartition[]>();
    for (const at of partitions) {
      const id = brokerId ?? client.partition(at)?.leader ?? -1;
      if (id < 0)
        throw new OperationalError(
          "LEADER_NOT_AVAILABLE",
          `cannot describe the producers of ${at.topic}-${at.partition}: it has no leader`,
        );
      perBroker.set(id, [...(perBroker.get(id) ?? []), at]);
    }
    const results = await Promise.all(
      [...perBroker].map(async ([id, asked]) => {
        const topics = perTopic(asked, ({ partition }) => partition).map(({ name, partitions: partitionIndexes }) => ({
          name,
          partitionIndexes,
        }));
        const { response } = await client
          .send(id, describeProducers, () => ({ topics }))
          .catch(tooOld(`broker ${id}`, "describe producers"));
        return response.topics.flatMap(({ name, partitions: all }) => all.map((one) => ({ topic: name, ...one })));
      }),
    );
    return results.flat();
  }

  /** Takes over the id with a new epoch. Resolves once the coordinator has ended the id's open transaction. */
  async fence({ transactionalId, timeoutMs: transactionTimeoutMs }: DescribedTransaction): Promise<ProducerIdentity> {
    const { response } = await this.#client.sendToCoordinator(
      { transactionalId },
      initProducerId,
      () => ({ transactionalId, transactionTimeoutMs }),
      (body) => body.errorCode,
    );
    if (response.errorCode !== ErrorCode.NONE)
      throw brokerError(`failed to fence the producer of transactional ID ${transactionalId}`, response.errorCode);
    return { producerId: response.producerId, producerEpoch: response.producerEpoch };
  }

  /** Bypasses the coordinator, which may still commit the transaction's other partitions. */
  writeAbortMarker(marker: AbortMarker): Promise<void> {
    return this.#writeMarker({ ...marker, coordinatorEpoch: Math.max(marker.coordinatorEpoch, 0) }, "abort");
  }

  /** For an entry of `producers` that stands for an undecided transaction. The leader applies it after its response. */
  decide(undecided: ActiveProducer, outcome: TransactionOutcome): Promise<void> {
    return this.#writeMarker({ ...undecided, producerEpoch: encodeOutcome(outcome) }, "decide");
  }

  async #writeMarker(marker: AbortMarker, verb: string): Promise<void> {
    const { topic, partition, producerId, producerEpoch, coordinatorEpoch } = marker;
    const topics = [{ name: topic, partitionIndexes: [partition] }];
    const codeOf = ({ markers }: Decoded<typeof writeTxnMarkers.response>): number =>
      markers[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR;
    const { response } = await this.#client.sendToLeader(
      { topic, partition },
      writeTxnMarkers,
      () => ({ markers: [{ producerId, producerEpoch, coordinatorEpoch, transactionResult: false, topics }] }),
      codeOf,
    );
    if (codeOf(response) !== ErrorCode.NONE)
      throw brokerError(
        `failed to ${verb} the transaction of producer ${producerId} in ${topic}-${partition}`,
        codeOf(response),
      );
  }
}

function tooOld(who: string, action: string, since = "3.0"): (error: unknown) => never {
  return (error) => {
    if (errorCode(error) !== "ERR_UNSUPPORTED_VERSION") throw error;
    throw new OperationalError(
      "ERR_UNSUPPORTED_VERSION",
      `${who} cannot ${action}: that needs Odradek or Apache Kafka ${since} or later, and Apache Kafka 2.7.1 lacks ` +
        "the API. Upgrade the broker, or read its log with kafka-dump-log.sh",
      { cause: error },
    );
  };
}
