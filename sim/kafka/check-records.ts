import type { OffsetRange } from "../../src/kafka/log/files/damage.ts";
import { Violation } from "../zookeeper/violation.ts";
import { IdempotentProducer, type PlainProducer } from "./producers.ts";
import type { PartitionReader } from "./reader.ts";

// Checks each partition's final log against its producers and its reader. Invariants:
// 1. Offsets have no gaps but those that an unclean election has marked, and every record was written by some producer.
// 2. No record is duplicated, and each producer's records are in order.
// 3. Every record acknowledged with acks=all is present, at the acknowledged offset.
// 4. A record acknowledged with acks=1 is at its offset, or was lost with the tail of its leader epoch.
// 5. The reader reached the end of the log, and every record that it read is still at the same offset.

/** A partition's records at the end of a run, by offset. */
export interface FinalLog {
  readonly topic: string;
  readonly partition: number;
  readonly name: string;
  readonly startOffset: number;
  readonly endOffset: number;
  readonly records: ReadonlyMap<number, string>;
  /** Ascending. */
  readonly gaps: readonly OffsetRange[];
  /** The end offset of each leader epoch in this log. Infinity for the current epoch. */
  readonly epochEnds: ReadonlyMap<number, number>;
}

export interface AllowedLosses {
  /** Acknowledged records may be missing because of an unclean election, or because of retention. */
  readonly unclean: boolean;
  readonly retained: boolean;
}

/** Invariants 1 to 4. */
export function checkWritten(
  log: FinalLog,
  producers: readonly (IdempotentProducer | PlainProducer)[],
  { unclean, retained }: AllowedLosses,
): void {
  for (let offset = log.startOffset; offset < log.endOffset; offset++) {
    const gap = unclean ? log.gaps.find(({ from, to }) => from <= offset && offset < to) : undefined;
    if (gap !== undefined) offset = gap.to - 1;
    else if (!log.records.has(offset))
      throw new Violation(
        "no offset is skipped",
        `${log.name} holds ${log.startOffset} to ${log.endOffset}, and nothing at ${offset}`,
      );
  }
  const written = new Map<string, number[]>(producers.map(({ options }) => [options.name, []]));
  const offsets = new Map<string, number>();
  const repeated = new Set(
    producers.flatMap((producer) =>
      producer instanceof IdempotentProducer
        ? [...producer.repeated].map((index) => `${producer.options.name}:${index}`)
        : [],
    ),
  );
  for (const [offset, value] of log.records) {
    const [producer = "", index = ""] = value.split(":");
    const indexes = written.get(producer);
    if (indexes === undefined)
      throw new Violation("only written records are stored", `${log.name} holds ${value} at ${offset}`);
    if (offsets.has(value) && !repeated.has(value))
      throw new Violation(
        "no record is duplicated",
        `${log.name} holds ${value} at ${offsets.get(value)} and ${offset}`,
      );
    offsets.set(value, offset);
    indexes.push(Number(index));
  }
  for (const producer of producers) {
    const { name } = producer.options;
    const indexes = written.get(name) ?? [];
    // Without idempotence, a request that timed out may be appended out of order.
    const counts = (index: number): boolean =>
      producer instanceof IdempotentProducer ? !producer.repeated.has(index) : producer.acknowledged.has(index);
    const once = indexes.filter((index) => counts(index));
    const late = once.findIndex((index, at) => at > 0 && index <= (once[at - 1] ?? -1));
    if (late >= 0 && !unclean)
      throw new Violation(
        "records keep their order",
        `${log.name} holds ${name}:${once[late]} after ${name}:${once[late - 1]}`,
      );
    if (!(producer instanceof IdempotentProducer)) checkLosses(log, producer, offsets);
    else if (!unclean) checkComplete(log, producer, indexes, offsets, retained);
  }
}

/** Invariant 4. */
function checkLosses(log: FinalLog, producer: PlainProducer, offsets: ReadonlyMap<string, number>): void {
  for (const [index, acknowledgedAt] of producer.acknowledged) {
    const value = `${producer.options.name}:${index}`;
    const storedAt = offsets.get(value);
    if (storedAt !== undefined && storedAt !== acknowledgedAt)
      throw new Violation(
        "records are at their acknowledged offsets",
        `${value} was acknowledged at ${acknowledgedAt}, and ${log.name} holds it at ${storedAt}`,
      );
    const epoch = producer.epochs.get(index);
    if (
      storedAt !== undefined ||
      epoch === undefined ||
      acknowledgedAt < log.startOffset ||
      acknowledgedAt >= (log.epochEnds.get(epoch) ?? 0)
    )
      continue;
    throw new Violation(
      "acks=1 loses only the tail of an epoch",
      `${value} was acknowledged at ${acknowledgedAt} in leader epoch ${epoch}, ` +
        `which continues past that offset, and ${log.name} does not hold it`,
    );
  }
}

/** Invariant 3. An idempotent producer retries until every record is acknowledged. */
function checkComplete(
  log: FinalLog,
  producer: IdempotentProducer,
  indexes: readonly number[],
  offsets: ReadonlyMap<string, number>,
  retained: boolean,
): void {
  const { name } = producer.options;
  if (producer.acknowledged.size !== producer.created)
    throw new Violation(
      "every record is eventually acknowledged",
      `${producer.created - producer.acknowledged.size} records of ${name} are not`,
    );
  const first = retained ? (indexes[0] ?? producer.created) : 0;
  for (let index = first; index < producer.created; index++) {
    const storedAt = offsets.get(`${name}:${index}`);
    if (storedAt === undefined)
      throw new Violation(
        "acknowledged records survive",
        `${name}:${index} was acknowledged at offset ${producer.acknowledged.get(index)}, and ${log.name} does not hold it`,
      );
    const acknowledgedAt = producer.acknowledged.get(index) ?? -1;
    if (acknowledgedAt >= 0 && acknowledgedAt !== storedAt && !producer.repeated.has(index))
      throw new Violation(
        "records are at their acknowledged offsets",
        `${name}:${index} was acknowledged at ${acknowledgedAt}, and ${log.name} holds it at ${storedAt}`,
      );
  }
}

/** Invariant 5. */
export function checkRead(
  log: FinalLog,
  reader: PartitionReader,
  { mayBeTruncated }: { readonly mayBeTruncated: boolean },
): void {
  const recordsEnd = log.gaps.find(({ to }) => to === log.endOffset)?.from ?? log.endOffset;
  if (reader.position < recordsEnd || reader.position > log.endOffset)
    throw new Violation(
      "everything can be read",
      `${log.name} ends at ${log.endOffset}, and was read up to ${reader.position}`,
    );
  for (const [offset, value] of reader.seen) {
    if (offset < log.startOffset) continue;
    const now = log.records.get(offset);
    const isExcused = mayBeTruncated && (now === undefined || reader.options.mayReuseOffsets === true);
    if (now !== value && !isExcused)
      throw new Violation(
        "records that were read survive",
        `${log.name} served ${value} at ${offset}, and holds ${now ?? "nothing"} there`,
      );
  }
}
