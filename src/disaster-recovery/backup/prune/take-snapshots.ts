import { partitionName } from "../../../admin/partitions.ts";
import { brokerError } from "../../../kafka/client/kafka-client.ts";
import { replicasOn } from "../../../kafka/client/admin/log-dirs.ts";
import type { KeyMap } from "../../../kafka/log/cleaner/key-map.ts";
import { retainRecords } from "../../../kafka/log/cleaner/retain.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import { batchLastOffset, batchRecordCount } from "../../../kafka/records/batch.ts";
import { RecordReader } from "../../../kafka/records/record-reader.ts";
import { assert, must } from "../../../lib/assert.ts";
import { Slots } from "../../../lib/async/slots.ts";
import { maxOf, sumOf } from "../../../lib/collections/lists.ts";
import { errorCode } from "../../../lib/error.ts";
import { readBounds, type Bounds } from "../cluster-reads.ts";
import { endPositionOf } from "../copies.ts";
import { HeldListWriter, readHeldList, type OffsetFilter } from "../format/held-lists.ts";
import { partitionDirectory, type PartitionCopy, type RecordFile } from "../format/manifest.ts";
import { batchesIn, DECOMPRESSED_BYTES_MAX, readRecordFile } from "../format/record-files.ts";
import { allFilesOf, bytesIn } from "../format/snapshots.ts";
import { orFailure } from "../save/attempts.ts";
import type { TopicConfigs } from "../save/configs.ts";
import { compareLastRecord } from "../save/compare-records.ts";
import type { SourcePartition } from "../save/copy-partition.ts";
import type { Store, Upkeep } from "../save/store.ts";
import { hasCompaction } from "../topic-configs.ts";
import type { Transfer } from "../transfer.ts";
import { dropDamagedSnapshot, reportFailure } from "./failures.ts";
import { deletedBefore, holdMissingValues, missingSpans } from "./holds.ts";
import type { PruningPlan } from "./plan.ts";
import { newKeyMap, Proof } from "./proof.ts";
import { mayHaveDeletedKeys, needsSnapshot, newestFiles, snapshotsToKeep } from "./snapshot-rules.ts";
import { changedMeanwhile, SurvivingOffsets } from "./surviving-offsets.ts";

interface Compacted extends SourcePartition {
  /** How long the source keeps a tombstone. */
  readonly tombstonesMs: number;
}

type Due = Compacted & { readonly sourceBytes: number };

interface SnapshotRun {
  readonly transfer: Transfer;
  readonly store: Store;
  /** The lanes take turns with one map, so that its limit is the run's. */
  readonly keys: KeyMap;
  readonly turns: Slots;
}

/** Gives a snapshot to each compacted partition that needs one. Returns whether it wrote any file. */
export async function takeSnapshots(
  transfer: Transfer,
  store: Store,
  { copies }: PruningPlan,
  { settings }: TopicConfigs,
  { keepMs, beforeSnapshots, admitSnapshot = () => true }: Upkeep,
): Promise<boolean> {
  const compacted = copies.flatMap(({ kind, copy: topic }): Compacted[] => {
    const { effective = {} } = settings.get(topic.name) ?? {};
    if (kind !== "obsolete-records" || !hasCompaction(effective)) return [];
    const tombstonesMs = Number(effective["delete.retention.ms"]);
    return topic.partitions.map((copy, partition) => {
      const directory = partitionDirectory(store.root, topic, partition);
      return { topic: topic.name, partition, directory, copy, leaderEpoch: undefined, tombstonesMs };
    });
  });
  const wanted = keepMs === undefined ? compacted.filter((source) => restoresDeletedKeys(transfer, source)) : compacted;
  const due = (await findDue(transfer, wanted)).filter(({ directory, copy }) =>
    admitSnapshot(directory, bytesIn(newestFiles(copy))),
  );
  if (due.length === 0) return false;
  await beforeSnapshots?.();
  const run = { transfer, store, keys: newKeyMap(transfer.host), turns: new Slots(1) };
  await transfer.inLanes(due, (source, channel) =>
    takeSnapshot(run, source, channel)
      .catch(dropDamagedSnapshot(transfer, source.directory, source.copy))
      .catch(reportFailure(transfer, `take a snapshot of ${partitionName(source)}`)),
  );
  // No pruning will remove the superseded ones.
  if (keepMs === undefined) for (const { copy } of due) copy.snapshots &&= snapshotsToKeep(copy, Infinity);
  return true;
}

