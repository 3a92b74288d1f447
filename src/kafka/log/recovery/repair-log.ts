import { replaceTextFile } from "../../../host/durable-file.ts";
import { assertNever, must } from "../../../lib/assert.ts";
import { batchBaseOffset, batchLastOffset } from "../../records/batch.ts";
import { formatLeaderEpochs, readLeaderEpochs } from "../files/checkpoint.ts";
import { LEADER_EPOCH_FILE } from "../files/names.ts";
import type { LogContext } from "../log-context.ts";
import { scanBatches } from "../segments/scan.ts";
import { OPEN_END, markSuspect, readDamageFile, writeDamageFile, type OffsetRange } from "./damage-file.ts";
import { SegmentFiles, type Span, type StoredSegment } from "./segment-files.ts";

const WINDOW_BYTES = 256 * 1024;

/** One step of a repair. */
export type LogRepair =
  /** Scan for damage from the segment with this offset on. */
  | { readonly kind: "check"; readonly from: number }
  /** The log was just created in place of one that has vanished. */
  | { readonly kind: "vanished" }
  /** The log is intact, but another replica may have committed records after its end. */
  | { readonly kind: "outdated" }
  /** Insert batches from another replica: for each hole that gets any, single batches in ascending order. */
  | { readonly kind: "fill"; readonly fills: readonly (readonly Buffer[])[] }
  /** End the repair. The log is truncated at `cutAt`, and the holes below that stay as gaps. */
  | { readonly kind: "end"; readonly cutAt: number };

/** Applies the step to the files of a closed log that ends at `endOffset`. After a crash it can be applied again. */
export async function repairLog(
  context: LogContext,
  log: { readonly directory: string; readonly endOffset: number },
  repair: LogRepair,
): Promise<void> {
  const files = new SegmentFiles(context.disk, log.directory);
  switch (repair.kind) {
    case "check":
      await markSuspect(context.disk, log.directory, repair.from, log.endOffset);
      return;
    case "vanished": {
      const damage = { recoverFrom: 0, knownOffset: 0, holes: [{ from: 0, to: OPEN_END }], epochs: [] };
      return writeDamageFile(context.disk, log.directory, { damage, missing: [] });
    }
    case "outdated": {
      const { directory, endOffset } = log;
      await markSuspect(context.disk, directory, endOffset, 0, [{ from: endOffset, to: OPEN_END }]);
      return;
    }
    case "fill":
      for (const batches of repair.fills) await fill(files, batches);
      return;
    case "end":
      return end(context, files, repair.cutAt < log.endOffset ? repair.cutAt : undefined);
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
  for (const [index, segment] of segments.entries()) {
    // Retention may have deleted the segment in which the hole began. The next segment then takes its batches too.
    const from = index === 0 ? 0 : segment.baseOffset;
    const to = segments[index + 1]?.baseOffset ?? OPEN_END;
    const own = batches.filter((batch) => batchLastOffset(batch, 0) >= from && batchLastOffset(batch, 0) < to);
    if (own[0] === undefined) continue;
    const baseOffset = batchBaseOffset(own[0], 0);
    const position = await positionOf(files, segment, baseOffset);
    const before: Span = { start: 0, end: position };
    const after: Span = { start: position, end: segment.sizeBytes };
    // A segment of their own saves copying this one, and keeps it within its size limit.
    if (baseOffset < segment.baseOffset || (position > 0 && position === segment.sizeBytes))
      await files.rewrite(files.empty(baseOffset), [Buffer.concat(own)]);
    else await files.rewrite(segment, [before, Buffer.concat(own), after]);
  }
}

async function end(context: LogContext, files: SegmentFiles, cutAt: number | undefined): Promise<void> {
  const { disk, directory } = files;
  const { damage, missing } = await readDamageFile(disk, directory);
  if (damage === undefined) return;
  const gaps: OffsetRange[] = [...missing, ...damage.holes].filter(({ to }) => to < OPEN_END && to <= (cutAt ?? to));
  if (cutAt === undefined) return writeDamageFile(disk, directory, { damage: undefined, missing: gaps });
  const keptIn: string[] = [];
  for (const [index, segment] of [...(await files.from(cutAt)).entries()].toReversed()) {
    const start = await positionOf(files, segment, cutAt);
    const rest = { start, end: segment.sizeBytes };
    if (start < rest.end) keptIn.push(await files.setAside(segment, rest, context.clock.wallMs()));
    await (index === 0 ? files.rewrite(segment, [{ start: 0, end: start }]) : files.remove(segment));
  }
  context.log.warn("Truncated log at the damage; no replica confirms the records after it", {
    log: directory,
    endOffset: cutAt,
    keptIn,
  });
  // The indexes are still to be rebuilt, so the next load ends the repair.
  await writeDamageFile(disk, directory, { damage: { ...damage, knownOffset: 0, holes: [] }, missing: gaps });
}

/** The position of the first batch that ends at or above `offset`, or the segment's size. */
async function positionOf({ disk }: SegmentFiles, segment: StoredSegment, offset: number): Promise<number> {
  const file = await disk.open(segment.path, "read");
  try {
    const options = { bodies: "none", windowBytes: WINDOW_BYTES } as const;
    const scan = await scanBatches(file, 0, segment.sizeBytes, options, (buffer, at) => {
      return batchLastOffset(buffer, at) >= offset;
    });
    return scan.position;
  } finally {
    await file.close();
  }
}
