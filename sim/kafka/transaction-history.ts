import type { ConsumedRecord } from "../../src/kafka/client/consumer/consumer.ts";
import type { RecordToSend } from "../../src/kafka/client/producer/producer.ts";
import { partitionName } from "../../src/kafka/log/files/names.ts";
import type { TopicPartition } from "../../src/kafka/protocol/topic-partition.ts";
import { Violation } from "../zookeeper/violation.ts";

/** Every record carries its ID in this header, since a tombstone has no value. */
export const ID_HEADER = "id";

export interface Transaction {
  readonly name: string;
  /** `uncommitted` until its producer tries to commit it, then `unknown` until the producer learns that it did. */
  outcome: "uncommitted" | "unknown" | "committed";
  /** Whether a read_committed consumer has seen any of its records. */
  seen: boolean;
  /** False for a single record written outside any transaction, which a retry may write twice. */
  readonly isAtomic: boolean;
  /** The consumer offsets that it commits. */
  readonly offsets: (TopicPartition & { readonly offset: number })[];
}

export interface Write extends TopicPartition {
  readonly key?: string;
  /** Null for a tombstone. */
  readonly valueBytes: number | null;
  /** The ID of the record that this one is a copy of. */
  readonly source?: string;
}

export interface Written extends Write {
  readonly id: string;
  readonly transaction: Transaction;
  /** -1 until the write is acknowledged. */
  offset: number;
}

/** What `checkPartition` needs of a record that was read. */
export type Read = Pick<ConsumedRecord, "offset" | "headers">;

/**
 * Records the producers' transactions, and checks what read_committed consumers get. Invariants:
 * 1. Only records that were written are read, and none of an open or aborted transaction.
 * 2. No committed record is lost or duplicated.
 * 3. A transaction is all or nothing, even if its producer never learned the outcome.
 * 4. Compaction keeps the last committed value of each key.
 * 5. Each source record is copied exactly once, and consumer offsets commit with their transaction.
 */
export class TransactionHistory {
  readonly transactions: Transaction[] = [];
  readonly #written = new Map<string, Written>();

