import { partitionDirectory, type RecordFile, type TopicCopy } from "../../backup/format/manifest.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { must } from "../../../lib/assert.ts";

export const MERGED_BYTES_MAX = 512 * 1024;

/** Which stored records a client writes to a partition, and how it numbers them. */
export interface TargetPartition extends TopicPartition {
  readonly producerId: number;
  readonly directory: string;
  readonly files: readonly RecordFile[];
  /** The sequence number of the first record in `files`. It is negative if the first ones are left out. */
  readonly firstSequence: number;
  /** The sequence number behind the last record to write. */
  readonly records: number;
  readonly mergedBytesMax: number;
}

/** Each record's sequence number is its position in the copy. */
export function targetOf(
  root: string,
  copy: TopicCopy,
  part: Pick<TargetPartition, "partition" | "producerId" | "records">,
): TargetPartition {
  const batchBytesMax = Number(copy.configs["max.message.bytes"] ?? copy.inherited["max.message.bytes"] ?? Infinity);
  const { files, prunedRecords = 0 } = must(copy.partitions[part.partition], "the partition's copy");
  return {
    ...part,
    topic: copy.name,
    directory: partitionDirectory(root, copy, part.partition),
    files,
    firstSequence: prunedRecords,
    mergedBytesMax: Math.min(MERGED_BYTES_MAX, batchBytesMax / 2),
  };
}
