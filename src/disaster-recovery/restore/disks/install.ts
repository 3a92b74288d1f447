import type { Disk } from "../../../host/disk.ts";
import { replaceTextFile } from "../../../host/durable-file.ts";
import {
  formatLeaderEpochs,
  readLeaderEpochs,
  readTextFile,
  withOffsets,
} from "../../../kafka/log/files/checkpoint.ts";
import {
  CLEAN_SHUTDOWN_FILE,
  CLEANER_FILE,
  HIGH_WATERMARK_FILE,
  LEADER_EPOCH_FILE,
  LOG_START_FILE,
  parseSegmentFile,
  RECOVERY_POINT_FILE,
} from "../../../kafka/log/files/names.ts";
import { readLogEnd } from "../../recover/broker-disks.ts";
import { nameOf } from "../../recover/elections.ts";
import { discardStaged, namesIn, readSeal, stagedPath, stagingPath } from "./staging.ts";
import { restoreError, type PlacedLog, type Seal } from "./steps.ts";

/** Moves the logs of `run` into place, and then lets the broker start. It may be cut off anywhere and repeated. */
export async function install(disk: Disk, logDirs: readonly string[], run: string): Promise<void> {
  for (const logDirectory of logDirs) {
    const seal = await readSeal(disk, logDirectory);
    if (seal?.run === run) await installIn(disk, logDirectory, seal);
  }
  for (const logDirectory of logDirs) {
    if ((await disk.stat(stagingPath(logDirectory))) === undefined) continue;
    await discardStaged(disk, logDirectory, new Set());
    await disk.removeDirectory(stagingPath(logDirectory));
    await disk.syncDirectory(logDirectory);
  }
}

async function installIn(disk: Disk, logDirectory: string, { selection, logs }: Seal): Promise<void> {
  const waiting = logs.filter((log) => disk.statSync(stagedPath(selection, log)) !== undefined);
  await writeCheckpoints(
    disk,
    logDirectory,
    waiting.filter(({ isAppended }) => !isAppended),
  );
  for (const log of waiting) {
    const [staged, target] = [stagedPath(selection, log), `${logDirectory}/${nameOf(log)}`];
    if (log.isAppended) await appendSegments(disk, log, staged, target);
    else {
      await requireEndAtMost(disk, target, 0);
      await disk.removeDirectory(target);
      await disk.rename(staged, target);
    }
  }
  await disk.syncDirectory(logDirectory);
}

/** All records are durable and committed. The log starts at its first segment, and the cleaner has yet to read it. */
async function writeCheckpoints(disk: Disk, logDirectory: string, logs: readonly PlacedLog[]): Promise<void> {
  if (logs.length === 0) return;
  const ends = new Map(logs.map((log) => [log, log.endOffset]));
  const removals = new Map(logs.map((log) => [log, undefined]));
  for (const [name, changes] of [
    [RECOVERY_POINT_FILE, ends],
    [HIGH_WATERMARK_FILE, ends],
    [LOG_START_FILE, removals],
    [CLEANER_FILE, removals],
  ] as const) {
    const path = `${logDirectory}/${name}`;
    await replaceTextFile(disk, logDirectory, name, withOffsets(await readTextFile(disk, path), path, changes));
  }
}

/** The log keeps its own checkpoints and producer snapshots, as it does when a broker appends. */
async function appendSegments(disk: Disk, log: PlacedLog, staged: string, target: string): Promise<void> {
  for (const name of (await namesIn(disk, staged)).toSorted()) {
    const file = parseSegmentFile(name);
    if (file === undefined || file.kind === "snapshot") continue;
    if (file.kind === "log") {
      await requireEndAtMost(disk, target, file.offset);
      // A power loss must not keep this segment without the one before it.
      await disk.syncDirectory(target);
    }
    await disk.rename(`${staged}/${name}`, `${target}/${name}`);
  }
  await disk.syncDirectory(target);
  // A broker completes a missing or outdated epoch file from the batches, but only with epochs above the last one in it.
  const hasEpochFile = (await disk.stat(`${target}/${LEADER_EPOCH_FILE}`)) !== undefined;
  const wasStoppedCleanly = (await disk.stat(`${log.logDirectory}/${CLEAN_SHUTDOWN_FILE}`)) !== undefined;
  if (!hasEpochFile || !wasStoppedCleanly) return;
  const epochs = await readLeaderEpochs(disk, target);
  epochs.assign(log.leaderEpoch, log.startOffset);
  await replaceTextFile(disk, target, LEADER_EPOCH_FILE, formatLeaderEpochs(epochs.entries));
}

async function requireEndAtMost(disk: Disk, directory: string, offset: number): Promise<void> {
  if ((await readLogEnd(disk, directory)).offset <= offset) return;
  throw restoreError(
    `${directory} has got records since the plan was made, and a restore never overwrites. ` +
      "Move it out of the log directory, and run the command again",
  );
}
