import type { Logger } from "../../host/log.ts";
import { ErrorCode, errorName } from "../protocol/error-codes.ts";
import { isBeforeLoss } from "../protocol/loss-epochs.ts";
import { buildEndTxnMarker } from "../records/control.ts";
import type { Partition } from "./partition.ts";

/**
 * Carries out a recovery's order to abort the transactions that were open where the partition lost its end. Their markers may
 * have been lost, and their producers' next markers would then decide them. Call it in the turn in which the replica becomes
 * the leader, so that no request comes first. If these markers are lost too, the next leader writes them again.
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