function restoresDeletedKeys({ options }: Transfer, { copy }: Compacted): boolean {
  return options.feedsStandby !== true && mayHaveDeletedKeys(copy) && newestFiles(copy).length > 0;
}

async function findDue(transfer: Transfer, partitions: readonly Compacted[]): Promise<Due[]> {
  const { client } = transfer.admin;
  const unlisted = new Set<Compacted>();
  for (const source of partitions) if (await lacksHeldList(transfer, source)) unlisted.add(source);
  const isDue = (source: Compacted, bytes: number): boolean =>
    unlisted.has(source) || restoresDeletedKeys(transfer, source) || needsSnapshot(source.copy, bytes);
  const candidates = partitions.filter((source) => isDue(source, 0));
  const due: Due[] = [];
  for (const [leader, led] of Map.groupBy(candidates, (source) => String(client.partition(source)?.leader ?? -1))) {
    const replicas = await orFailure(replicasOn(client, Number(leader)));
    // For a user who may not see the sizes, all of the last snapshot counts as surplus, and so stands in for the size.
    const isHidden = errorCode(replicas) === "CLUSTER_AUTHORIZATION_FAILED";
    if (replicas instanceof Error && !isHidden) reportFailure(transfer, "read the sizes of compacted topics")(replicas);
    const logs = replicas instanceof Error ? [] : replicas.filter(({ isFuture }) => !isFuture);
    const sizes = new Map(logs.map((log) => [partitionName(log), log.bytes]));
    for (const source of led) {
      const sourceBytes = isHidden ? 0 : sizes.get(partitionName(source));
      if (sourceBytes !== undefined && isDue(source, sourceBytes)) due.push({ ...source, sourceBytes });
    }
  }
  return due;
}

/** A backup is whole without these lists. A downloaded copy has none, for example. */
async function lacksHeldList({ host }: Transfer, { directory, copy }: Compacted): Promise<boolean> {
  const { held } = missingSpans(copy);
  if (held === undefined || newestFiles(copy).length === 0) return false;
  return (await readHeldList(host.disk, directory, held)) === undefined;
}

/** The manifest names the snapshot only once it is complete. */
async function takeSnapshot(run: SnapshotRun, source: Due, channel: string): Promise<void> {
  const { transfer } = run;
  const { admin, options } = transfer;
  const { copy } = source;
  const proof = await compareAfterRelease(run, source, channel);
  const savesNothing = proof.dropped.size === 0;
  const generation = 1 + maxOf(allFilesOf(copy).map((file) => file.generation ?? 0));
  const isDropped = (index: number): boolean => proof.dropped.has(index);
  const files = savesNothing ? newestFiles(copy) : await writeSurvivors(run, source, generation, isDropped);
  const checksDeletions = copy.mayLackTombstones === true && options.feedsStandby !== true;
  const liveFiles =
    checksDeletions && proof.lost !== undefined
      ? await writeSurvivors(run, source, generation + 1, (index) => isDropped(index) || proof.isLost(index))
      : undefined;
  const { end: sourceEnd } = await stableBounds(transfer, source);
  const continuity = await compareLastRecord(admin.client, source, { channel, retryTimeoutMs: options.timeoutMs });
  if (sourceEnd < copy.next || continuity === "different") throw changedMeanwhile();
  await listHeldValues(transfer, source, proof);

  const { snapshots = [] } = copy;
  const takenMs = run.store.manifest.startedMs;
  const proven = snapshots.every((earlier) => earlier.proven);
  const end = { offset: must(copy.last, "the last batch").offset + 1, position: endPositionOf(copy) };
  if (!savesNothing) copy.snapshots = [...snapshots, { files, end, sourceEnd, takenMs, proven }];
  // With proof, it lacks no value that only a record behind the copy replaces. So the next run is not needed to use it.
  if (liveFiles !== undefined)
    copy.snapshots = [
      ...(copy.snapshots ?? []),
      { files: liveFiles, end, sourceEnd: proven ? copy.next : sourceEnd, takenMs, proven, withoutHeld: true },
    ];
  if (checksDeletions) copy.deletionsChecked = true;
  holdMissingValues(copy, proof.lost);
  copy.surplusBytes = Math.max(0, bytesIn(files) - source.sourceBytes);
}

