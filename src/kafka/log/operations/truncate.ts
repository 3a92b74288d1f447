import { assert } from "../../../lib/assert.ts";
import { SegmentFiles } from "../recovery/segment-files.ts";
import { cutIn, resetLog, truncateLog, type TruncatedLog } from "../truncation.ts";
import type { LogState } from "../log-state.ts";

export interface TruncateOptions {
  /** Whether to set the records aside, if they fit. */
  readonly setsAside?: boolean;
  /** What they are set aside as. By default, the high watermark decides between "truncated" and "uncommitted". */
  readonly label?: "damaged" | "truncated";
}

export function truncateTo(
  log: LogState,
  offset: number,
  { setsAside = false, label }: TruncateOptions,
): Promise<boolean> {
  assert(offset >= 0, `${log.name} cannot be truncated to ${offset}`);
  return log.exclusively(async () => {
    if (offset >= log.endOffset) {
      log.appender.epochs.truncateFromEnd(log.endOffset);
      log.appender.saveEpochs();
      return false;
    }
    if (setsAside && log.appender.segments.sizeBytes > 0) await setAsideFrom(log, offset, label);
    else await truncate(log, truncateLog, offset);
    return true;
  });
}

export function truncateFullyAndStartAt(log: LogState, offset: number): Promise<void> {
  return log.exclusively(() => truncate(log, resetLog, offset));
}

async function setAsideFrom(log: LogState, offset: number, label: TruncateOptions["label"]): Promise<void> {
  const { disk, setAside } = log.context;
  const { topic, partition, endOffset, highWatermark } = log;
  const startOffset = Math.max(offset, log.startOffset);
  const reason = label ?? (startOffset < highWatermark ? "truncated" : "uncommitted");
  const note = { topic, partition, reason, startOffset, endOffset, highWatermark } as const;
  const whole = log.appender.segments.all.filter(({ baseOffset }) => baseOffset > offset);
  const partial = log.appender.segments.floor(offset);
  const cut = partial === undefined ? { position: 0, offset } : await cutIn(partial, offset);
  const copyBytes = (partial?.sizeBytes ?? 0) - cut.position;
  // A failover leaves such ends on many logs at once. A power cut could have taken them from the log as well.
  const isVolatile = reason === "uncommitted" && whole.length === 0 && cut.offset >= log.appender.flusher.recoveryPoint;
  await setAside.addTail(log.logDirectory, note, {
    sizeBytes: whole.reduce((sum, { sizeBytes }) => sum + sizeBytes, copyBytes),
    copyBytes,
    isDurable: !isVolatile,
    copy: async (keptIn) => {
      log.access.checkOpen();
      if (partial === undefined || copyBytes === 0) return;
      const source = new SegmentFiles(disk, log.directory.path).empty(partial.baseOffset);
      const span = { start: cut.position, end: partial.sizeBytes };
      await new SegmentFiles(disk, keptIn).copy(source, span, cut.offset, { syncs: !isVolatile });
    },
    run: async (keptIn) => {
      if (keptIn !== undefined) for (const segment of whole) if (segment.unsynced) await segment.sync();
      log.access.checkOpen();
      // A delayed deletion keeps the files open, and their space may be needed at once.
      await truncate(log, truncateLog, offset, { keptIn: whole.length > 0 ? keptIn : undefined, delayMs: 0 });
    },
  });
}

async function truncate(
  log: LogState,
  change: (log: TruncatedLog, offset: number) => Promise<void>,
  offset: number,
  { keptIn, delayMs }: { keptIn?: string | undefined; delayMs?: number } = {},
): Promise<void> {
  log.truncations++;
  const sending = log.ranges.beginTruncation();
  if (sending !== undefined) {
    await sending;
    log.access.checkOpen();
  }
  const truncated: TruncatedLog = {
    context: log.context,
    appender: log.appender,
    background: log.access.background,
    startOffset: () => log.startOffset,
    lowerCheckpoints: async (to) => {
      await log.lowerCheckpoints(to);
      log.access.checkOpen();
    },
    epochsSaved: async () => {
      await log.appender.epochsSaved();
      log.access.checkOpen();
    },
    deleteSegments: (gone) => log.deleteSegments(gone, "truncated", keptIn, delayMs),
    moveEnd: (startOffset, endOffset, producers) => {
      log.startOffset = startOffset;
      log.appender.resetEndOffset(endOffset, producers);
      log.reader.truncated();
      log.setHighWatermark(Math.min(log.highWatermark, endOffset));
    },
  };
  const startBefore = log.startOffset;
  await change(truncated, offset);
  if (keptIn !== undefined) await log.context.disk.syncDirectory(keptIn);
  // The truncation must be durable before any append, or a crash could bring back old records among the new ones.
  await log.appender.segments.active.sync();
  await log.context.disk.syncDirectory(log.directory.path);
  await log.sideFiles.truncated(log.endOffset);
  log.refreshUnstable();
  log.checkpointMax = Infinity;
  const hasCleanerMoved = log.listeners.onTruncated?.(log.appender.segments.active.baseOffset) === true;
  // An earlier log start offset or cleaner offset must not cover the next appends after a crash.
  if (hasCleanerMoved || log.startOffset !== startBefore) await log.context.saveCheckpoints(log.logDirectory);
  const misleading = log.appender.segments.all.find((segment) => segment.hasMisledLog);
  if (misleading !== undefined) log.listeners.onCorrupt?.(misleading.baseOffset);
}
