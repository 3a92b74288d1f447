import { isDiskFull } from "../../../lib/error.ts";
import { NO_TIMESTAMP, BATCH_PREFIX_BYTES, batchLastOffset, batchMaxTimestamp } from "../../records/batch.ts";
import { DamagedIndex } from "../indexes/index-file.ts";
import { fitsSegment, OffsetIndex } from "../indexes/offset-index.ts";
import { TimeIndex, type TimeEntry } from "../indexes/time-index.ts";
import type { LogState } from "../log-state.ts";
import { BatchChecker } from "../recovery/batch-checker.ts";
import { scanBatches } from "../segments/scan.ts";
import { SegmentGone, type Segment } from "../segments/segment.ts";

const WINDOW_BYTES = 256 * 1024;

type Pace = (bytes: number) => Promise<void>;

/** With "needsRepair", more than those indexes is damaged. With "changed", the log was truncated or closed, or the segment deleted. */
export type IndexRebuild = "rebuilt" | "needsRepair" | "changed" | "diskFull";

/** Replaces a segment's offset and time index while the log serves. An active segment is rolled first. */
export async function rebuildIndexes(log: LogState, baseOffset: number, pace: Pace): Promise<IndexRebuild> {
  const { access, appender } = log;
  while (access.busy !== undefined) await access.busy;
  const { truncations } = log;
  const segment = appender.segments.floor(baseOffset);
  if (segment?.baseOffset !== baseOffset) return "changed";
  const checkUnchanged = (): void => {
    const isSame = truncations === log.truncations && segment.stage !== "deleted";
    if (!isSame || !access.isOpen || log.isReplaced) throw new SegmentGone();
  };
  const outcome = await access.guarded(async () => {
    checkUnchanged();
    if (segment.active && segment.sizeBytes === 0) return "needsRepair";
    if (segment.active) appender.roll(log.endOffset);
    await log.flush(appender.segments.active.baseOffset);
    const built = await buildIndexes(log, segment, (bytes) => pace(bytes).then(checkUnchanged));
    return access.swap(async () => {
      checkUnchanged();
      if (built === undefined) return "needsRepair";
      try {
        await segment.replaceIndexes(built.offsets, built.times);
        return "rebuilt";
      } catch (thrown) {
        if (isDiskFull(thrown)) return "diskFull";
        throw thrown;
      }
    });
  });
  return outcome ?? "changed";
}

/** Returns the contents of the files, or undefined if a batch or the transaction index is damaged. */
async function buildIndexes(
  log: LogState,
  segment: Segment,
  pace: Pace,
): Promise<{ offsets: Buffer; times: Buffer } | undefined> {
  const { baseOffset, sizeBytes } = segment;
  const { segmentIndexBytes, indexIntervalBytes } = log.appender.config;
  const offsets = new OffsetIndex(baseOffset, segmentIndexBytes, Buffer.alloc(0));
  const times = new TimeIndex(baseOffset, segmentIndexBytes, Buffer.alloc(0));
  const checker = new BatchChecker(log.checked, segment);
  let max: TimeEntry = { timestamp: NO_TIMESTAMP, offset: baseOffset };
  const visit = (buffer: Buffer, at: number, size: number, position: number): boolean => {
    const [offset, timestamp] = [batchLastOffset(buffer, at), batchMaxTimestamp(buffer, at)];
    if (!checker.accepts(buffer, at, size) || !fitsSegment(baseOffset, offset)) return true;
    if (timestamp > max.timestamp) max = { timestamp, offset };
    if (position - offsets.lastPosition > indexIntervalBytes && !offsets.isFull && !times.isFull) {
      offsets.append(offset, position);
      times.append(max.timestamp, max.offset);
    }
    return false;
  };
  const beforeRead = async (bytes: number): Promise<void> => {
    await pace(bytes);
    await checker.readAhead(Math.ceil(bytes / BATCH_PREFIX_BYTES));
  };
  const options = { bodies: "all", windowBytes: WINDOW_BYTES, pace: beforeRead } as const;
  try {
    const scan = await segment.useFile((file) => scanBatches(file, 0, sizeBytes, options, visit));
    if (scan.reason !== "end" || !checker.acceptsEnd()) return undefined;
  } catch (thrown) {
    if (thrown instanceof DamagedIndex) return undefined;
    throw thrown;
  }
  times.append(max.timestamp, max.offset, true);
  return { offsets: offsets.table.unpersisted(), times: times.table.unpersisted() };
}
