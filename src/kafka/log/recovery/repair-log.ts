import { replaceTextFile } from "../../../host/durable-file.ts";
import { assertNever, must } from "../../../lib/assert.ts";
import { batchBaseOffset, batchLastOffset } from "../../records/batch.ts";
import { formatLeaderEpochs, readLeaderEpochs } from "../files/checkpoint.ts";
import { LEADER_EPOCH_FILE } from "../files/names.ts";
import { fitsSegment } from "../indexes/offset-index.ts";
import type { LogConfig } from "../log-config.ts";
import type { LogContext } from "../log-context.ts";
import { scanBatches } from "../segments/scan.ts";
import { OPEN_END, markSuspect, readDamageFile, writeDamageFile, type OffsetRange } from "./damage-file.ts";
import { markersIn, replacementMarkers } from "./lost-markers.ts";
import { SegmentFiles, type Span, type StoredSegment } from "./segment-files.ts";

const WINDOW_BYTES = 256 * 1024;

/** One step of a repair. */
export type LogRepair =
  /** Scan for damage from the segment with this offset on. */
  | { readonly kind: "check"; readonly from: number }
  /** Another replica may have committed records after the end: the log is an old copy, or replaces a vanished one. */
  | { readonly kind: "outdated" }
  /** Insert batches from another replica: for each hole that gets any, single batches in ascending order. */
  | { readonly kind: "fill"; readonly fills: readonly (readonly Buffer[])[] }
  /** End the repair. The log is truncated at `cutAt`, and the holes below that stay as gaps. */
  | EndOfRepair;

interface EndOfRepair {
  readonly kind: "end";
  readonly cutAt: number;
  readonly lastInSync?: LastInSync;
  /** The holes that another replica has too, with the same records after them. */
  readonly shared?: readonly OffsetRange[];
}

/** The partition goes on from the end of this log, instead of from another replica's. */
interface LastInSync {
  readonly leaderEpoch: number;
  /** Records after the end may have been committed. */
  readonly isEndLost: boolean;
}

/** Applies the step to the files of a closed log that ends at `endOffset`. After a crash it can be applied again. */
export async function repairLog(
  context: LogContext,
  log: { readonly directory: string; readonly endOffset: number; readonly config: Pick<LogConfig, "cleanupPolicy"> },
  repair: LogRepair,
): Promise<void> {
  const files = new SegmentFiles(context.disk, log.directory);
  switch (repair.kind) {
    case "check":
      await markSuspect(context.disk, log.directory, repair.from, log.endOffset);
      return;
    case "outdated": {
      const { directory, endOffset } = log;
      const { damage, missing } = await readDamageFile(context.disk, directory);
      const holes = [...(damage?.holes ?? []), { from: endOffset, to: OPEN_END }];
      const suspected = { recoverFrom: endOffset, knownOffset: 0, epochs: [], isUnproven: true };
      return writeDamageFile(context.disk, directory, { damage: { ...(damage ?? suspected), holes }, missing });
    }
    case "fill":
      for (const batches of repair.fills) await fill(files, batches);
      return;
    case "end":
      return end(context, files, {
        cutAt: repair.cutAt < log.endOffset ? repair.cutAt : undefined,
        lastInSync: repair.lastInSync,
        cleaned: log.config.cleanupPolicy.includes("compact") ? (repair.shared ?? []) : [],
      });
    default:
      return assertNever(repair);
  }
}

async function fill(files: SegmentFiles, batches: readonly Buffer[]): Promise<void> {
  const firstOffset = batchBaseOffset(must(batches[0], "a batch"), 0);
  // Recovery learns the later epochs from the batches again, including one that starts in the hole.
  const epochs = await readLeaderEpochs(files.disk, files.directory);
  epochs.truncateFromEnd(firstOffset);
  await replaceTextFile(files.disk, files.directory, LEADER_EPOCH_FILE, formatLeaderEpochs(epochs.entries));
  const segments = await files.from(firstOffset);
  // Retention may have deleted the segment in which the hole began, or the log may start inside the first batch.
  if (segments[0] !== undefined && firstOffset < segments[0].baseOffset)
    segments[0] = await files.rebase(segments[0], firstOffset);
  for (const [index, segment] of segments.entries()) {
    const from = segment.baseOffset;
    const to = segments[index + 1]?.baseOffset ?? OPEN_END;
    const own = batches.filter((batch) => batchLastOffset(batch, 0) >= from && batchLastOffset(batch, 0) < to);
    if (own[0] === undefined) continue;
    const baseOffset = batchBaseOffset(own[0], 0);
    const lastOffset = batchLastOffset(own.at(-1) ?? own[0], 0);
    const { position, endOffset } = await locate(files, segment, baseOffset);
    const before: Span = { start: 0, end: position };
    const after: Span = { start: position, end: segment.sizeBytes };
    // A segment of their own saves copying this one, and keeps it within its size limit.
    if (position > 0 && position === segment.sizeBytes)
      await files.rewrite(files.empty(fitsSegment(endOffset, lastOffset) ? endOffset : baseOffset), [
        Buffer.concat(own),
      ]);
    else await files.rewrite(segment, [before, Buffer.concat(own), after]);
  }
}

