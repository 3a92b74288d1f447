import type { OffsetToCommit } from "../../kafka/client/group-offsets.ts";
import { errorName } from "../../kafka/protocol/error-codes.ts";
import { partitionName } from "../../admin/partitions.ts";
import type { TopicPartition } from "../../kafka/protocol/topic-partition.ts";
import type { Manifest } from "../format/manifest.ts";
import { endsGroupOf } from "../../kafka/protocol/restore-groups.ts";
import { orFailure } from "../save/attempts.ts";
import type { Transfer } from "../transfer.ts";
import type { TargetPartition } from "../../restore/client/fill-partition.ts";
import { commitInParts, committedOffsets } from "../../restore/client/group-requests.ts";

/**
 * A partition's last batch says where a restore goes on, but retention may delete it. So its end and its producer ID
 * are also committed as a group's offset, which the brokers delete with the topic.
 */
export class RestoredEnds {
  readonly #transfer: Transfer;
  readonly #group: string;
  #committed: Promise<Map<string, OffsetToCommit>> | undefined;

  constructor(transfer: Transfer, manifest: Manifest) {
    this.#transfer = transfer;
    this.#group = endsGroupOf(manifest);
  }

  /** The producer ID of the deleted batch before `end`. */
  async writerBefore(partition: TopicPartition, end: number): Promise<number | "other" | "unknown"> {
    this.#committed ??= this.#read();
    const found = (await this.#committed).get(partitionName(partition));
    if (found === undefined) return "unknown";
    return Number(found.offset) === end ? Number(found.metadata) : "other";
  }

  /** A failure is only a notice, because the restore itself is complete. */
  async save(targets: readonly TargetPartition[]): Promise<void> {
    const offsets = targets
      .filter(({ records }) => records > 0)
      .map(({ topic, partition, records, producerId }) => ({
        topic,
        partition,
        offset: records,
        metadata: String(producerId),
      }));
    if (offsets.length === 0 || this.#transfer.isDryRun) return;
    const failure = await orFailure(commitInParts(this.#transfer.admin, { group: this.#group }, offsets));
    if (failure === undefined) return;
    const reason = failure instanceof Error ? failure.message : errorName(failure);
    this.#transfer.notice(
      `Failed to store the partitions' ends in group ${this.#group}: ${reason}. ` +
        "A later restore will refuse to add to a partition that retention has emptied.",
    );
  }

  async #read(): Promise<Map<string, OffsetToCommit>> {
    const offsets = await committedOffsets(this.#transfer, { group: this.#group });
    return new Map(offsets.map((one) => [partitionName(one), one]));
  }
}
