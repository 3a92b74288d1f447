import { isInternalTopic } from "../protocol/internal-topics.ts";
import { batchIsControl, batchMagic, wholeBatchSize } from "../records/batch.ts";
import type { FollowedReplica } from "./ports.ts";

/** Whether a follower's disk is too full for `bytes` more. Internal topics may use all of the reserve. */
export function lacksRoom({ topic, log: { reserve } }: FollowedReplica, bytes = 0): boolean {
  return reserve !== undefined && (reserve.stopsFollowers || !reserve.fits(bytes)) && !isInternalTopic(topic);
}

/** The transaction markers at the start of `records`. A full follower takes them, so that transactions can end. */
export function leadingMarkers(records: Buffer): Buffer {
  let at = 0;
  for (;;) {
    const size = wholeBatchSize(records, at, records.length);
    if (size <= 0 || batchMagic(records, at) < 2 || !batchIsControl(records, at)) return records.subarray(0, at);
    at += size;
  }
}