interface EndOptions {
  readonly cutAt: number | undefined;
  readonly lastInSync: LastInSync | undefined;
  /** The holes that compaction explains, unless a marker is known to have been in them. */
  readonly cleaned: readonly OffsetRange[];
}

async function end(
  context: LogContext,
  files: SegmentFiles,
  { cutAt, lastInSync, cleaned }: EndOptions,
): Promise<void> {
  const { disk, directory } = files;
  const { damage, missing } = await readDamageFile(disk, directory);
  if (damage === undefined) return;
  const isKept = ({ to }: OffsetRange): boolean => to < OPEN_END && to <= (cutAt ?? to);
  const endsLog = (hole: OffsetRange): boolean =>
    cutAt === undefined &&
    lastInSync !== undefined &&
    (lastInSync.isEndLost || markersIn(damage, hole)?.markers[0] !== undefined);
  // A transaction may span such a gap, and be committed after it.
  const isCleaned = (hole: OffsetRange): boolean =>
    cleaned.some(({ from, to }) => from === hole.from && to === hole.to) && !markersIn(damage, hole)?.markers[0];
  const holes = damage.holes.filter((hole) => (isKept(hole) || endsLog(hole)) && !isCleaned(hole));
  const markers = await replacementMarkers(context, files, {
    damage,
    holes,
    leaderEpoch: lastInSync?.leaderEpoch ?? 0,
  });
  for (const batches of markers) await fill(files, batches);
  if (cutAt !== undefined) await truncate(context, files, cutAt);
  const gaps = [...missing, ...damage.holes].filter(isKept);
  // If the files have changed, their indexes are still to be rebuilt, so the next load ends the repair.
  const rest = cutAt === undefined && markers.length === 0 ? undefined : { ...damage, knownOffset: 0, holes: [] };
  await writeDamageFile(disk, directory, { damage: rest, missing: gaps });
  // An empty segment stood in for the lost start of the log. Its age would hold back retention.
  const [first, second] = await files.from(0);
  if (first?.sizeBytes === 0 && gaps.some(({ from, to }) => from <= first.baseOffset && to === second?.baseOffset))
    await files.remove(first);
}

async function truncate(context: LogContext, files: SegmentFiles, cutAt: number): Promise<void> {
  const keptIn: string[] = [];
  for (const [index, segment] of [...(await files.from(cutAt)).entries()].toReversed()) {
    const { position: start } = await locate(files, segment, cutAt);
    const rest = { start, end: segment.sizeBytes };
    if (start < rest.end) keptIn.push(await files.setAside(segment, rest, context.clock.wallMs()));
    await (index === 0 ? files.rewrite(segment, [{ start: 0, end: start }]) : files.remove(segment));
  }
  context.log.warn("Truncated log at the damage; no replica confirms the records after it", {
    log: files.directory,
    endOffset: cutAt,
    keptIn,
  });
}

/** The position of the first batch that ends at or above `offset`, or the segment's size; and the end of those before. */
async function locate(
  { disk }: SegmentFiles,
  segment: StoredSegment,
  offset: number,
): Promise<{ position: number; endOffset: number }> {
  let endOffset = segment.baseOffset;
  const file = await disk.open(segment.path, "read");
  try {
    const options = { bodies: "none", windowBytes: WINDOW_BYTES } as const;
    const scan = await scanBatches(file, 0, segment.sizeBytes, options, (buffer, at) => {
      if (batchLastOffset(buffer, at) >= offset) return true;
      endOffset = batchLastOffset(buffer, at) + 1;
      return false;
    });
    return { position: scan.position, endOffset };
  } finally {
    await file.close();
  }
}
