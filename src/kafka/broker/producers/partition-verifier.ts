import { must } from "../../../lib/assert.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { NegotiatedConnection } from "../../client/connection/api-negotiation.ts";
import type { TransactionCoordinator } from "../../coordinators/transaction/transaction-coordinator.ts";
import type { ProducerIdAndEpoch, VerifyRequest } from "../../coordinators/transaction/types.ts";
import { partitionName } from "../../log/files/names.ts";
import { ErrorCode } from "../../protocol/error-codes.ts";
import { TRANSACTION_STATE_TOPIC, partitionForKey } from "../../protocol/internal-topics.ts";
import { addPartitionsToTxn, LAST_CLIENT_VERSION } from "../../protocol/messages/add-partitions-to-txn.ts";
import type { Partition } from "../../replication/partition.ts";
import type { CoordinatorTopic } from "../topics/coordinator-topic.ts";
import { byTopic } from "../by-topic.ts";
import { PeerRequests, type Peers } from "./peer-requests.ts";

export interface PartitionVerifierOptions {
  readonly peers: Peers;
  readonly transactions: Pick<TransactionCoordinator, "verify">;
  readonly topic: Pick<CoordinatorTopic, "partitionCountForRouting">;
}

export interface TransactionOwner extends ProducerIdAndEpoch {
  readonly transactionalId: string;
}

/**
 * Returns the coordinator's verdict on a partition: NONE, TRANSACTION_ABORTABLE if it is not in the transaction,
 * COORDINATOR_NOT_AVAILABLE if the client should retry, or an error about the producer. Call it in the same turn as the
 * append, because a verdict is void once the transaction may have ended.
 */
export type Verdict = (partition: Partition) => ErrorCode;

/** By partition name. */
type Errors = ReadonlyMap<string, ErrorCode>;

/** Each is one producer that waits to write its first batch to a partition. */
const FIRST_SEQUENCES_MAX = 10_000;

/**
 * Asks a transaction's coordinator whether a partition belongs to it before the transaction's first write there. A
 * write outside a transaction would open one that no marker ever ends (KIP-890, part 1). A coordinator that does not
 * support the check, such as Kafka 2.7.1, is trusted. Source: AddPartitionsToTxnManager and VerificationGuard at 3.8.0.
 */
export class PartitionVerifier {
  /** The number of writes that were refused. */
  failures = 0;
  readonly #options: PartitionVerifierOptions;
  readonly #requests: PeerRequests<VerifyRequest, Errors>;
  /** The lowest sequence number that an unknown producer was told to retry, by partition, producer id and epoch. */
  readonly #firstSequences = new Map<string, number>();

