import type { Logger } from "../../host/log.ts";
import type { OffsetReset } from "../config/share-group-config.ts";
import type { PartitionLog } from "../log/log.ts";
import { ErrorCode } from "../protocol/error-codes.ts";
import { UNRESOLVED_START_OFFSET, type ShareState, type StateWriter } from "../protocol/share-state.ts";
import type { Partition } from "../replication/partition.ts";
import { ShareWindow } from "./share-window.ts";

export interface Opening {
  readonly groupId: string;
  readonly partition: Partition;
  readonly offsetReset: OffsetReset;
  readonly wallMs: number;
  readonly logger: Logger;
}

/** Fits a stored state to the leader's log. */
export async function openWindow(stored: ShareState, opening: Opening): Promise<ShareWindow | ErrorCode> {
  const { groupId, partition, logger } = opening;
  if (!partition.isLeader) return ErrorCode.NOT_LEADER_OR_FOLLOWER;
  if (stored.startOffset === UNRESOLVED_START_OFFSET) {
    const startOffset = await firstStartOffset(opening);
    if (partition.log.failure !== undefined) return ErrorCode.KAFKA_STORAGE_ERROR;
    return new ShareWindow({ startOffset, stateBatches: [], redeliveries: 0 }, startOffset);
  }
  const { log } = partition;
  const validEndOffset = commonEndOffset(stored, log);
  const storedEndOffset = Math.max(stored.startOffset, (stored.stateBatches.at(-1)?.lastOffset ?? -1) + 1);
  const mayBeReplaced = stored.leaderEpoch > partition.leaderEpoch;
  if (storedEndOffset > validEndOffset && !mayBeReplaced) {
    const fields = { group: groupId, partition: log.name, from: storedEndOffset, to: validEndOffset };
    logger.warn("Moving a share group back, because the log does not have the records that it had reached", fields);
  }
  return new ShareWindow(stored, validEndOffset);
}

/** Up to where the log has the same records as the writer's. Like a follower, it looks for the last epoch that both have. */
function commonEndOffset({ leaderEpoch, epochStarts }: StateWriter, log: PartitionLog): number {
  let endOffset = log.endOffsetForEpoch(leaderEpoch)?.endOffset ?? log.endOffset;
  for (const { epoch, startOffset } of epochStarts.toReversed()) {
    const own = log.endOffsetForEpoch(epoch);
    if (own === undefined) break;
    endOffset = Math.min(endOffset, own.endOffset);
    if (own.epoch === epoch) break;
    endOffset = Math.min(endOffset, startOffset);
  }
  return endOffset;
}

async function firstStartOffset({ partition, offsetReset, wallMs }: Opening): Promise<number> {
  const { log, epochStartOffset = 0 } = partition;
  if (offsetReset === "earliest") return log.startOffset;
  // A new leader's high watermark may still be behind the old one's.
  const latest = Math.max(log.highWatermark, epochStartOffset);
  if (offsetReset === "latest") return latest;
  const found = await log.offsetForTimestamp(Math.max(0, wallMs - offsetReset.agoMs));
  return Math.min(found?.offset ?? latest, latest);
}
