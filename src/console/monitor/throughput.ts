import { partitionName } from "../../admin/partitions.ts";
import type { StorageReading } from "./broker-reader.ts";

/** What is written to the partitions that a broker leads. Bytes are as stored: compressed, and without replication. */
export interface Rate {
  readonly broker: number;
  readonly recordsPerSecond: number;
  readonly bytesPerSecond: number;
}

/** A partition that grows faster has skipped offsets, as when a standby takes over. */
const PARTITION_RECORDS_PER_SECOND_MAX = 30_000_000;

/** Derives rates from the growth of offsets and log sizes, because the wire protocol has no metrics. */
export class ThroughputMeter {
  #last: ReadonlyMap<number, StorageReading> = new Map();
  #rates: readonly Rate[] = [];

  /** A broker has no rate until its second reading. */
  measure(readings: ReadonlyMap<number, StorageReading>): readonly Rate[] {
    // A partition's last offset may come from its previous leader.
    const previous = [...this.#last.values()].toSorted((a, b) => b.atMs - a.atMs);
    this.#rates = [...readings].flatMap(([broker, now]): Rate[] => {
      const before = this.#last.get(broker);
      if (before === undefined) return [];
      if (now.atMs <= before.atMs) return this.#rates.filter((rate) => rate.broker === broker);
      const [sizes, oldSizes] = [sizesOf(now), sizesOf(before)];
      let [recordsPerSecond, bytesPerSecond] = [0, 0];
      for (const [name, offset] of now.offsets) {
        const old = previous.find(({ offsets }) => offsets.has(name));
        const offsetsPerSecond = old === undefined ? 0 : growth(old.offsets.get(name), offset, now.atMs - old.atMs);
        if (offsetsPerSecond <= PARTITION_RECORDS_PER_SECOND_MAX) recordsPerSecond += offsetsPerSecond;
        bytesPerSecond += growth(oldSizes.get(name), sizes.get(name), now.atMs - before.atMs);
      }
      return [{ broker, recordsPerSecond, bytesPerSecond }];
    });
    this.#last = readings;
    return this.#rates;
  }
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
