import { array, int32, int64, message, string } from "../../../codec/notation.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";
import { decode, encode } from "../record-codec.ts";
import { Bytes } from "../sizes.ts";
import type { Begin } from "./types.ts";

/** Every record of a transactional id repeats them, and must stay far below the largest batch. */
export const BEGINS_MAX = 1000;

/** The partition, the leader epoch and the offset. */
const FIELDS = 3;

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
  /** An object for each begin would take three times the memory. */
  readonly #topics = new Map<string, number[]>();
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
    const topics = Array.from(this.#topics, ([topic, fields]) => {
      const partitions = [];
      for (let at = 0; at < fields.length; at += FIELDS)
        partitions.push({ partition: fields[at] as number, ...beginAt(fields, at) });
      return { topic, partitions };
    });
    return encode(packed, { topics }, 0).toString("latin1");
  }

  of({ topic, partition }: TopicPartition): Begin | undefined {
    const fields = this.#topics.get(topic) ?? [];
    const at = placeOf(fields, partition);
    return at < fields.length ? beginAt(fields, at) : undefined;
  }

  /** The latest begin counts. An earlier one is of a write that did not happen, or of a request that came late. */
  note({ topic, partition }: TopicPartition, { leaderEpoch, offset }: Begin): void {
    const fields = this.#topics.get(topic) ?? [];
    const at = placeOf(fields, partition);
    if (at < fields.length) {
      const known = beginAt(fields, at);
      const isLater = leaderEpoch === known.leaderEpoch ? offset > known.offset : leaderEpoch > known.leaderEpoch;
      if (isLater) fields.splice(at + 1, 2, leaderEpoch, offset);
    } else if (this.#count < BEGINS_MAX) {
      this.#count++;
      this.bytes += Bytes.transactionBegin + (at === 0 ? Bytes.topic + topic.length : 0);
      fields.push(partition, leaderEpoch, offset);
      this.#topics.set(topic, fields);
    }
  }
}

/** The length, if the partition has none. */
function placeOf(fields: readonly number[], partition: number): number {
  let at = 0;
  while (at < fields.length && fields[at] !== partition) at += FIELDS;
  return at;
}

function beginAt(fields: readonly number[], at: number): Begin {
  return { leaderEpoch: fields[at + 1] as number, offset: fields[at + 2] as number };
}