async function listHeldValues({ host }: Transfer, { directory }: Compacted, proof: Proof): Promise<void> {
  if (proof.lost === undefined) return;
  const list = new HeldListWriter();
  await proof.visitLost((offset) => list.add(offset));
  await list.write(host.disk, directory, proof.lost);
}

/** Gives up the values that a release has covered, and none that have gone missing since they were reported. */
async function compareAfterRelease(run: SnapshotRun, source: Compacted, channel: string): Promise<Proof> {
  const compare = (isReleased?: OffsetFilter): Promise<Proof> => compareWithSource(run, source, channel, isReleased);
  const { released } = missingSpans(source.copy);
  if (released === undefined) return compare();
  const isListed = await readHeldList(run.transfer.host.disk, source.directory, released);
  if (isListed !== undefined) return compare(isListed);
  const bySpan = await compare((offset) => offset >= released.first && offset <= released.last);
  if (bySpan.givenUp <= released.offsets) return bySpan;
  run.transfer.notice(
    `${partitionName(source)} lacks more records than were released, and the backup has no list that tells them ` +
      "apart. So all of them are held again. This run writes such a list, which makes the next release final.",
  );
  return compare();
}

async function compareWithSource(
  { transfer, keys, turns }: SnapshotRun,
  source: Compacted,
  channel: string,
  isReleased: OffsetFilter | undefined,
): Promise<Proof> {
  const { host } = transfer;
  const { directory, copy, tombstonesMs } = source;
  const { start } = await stableBounds(transfer, source);
  const proof = new Proof(host, { directory, files: newestFiles(copy), start: deletedBefore(copy, start), isReleased });
  const survivors = new SurvivingOffsets(transfer, source, start, channel);
  const startMs = host.clock.monotonicMs();
  await proof.findMissing(async (first, last) => {
    // The next run recognizes the partition by its last batch.
    if (last === copy.last?.offset) return () => true;
    const offsets = await survivors.between(first, last);
    // By now, the source may have removed the tombstone of a value that this snapshot already has.
    const keepsTombstones = host.clock.monotonicMs() - startMs >= tombstonesMs;
    return (record) => offsets.has(record.offset) || (keepsTombstones && record.valueLength < 0);
  });
  await turns.run(() => proof.settle(keys, () => survivors.committedFrom(copy.next)));
  return proof;
}

async function stableBounds({ admin }: Transfer, source: SourcePartition): Promise<Bounds> {
  const bounds = must((await readBounds(admin, [source], { readCommitted: true }))[0], "the partition's offsets");
  if (bounds.code !== ErrorCode.NONE) throw brokerError("failed to find its end", bounds.code);
  return bounds;
}

/** Takes the records from the backup, so that a snapshot has none that an earlier one lacks, whichever replica leads. */
async function writeSurvivors(
  { transfer: { host }, store }: SnapshotRun,
  { directory, copy }: Compacted,
  generation: number,
  isDropped: (index: number) => boolean,
): Promise<RecordFile[]> {
  const written: PartitionCopy = { next: 0, complete: false, files: [] };
  const writer = store.writerFor(directory, written, generation);
  const reader = new RecordReader();
  let nextIndex = 0;
  const remainderOf = (batch: Buffer): Buffer | undefined => {
    let index = nextIndex;
    nextIndex += batchRecordCount(batch, 0);
    const filter = { keep: () => !isDropped(index++) };
    const { bytes, problem } = retainRecords(reader, batch, 0, batch.length, filter, DECOMPRESSED_BYTES_MAX);
    return problem === undefined ? bytes : batch;
  };
  try {
    for (const file of newestFiles(copy))
      for await (const chunk of readRecordFile(host, directory, file)) {
        const chunks: Buffer[] = [];
        for (const batch of batchesIn(chunk)) {
          const remainder = remainderOf(batch);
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
