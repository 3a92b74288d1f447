import type { PartitionLog } from "../../log/log.ts";
import type { TopicPartition } from "../../protocol/topic-partition.ts";

/** A failover follows its cause within seconds, so older deletions are not needed. */
const DELETIONS_MAX = 100;

type OffsetsLog = Pick<PartitionLog, "endOffset" | "highWatermark" | "truncations" | "isOpen">;

export interface MissedDeletion {
  readonly partitions: readonly TopicPartition[];
  /** The commits below this offset of the offsets topic's partition were made before the deletion. */
  readonly belowOffset: number;
}

/**
 * The deletions of topics that this broker saw while another one coordinated a partition of the offsets topic. That
 * broker may have failed before it removed the offsets, and a new topic of the same name would inherit them.
 */
export class MissedDeletions {
  readonly #byPartition = new Map<
    number,
    { partitions: readonly TopicPartition[]; log: OffsetsLog; seen: Omit<OffsetsLog, "isOpen"> }[]
  >();

  /** `endOffset` is where the log ended at the deletion. */
  add(partition: number, log: OffsetsLog, partitions: readonly TopicPartition[], endOffset = log.endOffset): void {
    const { truncations } = log;
    const highWatermark = Math.min(log.highWatermark, endOffset);
    const earlier = this.#byPartition.get(partition)?.slice(1 - DELETIONS_MAX) ?? [];
    this.#byPartition.set(partition, [
      ...earlier,
      { partitions, log, seen: { endOffset, highWatermark, truncations } },
    ]);
  }

  take(partition: number): MissedDeletion[] {
    const noted = this.#byPartition.get(partition) ?? [];
    this.#byPartition.delete(partition);
    // After a truncation, later commits may have taken the offsets above the high watermark.
    return noted.map(({ partitions, log, seen }) => ({
      partitions,
      belowOffset: log.isOpen && log.truncations === seen.truncations ? seen.endOffset : seen.highWatermark,
    }));
  }
}
