import { Violation } from "../zookeeper/violation.ts";
import { IdempotentProducer, type PlainProducer } from "./producers.ts";
import type { PartitionReader } from "./reader.ts";

// Checks each partition's final log against its producers and its reader. Invariants:
// 1. Offsets have no gaps, and every record was written by some producer.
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
  /** The end offset of each leader epoch in this log. Infinity for the current epoch. */
  readonly epochEnds: ReadonlyMap<number, number>;
}

export interface Promises {
  /** Acknowledged records may be missing because of an unclean election, or because of retention. */
  readonly unclean: boolean;
  readonly retained: boolean;
}

/** Invariants 1 to 4. */
export function checkWritten(
  log: FinalLog,
  producers: readonly (IdempotentProducer | PlainProducer)[],
  { unclean, retained }: Promises,
): void {
  for (let offset = log.startOffset; offset < log.endOffset; offset++) {
    if (!log.records.has(offset))
      throw new Violation(
        "no offset is skipped",
        `${log.name} holds ${log.startOffset} to ${log.endOffset}, and nothing at ${offset}`,
      );
  }
  const written = new Map<string, number[]>(producers.map(({ options }) => [options.name, []]));
  const places = new Map<string, number>();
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
    if (places.has(value) && !repeated.has(value))
      throw new Violation(
        "no record is duplicated",
        `${log.name} holds ${value} at ${places.get(value)} and ${offset}`,
      );
    places.set(value, offset);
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
    if (!(producer instanceof IdempotentProducer)) checkLosses(log, producer, places);
    else if (!unclean) checkComplete(log, producer, indexes, places, retained);
  }
}

/** Invariant 4. */
function checkLosses(log: FinalLog, producer: PlainProducer, places: ReadonlyMap<string, number>): void {
  for (const [index, told] of producer.acknowledged) {
    const value = `${producer.options.name}:${index}`;
    const place = places.get(value);
    if (place !== undefined && place !== told)
      throw new Violation(
        "records are at their acknowledged offsets",
        `${value} was acknowledged at ${told}, and ${log.name} holds it at ${place}`,
      );
    const epoch = producer.epochs.get(index);
    if (place !== undefined || epoch === undefined || told < log.startOffset || told >= (log.epochEnds.get(epoch) ?? 0))
      continue;
    throw new Violation(
      "acks=1 loses only the tail of an epoch",
      `${value} was acknowledged at ${told} in leader epoch ${epoch}, which continues past that offset, and ${log.name} does not hold it`,
    );
  }
}

/** Invariant 3. An idempotent producer retries until every record is acknowledged. */
function checkComplete(
  log: FinalLog,
  producer: IdempotentProducer,
  indexes: readonly number[],
  places: ReadonlyMap<string, number>,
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
    const place = places.get(`${name}:${index}`);
    if (place === undefined)
      throw new Violation(
        "acknowledged records survive",
        `${name}:${index} was acknowledged at offset ${producer.acknowledged.get(index)}, and ${log.name} does not hold it`,
      );
    const told = producer.acknowledged.get(index) ?? -1;
    if (told >= 0 && told !== place && !producer.repeated.has(index))
      throw new Violation(
        "records are at their acknowledged offsets",
        `${name}:${index} was acknowledged at ${told}, and ${log.name} holds it at ${place}`,
      );
  }
}

/** Invariant 5. */
export function checkRead(log: FinalLog, reader: PartitionReader, { mayGo }: { readonly mayGo: boolean }): void {
  if (reader.position !== log.endOffset)
    throw new Violation(
      "everything can be read",
      `${log.name} ends at ${log.endOffset}, and was read up to ${reader.position}`,
    );
  if (mayGo) return;
  for (const [offset, value] of reader.seen) {
    if (offset < log.startOffset) continue;
    const now = log.records.get(offset);
    if (now !== value)
      throw new Violation(
        "records that were read survive",
        `${log.name} served ${value} at ${offset}, and holds ${now ?? "nothing"} there`,
      );
  }
}
