import { ErrorCode } from "../../protocol/error-codes.ts";
import {
  BATCH_HEADER_BYTES,
  batchBaseSequence,
  batchIsTransactional,
  batchProducerEpoch,
  batchProducerId,
} from "../../records/batch.ts";
import type { Partition } from "../../replication/partition.ts";
import { failedProduce, type Produced } from "../../replication/produce.ts";
import type { ReplicaManager } from "../../replication/replica-manager.ts";
import { abortableFor } from "./old-clients.ts";
import {
  needsVerification,
  type PartitionVerifier,
  type TransactionOwner,
  type Verdict,
} from "./partition-verifier.ts";

interface Services {
  readonly replicas: Pick<ReplicaManager, "find">;
  readonly verifier: Pick<PartitionVerifier, "verify" | "keepsOrder">;
}

interface Target<Records = Buffer | null> {
  readonly topic: string;
  readonly index: number;
  readonly records: Records;
}

const ABORTABLE_FROM = 11;

/** Checks the transactional batches of a Produce request. Source: ReplicaManager.handleProduceAppend at 3.8.0. */
export class TransactionalProduce {
  /** Fails every partition of the request. */
  readonly failure: Produced | undefined;
  readonly #services: Services;
  readonly #apiVersion: number;
  readonly #producer: TransactionOwner;
  readonly #targets: readonly Target<Buffer>[];
  #verdict: Verdict | undefined;

  /** Returns undefined if no batch is transactional. */
  static of(
    services: Services,
    transactionalId: string | null,
    apiVersion: number,
    all: readonly Target[],
  ): TransactionalProduce | undefined {
    const first = all.find(isTransactional);
    if (first === undefined) return undefined;
    return new TransactionalProduce(services, transactionalId, apiVersion, first.records, all.filter(isTransactional));
  }

  private constructor(
    services: Services,
    transactionalId: string | null,
    apiVersion: number,
    first: Buffer,
    targets: readonly Target<Buffer>[],
  ) {
    const producerId = batchProducerId(first, 0);
    const producerEpoch = batchProducerEpoch(first, 0);
    this.#services = services;
    this.#apiVersion = apiVersion;
    this.#producer = { transactionalId: transactionalId ?? "", producerId, producerEpoch };
    this.#targets = targets;
    if (transactionalId === null)
      this.failure = failedProduce(
        ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        "A transactional batch needs a transactional id.",
      );
    else if (
      targets.some(
        ({ records }) => batchProducerId(records, 0) !== producerId || batchProducerEpoch(records, 0) !== producerEpoch,
      )
    )
      this.failure = failedProduce(
        ErrorCode.INVALID_PRODUCER_ID_MAPPING,
        "The transactional batches of a request must all have the same producer id and epoch.",
      );
  }

  /** Returns a promise if the batch must wait for the coordinator, which is asked once, about all partitions. */
  verify(partition: Partition, batch: Buffer): Promise<void> | undefined {
    if (this.#verdict !== undefined || !this.#needsVerdict(partition, batch)) return undefined;
    const { replicas, verifier } = this.#services;
    const partitions = new Set<Partition>();
    for (const { topic, index } of this.#targets) {
      const found = replicas.find(topic, index);
      if (typeof found !== "number" && needsVerification(found, this.#producer)) partitions.add(found);
    }
    return verifier.verify(this.#producer, [...partitions]).then((verdict) => void (this.#verdict = verdict));
  }

  /** Call after `verify`, in the same turn as the append. Returns undefined if the batch may be appended. */
  refusalOf(partition: Partition, batch: Buffer): Produced | undefined {
    if (!this.#needsVerdict(partition, batch)) return undefined;
    const { producerId, producerEpoch } = this.#producer;
    const verdict = this.#verdict?.(partition) ?? ErrorCode.COORDINATOR_NOT_AVAILABLE;
    const sequence = batchBaseSequence(batch, 0);
    if (!this.#services.verifier.keepsOrder(partition, this.#producer, sequence, verdict))
      return failedProduce(
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `Producer ${producerId} sent sequence number ${sequence} before it retried an earlier batch.`,
      );
    switch (verdict) {
      case ErrorCode.NONE:
        return undefined;
      case ErrorCode.COORDINATOR_NOT_AVAILABLE:
        // Every client retries this error, and without refreshing its metadata.
        return failedProduce(
          ErrorCode.NOT_ENOUGH_REPLICAS,
          "The transaction coordinator could not confirm that the partition is in the transaction. Retry.",
        );
      case ErrorCode.TRANSACTION_ABORTABLE:
        return failedProduce(
          abortableFor(this.#apiVersion >= ABORTABLE_FROM, verdict),
          `${partition.log.name} is not in an ongoing transaction of producer ${producerId}. Abort the transaction.`,
        );
      default:
        return failedProduce(
          verdict,
          `Producer ${producerId} with epoch ${producerEpoch} does not own the transactional id. Create a new producer.`,
        );
    }
  }

  #needsVerdict(partition: Partition, batch: Buffer): boolean {
    return batchIsTransactional(batch, 0) && needsVerification(partition, this.#producer);
  }
}

function isTransactional(target: Target): target is Target<Buffer> {
  const { records } = target;
  return records !== null && records.length >= BATCH_HEADER_BYTES && batchIsTransactional(records, 0);
}
