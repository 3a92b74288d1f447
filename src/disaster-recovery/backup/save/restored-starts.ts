import { ZERO_UUID } from "../../../codec/model.ts";
import { ErrorCode } from "../../../kafka/protocol/error-codes.ts";
import type { TopicCopy } from "../format/manifest.ts";
import type { CutTopic } from "./cut.ts";

/**
 * False if a restore has replaced the topic, and brought deleted records back. A standby's logs cannot begin earlier again,
 * so it needs a new copy. Under the same ID, an earlier start only shows a new leader. Undefined while a start is unknown.
 */
export function keepsStarts({ topicId, partitions }: TopicCopy, { id, bounds }: CutTopic): boolean | undefined {
  if (topicId === null || id === ZERO_UUID || id === topicId) return true;
  const kept = partitions.map(({ sourceStart = 0 }, index) => {
    const now = bounds[index];
    if (sourceStart === 0) return true;
    return now?.code === ErrorCode.NONE ? now.start >= sourceStart : undefined;
  });
  return kept.includes(undefined) ? undefined : !kept.includes(false);
}
