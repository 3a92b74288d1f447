import type { ConsumedRecord } from "../../src/kafka/client/fetch/fetched-batches.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { identityOf, type IdempotentProducer } from "./producers.ts";
import { ID_HEADER } from "./transaction-history.ts";

export interface AcknowledgedRecord {
  /** As `idOf` reads it. Unique in its partition. */
  readonly id: string;
  /** -1 if the response had none. */
  readonly offset: number;
}

/** A workload's account of what one partition must keep. */
export interface RecordSource extends TopicPartition {
  /** Retention may delete the oldest segments. */
  readonly retained?: boolean;
  /**
   * The records acknowledged with acks=all, or committed by their transaction, so far. Leave out those whose removal
   * was ordered: by topic deletion, by DeleteRecords, or by a later write of their key.
   */
  records(): readonly AcknowledgedRecord[];
}

/** The records that check-last-copies.ts and check-every-replica.ts look for. */
export class Acknowledged {
  readonly sources = new Set<RecordSource>();
  readonly #destroyed = new Set<string>();

  /** Returns a function to call before the topic's deletion is requested. */
  watch(source: RecordSource): () => void {
    this.sources.add(source);
    return () => void this.sources.delete(source);
  }

  /** For a producer whose records have no keys. */
  watchProducer(producer: IdempotentProducer, { retained = false } = {}): () => void {
    const { topic, partition } = producer.options;
    return this.watch({ topic, partition, retained, records: () => acknowledgedBy(producer) });
  }

  /** A fault has removed the last copy. */
  writeOff(source: RecordSource, record: AcknowledgedRecord): void {
    this.#destroyed.add(keyOf(source, record));
  }

  /** The records that some disk must hold, and every replica must serve. */
  toKeep(source: RecordSource): readonly AcknowledgedRecord[] {
    const records = source.records();
    return this.#destroyed.size === 0 ? records : records.filter((one) => !this.#destroyed.has(keyOf(source, one)));
  }
}

export function acknowledgedBy(
  { acknowledged, options }: IdempotentProducer,
  mustStay: (index: number) => boolean = () => true,
): AcknowledgedRecord[] {
  return [...acknowledged]
    .filter(([index]) => mustStay(index))
    .map(([index, offset]) => ({ id: `${options.name}:${index}`, offset }));
}

/** Transactional workloads name a record in a header, and the others at the start of its value. */
export function idOf({ headers, value }: ConsumedRecord): string {
  const header = headers.find(({ key }) => key === ID_HEADER);
  return header === undefined && value !== null ? identityOf(value) : String(header?.value);
}

function keyOf({ topic, partition }: TopicPartition, { id }: AcknowledgedRecord): string {
  return `${partitionName(topic, partition)} ${id}`;
}
