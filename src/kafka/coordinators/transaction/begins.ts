import { array, int32, int64, message, string } from "../../../codec/notation.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { decode, encode } from "../record-codec.ts";
import { Bytes } from "../sizes.ts";
import type { Begin } from "./types.ts";

/** Every record of a transactional id repeats them, and must stay far below the largest batch. */
export const BEGINS_MAX = 1000;

const packed = message(
  "TransactionBegins",
  { versions: "0", flexible: "0+" },
  {
    topics: array("0+", "TopicBegins", {
      topic: string("0+"),
      partitions: array("0+", "Begin", { partition: int32("0+"), leaderEpoch: int32("0+"), offset: int64("0+") }),
    }),
  },
);

/** Where one transaction begins in each of its partitions. */
export class Begins {
  /** An estimate of the memory. */
  bytes: number = Bytes.topic;
  readonly #topics = new Map<string, Map<number, Begin>>();
  #count = 0;

  /** Unreadable text has no begins. */
  static unpack(text: string): Begins {
    const begins = new Begins();
    const decoded = decode(packed, Buffer.from(text, "latin1"));
    for (const { topic, partitions } of typeof decoded === "string" ? [] : decoded.fields.topics)
      for (const { partition, leaderEpoch, offset } of partitions)
        begins.note({ topic, partition }, { leaderEpoch, offset });
    return begins;
  }

  /** One character for each byte, because an idle id keeps this, and a string takes far less memory than a Buffer. */
  pack(): string {
    const topics = Array.from(this.#topics, ([topic, begins]) => ({
      topic,
      partitions: Array.from(begins, ([partition, { leaderEpoch, offset }]) => ({ partition, leaderEpoch, offset })),
    }));
    return encode(packed, { topics }, 0).toString("latin1");
  }

  of({ topic, partition }: TopicPartition): Begin | undefined {
    return this.#topics.get(topic)?.get(partition);
  }

  /** The latest begin counts. An earlier one is of a write that did not happen, or of a request that came late. */
  note(at: TopicPartition, begin: Begin): void {
    const known = this.of(at);
    if (known === undefined) {
      if (this.#count >= BEGINS_MAX) return;
      this.#count++;
      this.bytes += Bytes.transactionBegin + (this.#topics.has(at.topic) ? 0 : Bytes.topic + at.topic.length);
    } else if ((begin.leaderEpoch - known.leaderEpoch || begin.offset - known.offset) <= 0) return;
    this.#topics.getOrInsertComputed(at.topic, () => new Map()).set(at.partition, begin);
  }
}
