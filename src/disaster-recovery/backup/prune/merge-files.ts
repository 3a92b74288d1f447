import type { Host } from "../../../host/host.ts";
import { extendCrc32c } from "../../../kafka/records/crc.ts";
import { must } from "../../../lib/assert.ts";
import {
  partitionDirectory,
  recordFilePath,
  type Manifest,
  type PartitionCopy,
  type RecordFile,
  type TopicCopy,
} from "../format/manifest.ts";
import { readRecordFile, visitBatches } from "../format/record-files.ts";
import { bytesIn, mayGrow, recordsIn } from "../format/snapshots.ts";
import { cutPartitions } from "../format/whole-cut.ts";
import { FILE_BYTES } from "../save/store.ts";
import type { Transfer } from "../transfer.ts";
import { reportFailure } from "./failures.ts";

/** In an uploaded backup, a busy partition gets a file in every run. Merging them keeps the manifest from growing with the runs. */

const SMALL_BYTES = 16 * 1024 * 1024;
const FILES_PER_MERGE = 32;

/** Merged files are uploaded again, so a run merges little more than twice what it has copied. Returns whether it merged any. */
export async function mergeFiles(
  transfer: Transfer,
  manifest: Manifest,
  copies: readonly TopicCopy[],
  copiedBytes: number,
): Promise<boolean> {
  const cut = cutPartitions(manifest);
  let mergedBytes = 0;
  for (const topic of copies.filter(({ retiredMs }) => retiredMs === undefined))
    for (const [index, partition] of topic.partitions.entries()) {
      const files = filesToMerge(partition, cut.get(topic.number)?.[index]?.file);
      if (files.length === 0 || mergedBytes > 2 * copiedBytes) continue;
      mergedBytes += bytesIn(files);
      try {
        const merged = await appendToFirst(
          transfer.host,
          partitionDirectory(transfer.options.directory, topic, index),
          files,
        );
        partition.files.splice(
          partition.files.findIndex(({ offset }) => offset === merged.offset),
          files.length,
          merged,
        );
      } catch (error) {
        reportFailure(transfer, `merge files of ${topic.name}-${index}`)(error);
      }
    }
  return mergedBytes > 0;
}

/** The first small neighbours that make a full file. Files that await pruning stay apart, and so does the last of the whole cut. */
function filesToMerge(partition: PartitionCopy, lastOfCut: RecordFile | undefined): RecordFile[] {
  const { files, sourceStart = 0 } = partition;
  let neighbours: RecordFile[] = [];
  for (const file of files.slice(0, -1)) {
    const isMergeable = file.bytes < SMALL_BYTES && file.offset >= sourceStart && mayGrow(partition, file);
    neighbours = isMergeable && file.offset !== lastOfCut?.offset ? [...neighbours, file] : [];
    if (neighbours.length === FILES_PER_MERGE || bytesIn(neighbours) >= FILE_BYTES) return neighbours;
  }
  return [];
}

/** Until a manifest has the returned entry, the appended bytes do not count. */
async function appendToFirst(host: Host, directory: string, files: readonly RecordFile[]): Promise<RecordFile> {
  const first = must(files[0], "the first file");
  await visitBatches(host, directory, [first]);
  const merged = { ...first, records: recordsIn(files) };
  const file = await host.disk.open(recordFilePath(directory, first), "update");
  try {
    for (const next of files.slice(1))
      for await (const chunk of readRecordFile(host, directory, next)) {
        await file.write([chunk], merged.bytes);
        merged.bytes += chunk.length;
        merged.crc32c = extendCrc32c(merged.crc32c, chunk);
      }
    await file.sync();
    return merged;
  } catch (error) {
    // A full disk needs the space back.
    await file.truncate(first.bytes);
    throw error;
  } finally {
    await file.close();
  }
}
