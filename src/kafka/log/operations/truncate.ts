import { assert } from "../../../lib/assert.ts";
import { makeDirectoryDurably } from "../../../host/durable-directory.ts";
import { resetLog, truncateLog, type TruncatedLog } from "../truncation.ts";
import type { LogState } from "../log-state.ts";

export function truncateTo(log: LogState, offset: number, setsAside: boolean): Promise<boolean> {
  assert(offset >= 0, `${log.name} cannot be truncated to ${offset}`);
  return log.exclusively(async () => {
    if (offset >= log.endOffset) {
      log.appender.epochs.truncateFromEnd(log.endOffset);
      log.appender.saveEpochs();
      return false;
    }
    await (setsAside && log.appender.segments.sizeBytes > 0
      ? setAsideFrom(log, offset)
      : truncate(log, truncateLog, offset));
    return true;
  });
}

export function truncateFullyAndStartAt(log: LogState, offset: number): Promise<void> {
  return log.exclusively(() => truncate(log, resetLog, offset));
}

function setAsideFrom(log: LogState, offset: number): Promise<void> {
  const { disk, setAside } = log.context;
  const { topic, partition, endOffset, highWatermark } = log;
  const startOffset = Math.max(offset, log.startOffset);
  const reason = startOffset < highWatermark ? "truncated" : "uncommitted";
  const note = { topic, partition, reason, startOffset, endOffset, highWatermark } as const;
  return setAside.add(log.logDirectory, note, async (keptIn) => {
    await makeDirectoryDurably(disk, keptIn);
    for (const segment of log.appender.segments.all)
      if (segment.baseOffset > offset && segment.unsynced) await segment.sync();
    log.access.checkOpen();
    await truncate(log, truncateLog, offset, keptIn);
  });
}

async function truncate(
  log: LogState,
  change: (log: TruncatedLog, offset: number) => Promise<void>,
  offset: number,
  keptIn?: string,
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
    directory: log.directory.path,
    keptIn,
    deleteSegments: (gone) => log.deleteSegments(gone, "truncated", keptIn),
    moveEnd: (startOffset, endOffset, producers) => {
      log.startOffset = startOffset;
      log.appender.resetEndOffset(endOffset, producers);
      log.reader.truncated();
      log.setHighWatermark(Math.min(log.highWatermark, endOffset));
    },
  };
  await change(truncated, offset);
  if (keptIn !== undefined) await log.context.disk.syncDirectory(keptIn);
  // The truncation must be durable before any append, or a crash could bring back old records among the new ones.
  await log.appender.segments.active.sync();
  await log.context.disk.syncDirectory(log.directory.path);
  await log.gaps.truncated(log.appender.segments.active.baseOffset);
  log.checkpointMax = Infinity;
  log.listeners.onTruncated?.(log.appender.segments.active.baseOffset);
  // The log start offset and the cleaner's offset may have moved back, and must not cover the next appends.
  await log.context.saveCheckpoints(log.logDirectory);
}
