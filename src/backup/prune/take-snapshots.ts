import { partitionName } from "../../admin/partitions.ts";
import { brokerError } from "../../kafka/client/kafka-client.ts";
import { replicasOn } from "../../kafka/client/admin/log-dirs.ts";
import { retainRecords } from "../../kafka/log/cleaner/retain.ts";
import { ErrorCode } from "../../kafka/protocol/error-codes.ts";
import { batchBaseOffset, batchLastOffset, batchRecordCount } from "../../kafka/records/batch.ts";
import { RecordReader } from "../../kafka/records/record-reader.ts";
import { assert, must } from "../../lib/assert.ts";
import { grouped, maxOf, sumOf } from "../../lib/collections/lists.ts";
import { errorCode } from "../../lib/error.ts";
import { readBounds, type Bounds } from "../cluster-reads.ts";
import { endPositionOf } from "../copies.ts";
import { partitionDirectory, type PartitionCopy, type RecordFile, type TopicCopy } from "../format/manifest.ts";
import { batchesIn, DECOMPRESSED_BYTES_MAX, readRecordFile } from "../format/record-files.ts";
import { allFilesOf, bytesIn, recordsIn } from "../format/snapshots.ts";
import { orFailure } from "../save/attempts.ts";
import type { TopicConfigs } from "../save/configs.ts";
import { compareLastRecord } from "../save/compare-records.ts";
import type { SourcePartition } from "../save/copy-partition.ts";
import type { Store, Upkeep } from "../save/store.ts";
import { hasCompaction } from "../topic-configs.ts";
import type { Transfer } from "../transfer.ts";
import { isPrunable } from "./expiry.ts";
import { dropDamagedSnapshot, reportFailure } from "./failures.ts";
import { needsSnapshot, newestFiles } from "./snapshot-rules.ts";
import { changedMeanwhile, SurvivingOffsets } from "./surviving-offsets.ts";

interface Compacted extends SourcePartition {
  /** How long the source keeps a tombstone. */
  readonly tombstonesMs: number;
}

type Oversized = Compacted & { readonly sourceBytes: number };

/** Gives a snapshot to each compacted partition that has outgrown its source. Returns whether it wrote any file. */
export async function takeSnapshots(
  transfer: Transfer,
  store: Store,
  copies: readonly TopicCopy[],
  { settings }: TopicConfigs,
  before: Upkeep["beforeSnapshots"],
): Promise<boolean> {
  const compacted = copies.flatMap((topic): Compacted[] => {
    const { effective = {} } = settings.get(topic.name) ?? {};
    if (topic.retiredMs !== undefined || !isPrunable(topic) || !hasCompaction(effective)) return [];
    const tombstonesMs = Number(effective["delete.retention.ms"]);
    return topic.partitions.map((copy, partition) => {
      const directory = partitionDirectory(store.root, topic, partition);
      return { topic: topic.name, partition, directory, copy, leaderEpoch: undefined, tombstonesMs };
    });
  });
  const oversized = await findOversized(transfer, compacted);
  if (oversized.length === 0) return false;
  await before?.();
  await transfer.inLanes(oversized, (source, channel) =>
    takeSnapshot(transfer, store, source, channel)
      .catch(dropDamagedSnapshot(transfer, source.directory, source.copy))
      .catch(reportFailure(transfer, `take a snapshot of ${partitionName(source)}`)),
  );
  return true;
}

async function findOversized(transfer: Transfer, partitions: readonly Compacted[]): Promise<Oversized[]> {
  const { client } = transfer.admin;
  const large = partitions.filter(({ copy }) => needsSnapshot(copy, 0));
  const oversized: Oversized[] = [];
  for (const [leader, led] of grouped(large, (source) => String(client.partition(source)?.leader ?? -1))) {
    const replicas = await orFailure(replicasOn(client, Number(leader)));
    // For a user who may not see the sizes, all of the last snapshot counts as surplus, and so stands in for the size.
    const isHidden = errorCode(replicas) === "CLUSTER_AUTHORIZATION_FAILED";
    if (replicas instanceof Error && !isHidden) reportFailure(transfer, "read the sizes of compacted topics")(replicas);
    const logs = replicas instanceof Error ? [] : replicas.filter(({ isFuture }) => !isFuture);
    const sizes = new Map(logs.map((log) => [partitionName(log), log.bytes]));
    for (const source of led) {
      const sourceBytes = isHidden ? 0 : sizes.get(partitionName(source));
      if (sourceBytes !== undefined && needsSnapshot(source.copy, sourceBytes))
        oversized.push({ ...source, sourceBytes });
    }
  }
  return oversized;
}

