import { syncFile } from "../../../host/durable-file.ts";
import { ignoreOperational } from "../../../lib/error.ts";
import type { LogState } from "../log-state.ts";
import { closeSegments } from "../segments/segment-deleter.ts";

export async function close(log: LogState): Promise<void> {
  await log.exclusively(async () => {
    const { segments, flusher, snapshots, producers } = log.appender;
    if (segments.active.active) segments.active.deactivate();
    segments.active.trim();
    // A log that never had a record has nothing to flush.
    if (log.endOffset > 0 || !log.skipFlushIfEmpty) {
      await flusher.flush(log.endOffset);
      log.sideFiles.saveManifest(segments.all, true);
      const { absentStart, state } = log.sideFiles;
      if (absentStart !== state.absentStart) await log.sideFiles.update({ absentStart });
      await log.sideFiles.settled();
      const snapshot = snapshots.take(producers);
      if (snapshot !== undefined) await syncFile(log.context.disk, snapshot);
      await log.context.disk.syncDirectory(log.directory.path);
    }
    log.access.state = "closed";
    await closeFiles(log);
  });
}

export function retire(log: LogState): void {
  if (log.access.isOpen) log.access.state = "retired";
}

export async function abandon(log: LogState): Promise<void> {
  retire(log);
  log.appender.hurryEpochs();
  while (log.access.busy !== undefined) await log.access.busy;
  await log.appender.queue.settled();
  // Errors from closing the files no longer matter.
  await closeFiles(log).catch(ignoreOperational);
}

async function closeFiles(log: LogState): Promise<void> {
  const { tail, segments, snapshots } = log.appender;
  log.context.producers.release(snapshots);
  tail.truncateTo(0);
  await closeSegments(log.context.scheduler, [log.deleter, ...segments.all]);
}
