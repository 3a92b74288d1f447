import {
  BATCH_HEADER_BYTES,
  BATCH_PREFIX_BYTES,
  batchBaseOffset,
  batchLastOffsetDelta,
  batchLeaderEpoch,
  batchRecordCount,
  setBatchOffsetAndEpoch,
} from "../../records/batch.ts";
import { segmentFileName } from "../files/names.ts";
import { TxnIndex } from "../indexes/txn-index.ts";
import type { LogContext } from "../log-context.ts";
import {
  OPEN_END,
  formatRanges,
  writeDamageFile,
  type Damage,
  type IdentifiedHole,
  type LostMarker,
  type OffsetRange,
} from "./damage-file.ts";
import { segmentFilesIn } from "./interrupted.ts";
import { MARKER_BYTES, identifyBatch, markersIn } from "./lost-markers.ts";
import { SegmentFiles, type Span } from "./segment-files.ts";
import { Survey, type Batch, type Cut, type SalvageOptions } from "./survey.ts";

/**
 * Removes the corrupt bytes from a log's files and keeps every valid batch, so that what is lost becomes a gap in the
 * offsets. Records those holes first, and copies the bytes aside unless they are only a torn tail: an incomplete write
 * with no valid batch after it, above everything known to be flushed or committed. A batch whose only fault is a base
 * offset or leader epoch that its neighbours determine is corrected instead.
 */
export async function salvage(context: LogContext, options: SalvageOptions): Promise<Damage> {
  const { directory, missing } = options;
  const files = new SegmentFiles(context.disk, directory);
  const segments = await files.from(options.damage.recoverFrom);
  const survey = new Survey(options, segments[0]?.baseOffset ?? options.startOffset);
  for (const [index, segment] of segments.entries()) {
    const file = await context.disk.open(segment.path, "read");
    try {
      await survey.scan(file, segment, segments[index + 1]?.baseOffset);
    } finally {
      await file.close();
    }
  }
  const { holes, cuts, corrected, emptied } = survey.finish(segments);
  const identified = [...(options.damage.identified ?? [])];
  for (const hole of holes) {
    const markers = await lostMarkers(context, options, hole, survey.cutsOf(hole));
    if (markers === undefined && markersIn(options.damage, hole) !== undefined) continue;
    const indexed = await indexedAborts(context, directory, hole);
    // The index overrules a marker's bytes, whose type may be what is damaged.
    const others = markers?.filter((one) => !indexed.markers.some(({ producerId }) => producerId === one.producerId));
    identified.push(others ? { ...hole, markers: [...indexed.markers, ...others], isComplete: true } : indexed);
  }
  const damage = { ...options.damage, holes, epochs: survey.epochs.entries, ...(identified[0] && { identified }) };
  await writeDamageFile(context.disk, directory, { damage, missing });
  const keptIn: string[] = [];
  for (const segment of segments.toReversed()) {
    for (const batch of corrected) if (batch.segment === segment) await correct(context, batch);
    const own = cuts.filter((cut) => cut.segment === segment);
    for (const cut of own) if (!cut.torn) keptIn.push(await files.setAside(segment, cut, context.clock.wallMs()));
    if (emptied.includes(segment)) await files.remove(segment);
    else if (own.length > 0) await files.rewrite(segment, spansAround(own, segment.sizeBytes));
  }
  const fields = { log: directory, bytesCut: cuts.reduce((sum, cut) => sum + cut.end - cut.start, 0) };
  if (keptIn.length > 0 || (holes.length > 0 && options.damage.holes.length === 0))
    context.log.error("Found damage in a log; this replica is out of service until it is repaired", {
      ...fields,
      lostOffsets: formatRanges(holes),
      keptIn,
    });
  else if (cuts.length > 0) context.log.warn("Truncated log at an incomplete write", fields);
  return damage;
}

/** The transaction markers among a hole's batches. Undefined unless the cuts account for every offset. */
async function lostMarkers(
  { disk }: LogContext,
  { damage, compacted }: SalvageOptions,
  hole: OffsetRange,
  cuts: readonly Cut[],
): Promise<LostMarker[] | undefined> {
  const markers: LostMarker[] = [];
  // Either field may be the damaged one.
  const counts = { offsets: 0, records: 0 };
  for (const { segment, start, end, isOneBatch } of cuts) {
    if (!isOneBatch || end - start < BATCH_HEADER_BYTES) return undefined;
    const bytes = Buffer.alloc(Math.min(end - start, MARKER_BYTES));
    const file = await disk.open(segment.path, "read");
    try {
      await file.read(bytes, start);
    } finally {
      await file.close();
    }
    const found = end - start === MARKER_BYTES ? identifyBatch(bytes) : "data";
    if (found === undefined) return undefined;
    if (found !== "data") markers.push(found);
    counts.offsets += batchLastOffsetDelta(bytes, 0) + 1;
    counts.records += batchRecordCount(bytes, 0);
  }
  const isCovered = (count: number): boolean =>
    hole.to === OPEN_END ? hole.from + count >= damage.knownOffset : compacted || hole.from + count === hole.to;
  return cuts.length > 0 && (isCovered(counts.offsets) || isCovered(counts.records)) ? markers : undefined;
}

async function indexedAborts({ disk }: LogContext, directory: string, hole: OffsetRange): Promise<IdentifiedHole> {
  const indexes = segmentFilesIn(await disk.readDirectory(directory)).filter(
    ({ kind, stage, offset }) => kind === "txnindex" && stage === "live" && offset < hole.to,
  );
  const markers: LostMarker[] = [];
  for (const [index, { offset }] of indexes.entries()) {
    if ((indexes[index + 1]?.offset ?? OPEN_END) <= hole.from) continue;
    const txns = new TxnIndex(await disk.readFile(`${directory}/${segmentFileName(offset, "txnindex")}`));
    for (let slot = 0; slot < txns.table.count; slot++) {
      const { producerId, firstOffset, lastOffset } = txns.entry(slot);
      const isValid = Number.isSafeInteger(producerId) && producerId >= 0;
      if (isValid && firstOffset < hole.from && lastOffset >= hole.from && lastOffset < hole.to)
        markers.push({ producerId, committed: false });
    }
  }
  return { ...hole, markers, isComplete: markers.length === hole.to - hole.from };
}

/** Overwrites the header in place. If a crash tears that write, the checksum still holds and the next scan repeats it. */
async function correct({ disk, log }: LogContext, { segment, start, baseOffset, leaderEpoch }: Batch): Promise<void> {
  const file = await disk.open(segment.path, "update");
  try {
    const header = Buffer.alloc(BATCH_PREFIX_BYTES);
    await file.read(header, start);
    const found = { baseOffset: batchBaseOffset(header, 0), leaderEpoch: batchLeaderEpoch(header, 0) };
    setBatchOffsetAndEpoch(header, 0, baseOffset, leaderEpoch);
    await file.write([header], start);
    await file.sync();
    log.warn("Corrected the header of a batch; no records were lost", {
      file: segment.path,
      position: start,
      baseOffset,
      leaderEpoch,
      found,
    });
  } finally {
    await file.close();
  }
}

function spansAround(cuts: readonly Span[], sizeBytes: number): Span[] {
  return [...cuts, { start: sizeBytes }].map(({ start }, index) => ({ start: cuts[index - 1]?.end ?? 0, end: start }));
}
