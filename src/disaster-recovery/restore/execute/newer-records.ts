import type { Host } from "../../../host/host.ts";
import { BatchBuilder } from "../../../kafka/records/batch-builder.ts";
import { batchCodec, batchLastOffset, batchRecordCount, batchTimestampType } from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import { must } from "../../../lib/assert.ts";
import { sumOf } from "../../../lib/collections/lists.ts";
import { partitionDirectory, type PartitionCopy, type TopicCopy } from "../../backup/format/manifest.ts";
import {
  batchesIn,
  DECOMPRESSED_BYTES_MAX,
  readRecordFile,
  requireReadable,
} from "../../backup/format/record-files.ts";
import { PartitionWriter } from "../../backup/save/store.ts";
import type { ReplaceAction } from "../plan/actions.ts";
import { newerStartOf, partitionOfNewer, uncopiedRangeOf, type NewerRecords } from "../plan/newer-records.ts";
import { hasConflictingIds } from "../plan/replacement.ts";
import { readSavedUncopied } from "../survey/newer-records.ts";

const STAGING = "staging";

/** Verifies the saved records that are to follow the restored ones. Undefined if they cannot follow. Throws a DamagedFile. */
export async function prepareNewerRecords(
  host: Host,
  action: ReplaceAction,
  saved: TopicCopy,
): Promise<NewerRecords | undefined> {
  const { replacement } = action;
  if (hasConflictingIds(replacement)) return undefined;
  if (replacement.kind === "recreated") return stage(host, action, saved);
  const { partitions } = await readSavedUncopied(host, action, saved);
  const ranges = saved.partitions.map((own, partition) => {
    const [records, directory] = [partitions[partition], partitionDirectory(replacement.saved, saved, partition)];
    return records && uncopiedRangeOf(replacement, { ...own, directory }, records);
  });
  const isUnordered = (at: number): boolean =>
    partitions[at]?.hasLateRecords === true || partitions[at]?.isCutUndated === true;
  return { ranges, unordered: [...partitions.keys()].filter(isUnordered) };
}

/** A recreated topic's records get other offsets, and perhaps other partitions. So they are written into files of their own. */
async function stage(host: Host, action: ReplaceAction, saved: TopicCopy): Promise<NewerRecords | undefined> {
  const { replacement, topic } = action;
  await removeStaged(host, replacement.saved);
  const logs = topic.partitions.map((_, partition) => {
    const [directory, start] = [`${replacement.saved}/${STAGING}/${partition}`, newerStartOf(topic, partition)];
    const copy: PartitionCopy = { next: start, complete: true, files: [] };
    const writer = new PartitionWriter(host, { directory, copy, current: undefined, generation: undefined }, () => {});
    return { directory, start, copy, writer, next: start, batches: [] as Buffer[] };
  });
  const reader = new RecordReader();
  const distribute = (batch: Buffer, from: number): boolean => {
    const builders = new Map<number, BatchBuilder>();
    reader.open(batch, 0, batch.length, DECOMPRESSED_BYTES_MAX);
    while (reader.next()) {
      const partition = partitionOfNewer(action, from, reader.key());
      if (partition === undefined) return false;
      const builder = builders.getOrInsertComputed(partition, () => new BatchBuilder(batchCodec(batch, 0)));
      builder.addEncoded(builder.count, reader.timestamp, reader.buffer, reader.recordAt, reader.recordEnd);
    }
    requireReadable(reader, batch, 0);
    for (const [partition, builder] of builders) {
      const log = must(logs[partition], "the partition's log");
      const baseOffset = log.next;
      log.next += builder.count;
      log.batches.push(builder.finish({ baseOffset, timestampType: batchTimestampType(batch, 0) }));
    }
    return true;
  };
  try {
    for (const [from, { files }] of saved.partitions.entries())
      for (const file of files)
        for await (const chunk of readRecordFile(host, partitionDirectory(replacement.saved, saved, from), file)) {
          if (!batchesIn(chunk).every((batch) => distribute(batch, from))) return undefined;
          for (const { writer, batches } of logs) if (batches.length > 0) await append(writer, batches.splice(0));
        }
  } finally {
    for (const { writer } of logs) await writer.close();
  }
  const ranges = logs.map(({ directory, copy: { files }, start, next: end }) =>
    end > start ? { directory, files, start, end, visibleEnd: end } : undefined,
  );
  return { ranges, unordered: [] };
}

export function removeStaged({ disk }: Host, saved: string): Promise<void> {
  return disk.removeDirectory(`${saved}/${STAGING}`);
}

function append(writer: PartitionWriter, batches: Buffer[]): Promise<void> {
  const batch = must(batches.at(-1), "the last batch");
  const last = { offset: batchLastOffset(batch, 0), bytes: batch.length };
  const [chunk, records] = [Buffer.concat(batches), sumOf(batches, (each) => batchRecordCount(each, 0))];
  return writer.append({ chunks: [chunk], bytes: chunk.length, records, last, next: last.offset + 1 });
}