/** The manifest names the snapshot only once it is complete. */
async function takeSnapshot(transfer: Transfer, store: Store, source: Oversized, channel: string): Promise<void> {
  const { admin, options } = transfer;
  const { copy } = source;
  const { start } = await stableBounds(transfer, source);
  const files = await writeSurvivors(transfer, store, source, new SurvivingOffsets(transfer, source, start, channel));
  const { end: sourceEnd } = await stableBounds(transfer, source);
  const continuity = await compareLastRecord(admin.client, source, { channel, retryTimeoutMs: options.timeoutMs });
  if (sourceEnd < copy.next || continuity === "different") throw changedMeanwhile();

  const savesNothing = recordsIn(files) === recordsIn(newestFiles(copy));
  const end = { offset: must(copy.last, "the last batch").offset + 1, position: endPositionOf(copy) };
  if (!savesNothing) copy.snapshots = [...(copy.snapshots ?? []), { files, end, sourceEnd }];
  copy.surplusBytes = Math.max(0, bytesIn(files) - source.sourceBytes);
}

async function stableBounds({ admin }: Transfer, source: SourcePartition): Promise<Bounds> {
  const bounds = must((await readBounds(admin, [source], { readCommitted: true }))[0], "the partition's offsets");
  if (bounds.code !== ErrorCode.NONE) throw brokerError("failed to find its end", bounds.code);
  return bounds;
}

/** Takes the records from the backup, so that a snapshot has none that an earlier one lacks, whichever replica leads. */
async function writeSurvivors(
  { host }: Transfer,
  store: Store,
  { directory, copy, tombstonesMs }: Compacted,
  survivors: SurvivingOffsets,
): Promise<RecordFile[]> {
  const startMs = host.clock.monotonicMs();
  const generation = 1 + maxOf(allFilesOf(copy).map((file) => file.generation ?? 0));
  const written: PartitionCopy = { next: 0, complete: false, files: [] };
  const writer = store.writerFor(directory, written, generation);
  const reader = new RecordReader();
  const remainderOf = async (batch: Buffer): Promise<Buffer | undefined> => {
    // The next run recognizes the partition by its last batch.
    if (batchLastOffset(batch, 0) === copy.last?.offset) return batch;
    const offsets = await survivors.between(batchBaseOffset(batch, 0), batchLastOffset(batch, 0));
    // By now, the source may have removed the tombstone of a value that this snapshot already has.
    const keepsTombstones = host.clock.monotonicMs() - startMs >= tombstonesMs;
    if (offsets.size === 0 && !keepsTombstones) return undefined;
    const filter = {
      keep: (record: RecordReader) => offsets.has(record.offset) || (keepsTombstones && record.valueLength < 0),
    };
    const { bytes, problem } = retainRecords(reader, batch, 0, batch.length, filter, DECOMPRESSED_BYTES_MAX);
    return problem === undefined ? bytes : batch;
  };
  try {
    for (const file of newestFiles(copy))
      for await (const chunk of readRecordFile(host, directory, file)) {
        const chunks: Buffer[] = [];
        for (const batch of batchesIn(chunk)) {
          const remainder = await remainderOf(batch);
          if (remainder !== undefined) chunks.push(remainder);
        }
        const lastBatch = chunks.at(-1);
        if (lastBatch === undefined) continue;
        const last = { offset: batchLastOffset(lastBatch, 0), bytes: lastBatch.length };
        const records = sumOf(chunks, (batch) => batchRecordCount(batch, 0));
        await writer.append({
          chunks,
          bytes: sumOf(chunks, ({ length }) => length),
          records,
          last,
          next: last.offset + 1,
        });
      }
  } catch (error) {
    await writer.discard();
    throw error;
  } finally {
    await writer.close();
  }
  assert(written.last?.offset === copy.last?.offset, "a snapshot ends with the partition's last batch");
  return written.files;
}
