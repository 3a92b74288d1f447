import type { PartitionLog } from "../log/log.ts";
import type { StateWriter } from "../protocol/share-state.ts";

/** What decides how much of a stored state still applies to a partition. */
export type LogOutline = Pick<PartitionLog, "startOffset" | "endOffset" | "endOffsetForEpoch">;

/** Up to where the log has the same records as the writer's. Like a follower, it looks for the last epoch that both have. */
export function commonEndOffset({ leaderEpoch, epochStarts }: StateWriter, log: LogOutline): number {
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