  get written(): Written[] {
    return [...this.#written.values()];
  }

  begin(producer: string, { isAtomic = true } = {}): Transaction {
    const name = `${producer}/${this.transactions.length}`;
    const outcome = isAtomic ? "uncommitted" : "unknown";
    const transaction: Transaction = { name, outcome, seen: false, isAtomic, offsets: [] };
    this.transactions.push(transaction);
    return transaction;
  }

  /** Returns the entry, whose offset the caller fills in, and the record to send. */
  write(transaction: Transaction, write: Write): readonly [Written, RecordToSend] {
    const { topic, partition, key, valueBytes } = write;
    const id = `${transaction.name}#${this.#written.size}`;
    const written = { ...write, id, transaction, offset: -1 };
    this.#written.set(id, written);
    return [
      written,
      {
        topic,
        partition,
        key: key === undefined ? null : Buffer.from(key),
        value: valueBytes === null ? null : Buffer.alloc(valueBytes, "v"),
        headers: [{ key: ID_HEADER, value: Buffer.from(id) }],
      },
    ];
  }

  find(reader: string, { offset, headers }: Read): Written {
    const id = String(headers.find(({ key }) => key === ID_HEADER)?.value);
    const written = this.#written.get(id);
    if (written === undefined) throw new Violation("only written records are read", `${reader} has ${id} at ${offset}`);
    return written;
  }

  /** Call as soon as a read_committed consumer gets the record. */
  read(reader: string, { offset, headers }: Read): Written {
    const written = this.find(reader, { offset, headers });
    const { id, transaction } = written;
    const where = `${reader} has ${id} at offset ${offset} of ${partitionName(written.topic, written.partition)}`;
    if (transaction.outcome === "uncommitted")
      throw new Violation("no aborted record is read", `${where}, but its transaction is open or aborted`);
    if (transaction.isAtomic && written.offset >= 0 && written.offset !== offset)
      throw new Violation("no committed record is doubled", `${where}, but it was acknowledged at ${written.offset}`);
    transaction.seen = true;
    return written;
  }

  /** The records that must survive in a partition, in the order of writing. */
  committed({ topic, partition }: TopicPartition): Written[] {
    return [...this.#written.values()].filter(
      (one) => one.topic === topic && one.partition === partition && isCommitted(one.transaction),
    );
  }

  /** The committed records that compaction may not remove: no write that may be committed follows under their key. */
  lastValues(at: TopicPartition): Written[] {
    const latest = new Map<string | undefined, number>();
    for (const { topic, partition, key, offset, transaction } of this.#written.values())
      if (topic === at.topic && partition === at.partition && transaction.outcome !== "uncommitted")
        latest.set(key, Math.max(latest.get(key) ?? 0, offset < 0 ? Infinity : offset));
    return this.committed(at).filter(
      ({ key, offset, valueBytes }) => valueBytes !== null && latest.get(key) === offset,
    );
  }

  /** Checks all that a reader got of an uncompacted partition. Pass all records of the run to `read` first. */
  checkPartition(reader: string, at: TopicPartition, records: readonly Read[]): void {
    const found = new Set(records.map((record) => this.read(reader, record)));
    const missing = this.committed(at).find((written) => !found.has(written));
    if (missing !== undefined) throw lost(reader, missing, "no committed record is lost");
    if (found.size < records.length)
      throw new Violation("no committed record is doubled", `${reader} has ${records.length} of ${found.size} records`);
  }

  /** The same for a compacted partition. A key whose last record is a tombstone may be absent. */
  checkLastValues(reader: string, at: TopicPartition, records: readonly Read[]): void {
    const found = new Map(records.map((record) => [this.read(reader, record).key, record.offset]));
    const inOrder = this.committed(at).toSorted((a, b) => a.offset - b.offset);
    for (const last of new Map(inOrder.map((written) => [written.key, written])).values()) {
      const offset = found.get(last.key);
      // Only a write whose outcome is unknown can follow the last committed one.
      if (offset === undefined ? last.valueBytes !== null : offset < last.offset)
        throw lost(
          `${reader}, whose last offset of key ${last.key} is ${offset},`,
          last,
          "each key's last value survives",
        );
    }
  }

  /** The committed records of `from` that have no committed copy in `to`. Throws if one has two. */
  uncopied(from: readonly TopicPartition[], to: readonly TopicPartition[]): Written[] {
    const copies = new Map<string | undefined, Written>();
    for (const copy of to.flatMap((at) => this.committed(at))) {
      const other = copies.get(copy.source);
      if (other !== undefined)
        throw new Violation("each record is copied exactly once", `${other.id} and ${copy.id} copy ${copy.source}`);
      copies.set(copy.source, copy);
    }
    return from.flatMap((at) => this.committed(at)).filter(({ id }) => !copies.has(id));
  }

  /** Checks a group's final offset, which is -1 if it has none. */
  checkOffset({ topic, partition }: TopicPartition, offset: number): void {
    const expected = this.transactions
      .filter(isCommitted)
      .flatMap(({ offsets }) => offsets.filter((one) => one.topic === topic && one.partition === partition))
      .reduce((highest, one) => Math.max(highest, one.offset), -1);
    if (offset !== expected)
      throw new Violation(
        "offsets commit with their transaction",
        `the group is at ${offset} of ${partitionName(topic, partition)}, and committed transactions put it at ${expected}`,
      );
  }
}

/** A transaction whose outcome its producer never learned is committed if any of it was read. */
export function isCommitted({ outcome, seen, isAtomic }: Transaction): boolean {
  return outcome === "committed" || (seen && isAtomic);
}

function lost(reader: string, { id, topic, partition, offset, transaction }: Written, rule: string): Violation {
  return new Violation(
    transaction.outcome === "committed" ? rule : "a transaction is all or nothing",
    `${reader} lacks ${id}, which was acknowledged at offset ${offset} of ${partitionName(topic, partition)}`,
  );
}
