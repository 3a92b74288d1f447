import { readFetched, type ConsumedRecord } from "../../../kafka/client/fetch/fetched-batches.ts";
import { isClosedByRestore } from "../../../kafka/marks/marks.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { gapStartOf } from "../../../kafka/records/gap-marker.ts";
import type { LossFacts } from "../../../kafka/znodes/loss-orders.ts";
import { must } from "../../../lib/assert.ts";
import { partitionDirectory } from "../../backup/format/manifest.ts";
import { isSameRecord } from "../../backup/save/compare-records.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { earlierRestoreOf, type EarlierRestore } from "../../writer/loss-records.ts";
import { sourceOf, type StoredRange } from "../../writer/sources.ts";
import { layoutOf, type Layout } from "../plan/layout.ts";
import type { FoundTopic, UsedPartition } from "../plan/survey.ts";
import type { RestoreOptions, SelectedTopic, Selection } from "../select/selection.ts";
import { fetchBatch } from "./fetches.ts";

/** Recognizes what an earlier run has written at the original offsets. Its topics keep no mark once they are open. */

type Held = Pick<UsedPartition, "start" | "end"> & TopicPartition;

/**
 * Whether a closed topic has nothing but selected records, or an open one has got all of them.
 * `mayBePruned`: whether the backup may have pruned its first records since it got them.
 */
export async function holdsSelection(
  transfer: Transfer,
  selection: Selection & { readonly isSource: boolean; readonly losses: LossFacts | undefined },
  topic: SelectedTopic,
  found: Pick<FoundTopic, "overrides" | "used">,
  { mayBePruned } = { mayBePruned: true },
): Promise<boolean> {
  const { options, isSource, losses } = selection;
  const isClosed = isClosedByRestore(found.overrides);
  const layouts = layoutOf(topic);
  const used = new Map(found.used.map((one) => [one.partition, one]));
  const mayBeOriginal = isSource && options.newName === undefined;
  const holds = async (partition: number, layout: Layout, channel: string): Promise<boolean> => {
    const held = { start: 0, end: 0, ...used.get(partition), topic: topic.name, partition };
    if (!isClosed && !hasWantedStart(held, layout, options)) return false;
    const gapStart = await findGapStart(transfer, held, layout, channel);
    if (gapStart !== undefined) {
      const behindGap = await readStored(transfer, held, layout.ranges, gapStart);
      const canGoOn = isClosed && behindGap !== undefined && behindGap.offset >= held.end;
      if (gapStart > layout.end || (behindGap !== undefined && !canGoOn)) return false;
    } else if (isClosed) {
      if (held.end > layout.end) return false;
    } else {
      const earlier = earlierRestoreOf(transfer.admin, losses, held);
      const isCut = topic.partitions[partition]?.cutOffset !== undefined;
      if (!wasFilled(held, layout, earlier, { mayBeOriginal, isCut })) return false;
    }
    return beginsAlike(transfer, held, layout, topic.withoutSnapshots ?? topic, { channel, mayBePruned });
  };
  let all = found.used.every(({ partition }) => partition < layouts.length);
  await transfer.inLanes([...layouts.entries()], async ([partition, layout], channel) => {
    if (all && !(await holds(partition, layout, channel))) all = false;
  });
  return all;
}

/** For an open partition without a gap's marker. The applications' records may follow the restored ones at once. */
function wasFilled(
  held: Held,
  { end }: Layout,
  earlier: EarlierRestore | undefined,
  { mayBeOriginal, isCut }: { readonly mayBeOriginal: boolean; readonly isCut: boolean },
): boolean {
  if (earlier?.loss !== undefined) return earlier.loss.from === end;
  if (earlier === undefined) return !mayBeOriginal && held.end === end;
  return held.end === end || held.start > end || (held.end > end && !isCut);
}

/** An open topic cannot get earlier records, and a restore deletes none. */
function hasWantedStart(held: Held, { start }: Layout, { skipDeleted, keepRecords }: RestoreOptions): boolean {
  const needsAll = skipDeleted === false || keepRecords === true;
  return needsAll ? held.start === start : held.start >= start;
}

/** Undefined unless the marker of a gap is the first batch behind the selected records, or else the partition's last one. */
async function findGapStart(
  transfer: Transfer,
  held: Held,
  { end }: Layout,
  channel: string,
): Promise<number | undefined> {
  const batch = await fetchHeld(transfer, held, Math.max(held.start, Math.min(end, held.end - 1)), channel);
  return batch && gapStartOf(batch, 0, batch.length);
}

/** Whether the partition's first record is the backup's, as far as both still have it. */
async function beginsAlike(
  transfer: Transfer,
  held: Held,
  { ranges, end }: Layout,
  { copy }: SelectedTopic,
  { channel, mayBePruned }: { readonly channel: string; readonly mayBePruned: boolean },
): Promise<boolean> {
  const first = firstRecordOf(held, await fetchHeld(transfer, held, held.start, channel), held.start);
  if (first === undefined || first.offset >= end) return true;
  const { files, next, prunedRecords = 0 } = must(copy.partitions[held.partition], "the partition's copy");
  if (mayBePruned && prunedRecords > 0 && first.offset < (files[0]?.offset ?? next)) return true;
  const directory = partitionDirectory(transfer.options.directory, copy, held.partition);
  const withDeleted = [{ directory, files, start: 0, end: next }];
  const stored = await readStored(
    transfer,
    held,
    first.offset < (ranges[0]?.end ?? end) ? withDeleted : ranges,
    first.offset,
  );
  return stored?.offset === first.offset && isSameRecord(stored, first);
}

/** The first stored record at or behind the offset. */
async function readStored(
  { host }: Transfer,
  at: TopicPartition,
  ranges: readonly StoredRange[],
  offset: number,
): Promise<ConsumedRecord | undefined> {
  const batches = await sourceOf(host, ranges).read(offset, 0);
  const record = firstRecordOf(at, batches && Buffer.from(batches), offset);
  if (batches !== undefined) host.buffers.release(batches);
  return record;
}

async function fetchHeld(
  { admin }: Transfer,
  held: Held,
  offset: number,
  channel: string,
): Promise<Buffer | undefined> {
  return held.start === held.end ? undefined : fetchBatch(admin, held, offset, channel);
}

function firstRecordOf(
  { topic, partition }: TopicPartition,
  bytes: Buffer | undefined,
  from: number,
): ConsumedRecord | undefined {
  return bytes && readFetched({ topic, partition, bytes, from, aborted: undefined }).records[0];
}
