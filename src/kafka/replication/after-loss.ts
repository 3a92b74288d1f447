import type { Logger } from "../../host/log.ts";
import { isFollowed } from "../log/append/followed.ts";
import { produceRules } from "../log/log-config.ts";
import type { PartitionLog } from "../log/log.ts";
import { ErrorCode, errorName } from "../protocol/error-codes.ts";
import { isInternalTopic } from "../protocol/internal-topics.ts";
import { isBeforeLoss, RECOVERY_EPOCH_STEP } from "../protocol/loss-epochs.ts";
import { buildEndTxnMarker } from "../records/control.ts";
import { gapMarker, OFFSET_GAP } from "../records/gap-marker.ts";
import type { Partition } from "./partition.ts";

/** What a new leader does after a loss, in the turn in which it becomes the leader, so that no request comes first. */

/** Whether a recovery may have ordered a gap that the log lacks. The last offset may be the first of the gap's two markers. */
export function mayAwaitGap({ epochs, endOffset }: PartitionLog, leaderEpoch: number): boolean {
  if (leaderEpoch < RECOVERY_EPOCH_STEP) return false;
  const written = epochs.findLast(({ startOffset }) => startOffset < endOffset - 1);
  return leaderEpoch - (written?.epoch ?? 0) >= RECOVERY_EPOCH_STEP;
}

/** A standby's topic must keep its source's offsets, and the old formats have no markers. */
export function takesGap({ topic, config }: PartitionLog): boolean {
  return !isInternalTopic(topic) && !isFollowed(config) && !produceRules(config, "coordinator").hasOldFormat;
}

/** Gives up the offsets from the log's end to `orderedEnd`, or as many as a lost log or a lost end may have had. */
export function skipOffsets(partition: Partition, orderedEnd: number, wallMs: number, logger: Logger): void {
  const { log } = partition;
  const { name, sideFiles, endOffset: from } = log;
  // A crash may have left the first of the gap's two markers.
  const replacesLostLog = sideFiles.state.awaitsGap === true && from <= 1;
  if (replacesLostLog && !takesGap(log)) void log.guarded(() => sideFiles.update({ awaitsGap: undefined }));
  const gapEnd = Math.max(orderedEnd, replacesLostLog ? OFFSET_GAP : 0, sideFiles.state.gapEnd ?? 0);
  if (from >= gapEnd || !takesGap(log)) return;
  // The first marker makes the new epoch begin at `from` on every replica. One that returns with lost records truncates there.
  for (const to of new Set([from + 1, gapEnd])) {
    const options = { origin: "coordinator", inSyncMin: 0, offset: to - 1 } as const;
    const appended = partition.append(gapMarker(from, to, Math.floor(wallMs)), options, () => undefined);
    if (appended.kind === "refused")
      return logger.error("Failed to skip the offsets of lost records", {
        partition: name,
        error: errorName(appended.error),
      });
  }
  logger.warn("Skipped the offsets that lost records may have had", { partition: name, from, to: gapEnd });
}

/** The partition goes on from another leader's log, which may have the records that this one's repair gave up. */
export function forgetGap(log: PartitionLog): void {
  if (log.sideFiles.state.gapEnd !== undefined) void log.guarded(() => log.sideFiles.update({ gapEnd: undefined }));
}

/**
 * Carries out a recovery's order to abort the transactions that were open where the partition lost its end. Their markers may
 * have been lost, and their producers' next markers would then decide them. If these markers are lost too, the next
 * leader writes them again.
 */
export function abortTransactionsBeforeLoss(partition: Partition, wallMs: number, logger: Logger): void {
  const { log, leaderEpoch } = partition;
  const { epochs } = log;
  const precedesLoss = (offset: number): boolean => {
    const written = epochs.findLast(({ startOffset }) => startOffset <= Math.max(offset, log.startOffset));
    return written !== undefined && isBeforeLoss(written.epoch, leaderEpoch);
  };
  if (!precedesLoss(log.lastStableOffset)) return;
  const open = [...log.producers.values()].filter(
    ({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0 && precedesLoss(currentTxnFirstOffset),
  );
  for (const { producerId, epoch, coordinatorEpoch, currentTxnFirstOffset, lastOffset } of open) {
    const fields = { partition: log.name, producerId, firstOffset: currentTxnFirstOffset, lastOffset };
    const report = (error: ErrorCode): void => {
      if (error === ErrorCode.NONE)
        logger.warn(
          "Aborted a transaction that was open when its partition lost records; if it was committed, send its records again",
          fields,
        );
      else
        logger.error("Failed to abort a transaction that was open when its partition lost records", {
          ...fields,
          error: errorName(error),
        });
    };
    const marker = buildEndTxnMarker(producerId, epoch, { committed: false, coordinatorEpoch, timestamp: wallMs });
    const appended = partition.append(marker, { origin: "coordinator", inSyncMin: 0 }, report);
    if (appended.kind === "refused") report(appended.error);
  }
}
