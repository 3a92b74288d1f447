import type { TopicCopy } from "../../backup/format/manifest.ts";
import { isRetentionSuspended } from "../../../kafka/marks/suspended-retention.ts";
import { currentCopies } from "../cuts.ts";
import type { CutManifest } from "../journal.ts";
import { isAnotherTopic, wasTruncated } from "./topics.ts";

export const LOSS_NOTICE =
  "The source has lost data, so the standby keeps the topics, groups, users, ACLs and quotas that have vanished with it.";

/**
 * Whether the source has lost data between two cuts, as when it returns from older disks. Whatever else it no longer has
 * may then be lost too, so its absence proves no deletion.
 */
export function showsLoss(applied: CutManifest | undefined, cut: CutManifest): boolean {
  if (applied === undefined) return false;
  const lostOffsets = applied.offsetsTopicEnds?.some((end, index) => (cut.offsetsTopicEnds?.[index] ?? 0) < end);
  if (lostOffsets === true) return true;
  const present = new Map(currentCopies(cut).map((copy) => [copy.name, copy]));
  return currentCopies(applied).some((before) => {
    const now = present.get(before.name);
    return now !== undefined && (wasRecovered(before, now) || lostRecords(cut.topics[before.number - 1], now));
  });
}

function wasRecovered(before: TopicCopy, now: TopicCopy): boolean {
  return isRetentionSuspended(now.configs) && !isRetentionSuspended(before.configs);
}

function lostRecords(earlier: TopicCopy | undefined, now: TopicCopy): boolean {
  if (earlier === undefined || earlier === now) return false;
  return wasTruncated(earlier) && !isAnotherTopic(earlier, now);
}
