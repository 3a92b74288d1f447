import { partitionName } from "../../admin/partitions.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import { sumOf } from "../../lib/collections/lists.ts";
import type { StorageReading } from "./broker-reader.ts";

/** Bytes are as stored: compressed, and without replication. */
export interface WriteRate {
  readonly recordsPerSecond: number;
  readonly bytesPerSecond: number;
}

/** What is written to the partitions that a broker leads. */
export interface Rate extends WriteRate {
  readonly broker: number;
}

/** A partition that grows faster has skipped offsets, as when a standby takes over. */
const PARTITION_RECORDS_PER_SECOND_MAX = 30_000_000;

/** Derives rates from the growth of offsets and log sizes, because the wire protocol has no metrics. */
export class ThroughputMeter {
  #last: ReadonlyMap<number, StorageReading> = new Map();
  /** By broker, and then by partition name. */
  #rates: ReadonlyMap<number, ReadonlyMap<string, WriteRate>> = new Map();

  /** A broker has no rate until its second reading. */
  measure(readings: ReadonlyMap<number, StorageReading>): readonly Rate[] {
    // A partition's last offset may come from its previous leader.
    const previous = [...this.#last.values()].toSorted((a, b) => b.atMs - a.atMs);
    const rates = new Map<number, ReadonlyMap<string, WriteRate>>();
    for (const [broker, now] of readings) {
      const before = this.#last.get(broker);
      if (before === undefined) continue;
      const measured = now.atMs <= before.atMs ? this.#rates.get(broker) : partitionRates(now, before, previous);
      if (measured !== undefined) rates.set(broker, measured);
    }
    this.#rates = rates;
    this.#last = readings;
    return Array.from(rates, ([broker, partitions]) => ({ broker, ...totalOf([...partitions.values()]) }));
  }

  /** The sum over these partitions at the last measurement. Undefined if none of them was measured. */
  rateOf(partitions: readonly TopicPartition[]): WriteRate | undefined {
    const names = partitions.map(partitionName);
    const measured = [...this.#rates.values()].flatMap((rates) => names.flatMap((name) => rates.get(name) ?? []));
    return measured.length === 0 ? undefined : totalOf(measured);
  }
}

function partitionRates(
  now: StorageReading,
  before: StorageReading,
  previous: readonly StorageReading[],
): Map<string, WriteRate> {
  const [sizes, oldSizes] = [sizesOf(now), sizesOf(before)];
  const rates = new Map<string, WriteRate>();
  for (const [name, offset] of now.offsets) {
    const old = previous.find(({ offsets }) => offsets.has(name));
    const offsetsPerSecond = old === undefined ? 0 : growth(old.offsets.get(name), offset, now.atMs - old.atMs);
    rates.set(name, {
      recordsPerSecond: offsetsPerSecond <= PARTITION_RECORDS_PER_SECOND_MAX ? offsetsPerSecond : 0,
      bytesPerSecond: growth(oldSizes.get(name), sizes.get(name), now.atMs - before.atMs),
    });
  }
  return rates;
}

function totalOf(rates: readonly WriteRate[]): WriteRate {
  return {
    recordsPerSecond: sumOf(rates, ({ recordsPerSecond }) => recordsPerSecond),
    bytesPerSecond: sumOf(rates, ({ bytesPerSecond }) => bytesPerSecond),
  };
}

/** Per second. Retention, truncation and a recreated topic make a value fall, which is no traffic. */
function growth(from: number | undefined, to: number | undefined, ms: number): number {
  return from === undefined || to === undefined || ms <= 0 ? 0 : (Math.max(0, to - from) * 1000) / ms;
}

function sizesOf({ directories }: StorageReading): Map<string, number> {
  const sizes = new Map<string, number>();
  for (const { replicas } of directories)
    for (const replica of replicas) if (!replica.isFuture) sizes.set(partitionName(replica), replica.bytes);
  return sizes;
}