  constructor(options: PartitionVerifierOptions) {
    this.#options = options;
    this.#requests = new PeerRequests(options.peers, {
      name: "txn-verifier",
      keyOf: ({ transactionalId }) => transactionalId,
      isDenial: (errors) => [...errors.values()].every((error) => error === ErrorCode.NOT_COORDINATOR),
      exchange: (connection, items) => this.#exchange(connection, items),
    });
  }

  async verify(producer: TransactionOwner, partitions: readonly Partition[]): Promise<Verdict> {
    const { producerId } = producer;
    const before = new Map(
      partitions.map((partition) => [
        partition,
        { leaderEpoch: partition.leaderEpoch, offset: partition.log.endOffset },
      ]),
    );
    for (const partition of partitions) partition.recordVerification();
    const errors = await this.#ask({
      ...producer,
      partitions: Array.from(before, ([{ topic, partition }, begin]) => ({ topic, partition, begin })),
    });
    return (partition) => {
      const { log } = partition;
      const asked = before.get(partition);
      // A marker that was written since may have ended the transaction that the coordinator spoke of.
      const holds = asked?.leaderEpoch === partition.leaderEpoch && log.lastMarkerOffset(producerId) < asked.offset;
      const verdict = holds ? verdictOf(errors?.get(log.name)) : ErrorCode.COORDINATOR_NOT_AVAILABLE;
      if (verdict !== ErrorCode.NONE) this.failures++;
      return verdict;
    };
  }

  /**
   * Call with each verdict on a produced batch. Returns false if the batch would overtake one that must be retried,
   * which the log cannot tell: it accepts any sequence number from a producer that it does not know.
   */
  keepsOrder(
    { log }: Partition,
    { producerId, producerEpoch }: ProducerIdAndEpoch,
    sequence: number,
    verdict: ErrorCode,
  ): boolean {
    if (log.producers.has(producerId)) return true;
    const key = `${log.name}/${producerId}/${producerEpoch}`;
    const first = Math.min(sequence, this.#firstSequences.get(key) ?? Infinity);
    if (verdict === ErrorCode.NONE && first < sequence) return false;
    this.#firstSequences.delete(key);
    if (verdict !== ErrorCode.COORDINATOR_NOT_AVAILABLE) return true;
    this.#firstSequences.set(key, first);
    const [oldest = key] = this.#firstSequences.keys();
    if (this.#firstSequences.size > FIRST_SEQUENCES_MAX) this.#firstSequences.delete(oldest);
    return true;
  }

  close(): void {
    this.#requests.close();
  }

  /** Resolves with undefined if the coordinator cannot be reached. */
  async #ask(request: VerifyRequest): Promise<Errors | undefined> {
    const { peers, transactions, topic } = this.#options;
    if (!peers.metadata.hasTopic(TRANSACTION_STATE_TOPIC)) return undefined;
    const count = await topic.partitionCountForRouting().catch(ignoreOperational);
    if (count === undefined) return undefined;
    const home = peers.metadata.partition(TRANSACTION_STATE_TOPIC, partitionForKey(request.transactionalId, count));
    if (home?.leader !== peers.brokerId) return this.#requests.send(home?.leader ?? -1, request);
    const errors = transactions.verify(request);
    return errorsOf(request, (at) => errors[at] ?? ErrorCode.UNKNOWN_SERVER_ERROR);
  }

  async #exchange(connection: NegotiatedConnection, items: readonly VerifyRequest[]): Promise<Map<string, Errors>> {
    if ((connection.served.get(addPartitionsToTxn.key)?.last ?? -1) <= LAST_CLIENT_VERSION)
      return new Map(items.map((item) => [item.transactionalId, errorsOf(item, () => ErrorCode.NONE)]));
    const request = {
      transactions: items.map((item) => ({
        ...item,
        verifyOnly: true,
        topics: byTopic(item.partitions, (at) => at).map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partition }) => partition),
          begins: partitions.map(({ begin }) => must(begin, "a begin")),
        })),
      })),
      v3AndBelowTransactionalId: "",
      v3AndBelowProducerId: -1,
      v3AndBelowProducerEpoch: -1,
      v3AndBelowTopics: [],
    };
    const { response } = await connection.send(addPartitionsToTxn, () => request, {
      timeoutMs: this.#options.peers.requestTimeoutMs,
    });
    const results = new Map<string, Errors>();
    for (const { transactionalId, topicResults } of response.resultsByTransaction) {
      const errors = new Map<string, ErrorCode>();
      for (const { name, resultsByPartition } of topicResults)
        for (const { partitionIndex, partitionErrorCode } of resultsByPartition)
          errors.set(partitionName(name, partitionIndex), partitionErrorCode as ErrorCode);
      results.set(transactionalId, errors);
    }
    return results;
  }
}

/** False if the partition's own state decides: the transaction is open there, or the append will be refused. */
export function needsVerification(partition: Partition, { producerId, producerEpoch }: ProducerIdAndEpoch): boolean {
  if (!partition.isLeader) return false;
  const known = partition.log.producers.get(producerId);
  if (known === undefined || known.epoch < producerEpoch) return true;
  return known.epoch === producerEpoch && known.currentTxnFirstOffset < 0;
}

function errorsOf({ partitions }: VerifyRequest, errorAt: (at: number) => ErrorCode): Errors {
  return new Map(partitions.map(({ topic, partition }, at) => [partitionName(topic, partition), errorAt(at)]));
}

function verdictOf(error: ErrorCode | undefined): ErrorCode {
  switch (error) {
    case ErrorCode.NONE:
    case ErrorCode.INVALID_REQUEST:
    case ErrorCode.INVALID_PRODUCER_ID_MAPPING:
      return error;
    case ErrorCode.INVALID_TXN_STATE:
    case ErrorCode.TRANSACTION_ABORTABLE:
      return ErrorCode.TRANSACTION_ABORTABLE;
    case ErrorCode.PRODUCER_FENCED:
      return ErrorCode.INVALID_PRODUCER_EPOCH;
    default:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE;
  }
}
