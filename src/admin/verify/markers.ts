import { batchIsTransactional, batchLeaderEpoch, batchProducerId } from "../../kafka/records/batch.ts";
import { readEndTxnMarker } from "../../kafka/records/control.ts";
import type { Long } from "../../lib/bytes/long.ts";
import type { Differences } from "./differences.ts";
import { isSameRecord, type Copy, type Standing } from "./stored-batch.ts";

interface UnsharedAbort {
  readonly offset: number;
  readonly timestamp: Long;
  readonly leaderEpoch: number;
  /** The brokers without a marker at that offset. */
  readonly others: readonly number[];
}

/** Follows each replica's transactions, to tell a marker that compaction has removed from a lost or a false one. */
export class Markers {
  /** By broker and producer, like the next: the standing of the records that no marker has followed yet. */
  readonly #open = new Map<string, Standing>();
  /** The last marker, if it is an abort that some replica does not have. */
  readonly #unshared = new Map<string, UnsharedAbort>();
  readonly #differences: Differences;

  constructor(differences: Differences) {
    this.#differences = differences;
  }

  /** Called for each offset in order. Returns those of `lacking` that have lost a marker there. */
  add(copies: readonly Copy[], lacking: readonly number[]): number[] {
    let losers: number[] = [];
    for (const copy of copies) {
      const { bytes, standing } = copy.record.batch;
      if (!batchIsTransactional(bytes, 0)) continue;
      const nameOn = (broker: number): string => `${broker} ${batchProducerId(bytes, 0)}`;
      const name = nameOn(copy.broker);
      if (standing !== "marker") {
        this.#open.set(name, standing);
        continue;
      }
      const isAbort = readEndTxnMarker(bytes, 0, bytes.length)?.committed === false;
      this.#open.delete(name);
      this.#judgeEarlier(name, copy);
      if (isAbort && (lacking.length > 0 || copies.some(({ record }) => !isSameRecord(record, copy.record)))) {
        const { offset, timestamp } = copy.record;
        const withData = copies.filter(({ record }) => record.batch.standing !== "marker").map(({ broker }) => broker);
        const others = [...lacking, ...withData];
        this.#unshared.set(name, { offset, timestamp, leaderEpoch: batchLeaderEpoch(bytes, 0), others });
      }
      // Compaction removes a marker only after its records. An abort may be false, so it must have left them undecided.
      losers = lacking.filter((broker) =>
        isAbort ? this.#open.get(nameOn(broker)) === "undecided" : this.#open.has(nameOn(broker)),
      );
    }
    return losers;
  }

  /** One leader's clock stamps the markers of an epoch, so one that is newer than the next was inserted afterwards. */
  #judgeEarlier(name: string, { broker, record }: Copy): void {
    const earlier = this.#unshared.get(name);
    this.#unshared.delete(name);
    if (earlier?.leaderEpoch !== batchLeaderEpoch(record.batch.bytes, 0)) return;
    if (earlier.timestamp > record.timestamp) this.#differences.add("marker", [broker], earlier.others, earlier.offset);
  }
}
