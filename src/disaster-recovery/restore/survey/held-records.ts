import type { ConsumedRecord } from "../../../kafka/client/fetch/fetched-batches.ts";
import { isClosedByRestore } from "../../../kafka/marks/marks.ts";
import type { TopicPartition } from "../../../kafka/protocol/topic-partition.ts";
import { gapStartOf } from "../../../kafka/records/gap-marker.ts";
import type { LossFacts } from "../../../kafka/znodes/loss-orders.ts";
import { must } from "../../../lib/assert.ts";
import { fetchBatch } from "../../backup/cluster-reads.ts";
import { partitionDirectory } from "../../backup/format/manifest.ts";
import { isSameRecord, recordsOf } from "../../backup/save/compare-records.ts";
import type { Transfer } from "../../backup/transfer.ts";
import { earlierRestoreOf, type EarlierRestore } from "../../writer/loss-records.ts";
import { joinedSource, StoredSource, type StoredRange } from "../../writer/sources.ts";
import { layoutOf, type Layout } from "../plan/layout.ts";
import type { FoundTopic, UsedPartition } from "../plan/survey.ts";
import type { RestoreOptions, SelectedTopic } from "../select/selection.ts";

/** Recognizes what an earlier run has written at the original offsets. Its topics keep no mark once they are open. */

/** A partition of the cluster, and what a restore would write to it. */
interface Held extends TopicPartition, Pick<UsedPartition, "start" | "end"> {
  readonly layout: Layout;
  readonly channel: string;
}

interface Circumstances {
  readonly options: RestoreOptions;
  /** Whether the backup may have pruned the topic's first records since the topic got them. */
  readonly mayBePruned: boolean;
  /** These two matter only for an open topic. */
  readonly isSource?: boolean;
  readonly losses?: LossFacts | undefined;
}

/** Whether a closed topic has nothing but selected records, or an open one has got all of them. */
export async function holdsSelection(
  transfer: Transfer,
  topic: SelectedTopic,
  found: Pick<FoundTopic, "overrides"> & { readonly used: readonly Omit<UsedPartition, "writer">[] },
  { options, isSource = false, losses, mayBePruned }: Circumstances,
): Promise<boolean> {
  const isClosed = isClosedByRestore(found.overrides);
  const layouts = layoutOf(topic);
  const used = new Map(found.used.map((one) => [one.partition, one]));
  const mayBeOriginal = isSource && options.newName === undefined;
  const holds = async (partition: number, layout: Layout, channel: string): Promise<boolean> => {
    const held = { start: 0, end: 0, ...used.get(partition), topic: topic.name, partition, layout, channel };
    if (!isClosed && !hasWantedStart(held, options)) return false;
    const gapStart = await findGapStart(transfer, held);
    if (gapStart !== undefined) {
      const behindGap = await readStored(transfer, held, layout.ranges, gapStart);
      const canGoOn = isClosed && behindGap !== undefined && behindGap.offset >= held.end;
      if (gapStart > layout.end || (behindGap !== undefined && !canGoOn)) return false;
    } else if (isClosed) {
      if (held.end > layout.end) return false;
    } else {
      const earlier = earlierRestoreOf(transfer.admin, losses, held);
      const isCut = topic.partitions[partition]?.cutOffset !== undefined;
      if (!wasFilled(held, earlier, { mayBeOriginal, isCut })) return false;
    }
    return beginsAlike(transfer, held, topic.withoutSnapshots ?? topic, mayBePruned);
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
  earlier: EarlierRestore | undefined,
  { mayBeOriginal, isCut }: { readonly mayBeOriginal: boolean; readonly isCut: boolean },
): boolean {
  const { end } = held.layout;
  if (earlier?.loss !== undefined) return earlier.loss.from === end;
  if (earlier === undefined) return !mayBeOriginal && held.end === end;
  return held.end === end || held.start > end || (held.end > end && !isCut);
}

/** An open topic cannot get earlier records, and a restore deletes none. */
function hasWantedStart({ start, layout }: Held, { skipDeleted, keepRecords }: RestoreOptions): boolean {
  const needsAll = skipDeleted === false || keepRecords === true;
  return needsAll ? start === layout.start : start >= layout.start;
}

/** Undefined unless the marker of a gap is the first batch behind the selected records, or else the partition's last one. */
async function findGapStart(transfer: Transfer, held: Held): Promise<number | undefined> {
  const batch = await fetchHeld(transfer, held, Math.max(held.start, Math.min(held.layout.end, held.end - 1)));
  return batch && gapStartOf(batch, 0, batch.length);
}

/** Whether the partition's first record is the backup's, as far as both still have it. */
async function beginsAlike(
  transfer: Transfer,
  held: Held,
  { directory: root, copy }: SelectedTopic,
  mayBePruned: boolean,
): Promise<boolean> {
  const { ranges, end } = held.layout;
  const batch = await fetchHeld(transfer, held, held.start);
  const first = batch && recordsOf(held, batch, held.start)[0];
  if (first === undefined || first.offset >= end) return true;
  const { files, next, prunedRecords = 0 } = must(copy.partitions[held.partition], "the partition's copy");
  if (mayBePruned && prunedRecords > 0 && first.offset < (files[0]?.offset ?? next)) return true;
  const directory = partitionDirectory(root, copy, held.partition);
  const searched = first.offset < (ranges[0]?.end ?? end) ? [{ directory, files, start: 0, end: next }] : ranges;
  const stored = await readStored(transfer, held, searched, first.offset);
  return stored?.offset === first.offset && isSameRecord(stored, first);
}

/** The first stored record at or behind the offset. */
async function readStored(
  { host }: Transfer,
  at: TopicPartition,
  ranges: readonly StoredRange[],
  offset: number,
): Promise<ConsumedRecord | undefined> {
  const batches = await joinedSource(ranges.map((range) => new StoredSource(host, range))).read(offset, 0);
  const record = batches && recordsOf(at, Buffer.from(batches), offset)[0];
  if (batches !== undefined) host.buffers.release(batches);
  return record;
}

async function fetchHeld({ admin }: Transfer, held: Held, offset: number): Promise<Buffer | undefined> {
  return held.start === held.end ? undefined : fetchBatch(admin.client, held, offset, { channel: held.channel });
}
