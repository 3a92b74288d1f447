import * as z from "zod/mini";
import { SCHEMAS_TOPIC } from "../../../schemas/topic.ts";
import type { TopicCopy } from "../../backup/format/manifest.ts";

/**
 * A replacement's decisions are stored in the mark of its reservation, from before its first change until after its last. A
 * later run could not make them again, because the topic is gone by then, and backups have run meanwhile.
 */
export const replacementSchema = z.object({
  topic: z.string(),
  /** Of the topic that is replaced. */
  topicId: z.string(),
  /** The topic was deleted and created again, or it has lost records before its end, or it is to return to an earlier state. */
  kind: z.enum(["recreated", "emptied", "rewound"]),
  backupId: z.string(),
  directory: z.string(),
  copy: z.int(),
  /** Whether an offset means the same record in the copy and in the topic. */
  continuesCopy: z.boolean(),
  /** The time to which a rewound topic returns, or that of the last run before an emptied one lost its records. */
  timeMs: z.optional(z.number()),
  untilOffsets: z.optional(z.record(z.string(), z.int())),
  /** Whether an emptied topic lacks records behind its start, as after compaction. */
  hasHoles: z.optional(z.boolean()),
  /** It holds a Kafka Streams application's state, which returns to a backup run. */
  isStreamsState: z.optional(z.boolean()),
  /** In the copy or in the topic. */
  hasTransactions: z.boolean(),
  wholeTransactions: z.boolean(),
  /** The directory in which the topic is saved. */
  saved: z.string(),
  /** By --offset-gap. */
  chosenMargin: z.optional(z.int()),
  /** The run that goes on with it. 0.12.0 stored none. */
  owner: z.optional(z.string()),
  /** Once it is saved, a run may have asked for the topic's deletion. Once it is filled, a run may have opened the new one. */
  progress: z.optional(z.enum(["saved", "filled"])),
});

export type Replacement = z.infer<typeof replacementSchema>;

/** A registry that began anew has given out the restored schemas' ids again, so its records must not follow theirs. */
export function hasConflictingIds({ kind, topic }: Replacement): boolean {
  return kind === "recreated" && topic === SCHEMAS_TOPIC;
}

/** Whether the backup lacks records that the topic had at the time to which it returns. */
export function lacksRecordsUntil(replacement: Replacement, copy: TopicCopy): boolean {
  const { kind, continuesCopy, timeMs, hasTransactions, wholeTransactions } = replacement;
  if (kind !== "rewound" || !continuesCopy || timeMs === undefined || replacement.isStreamsState === true) return false;
  return copy.seenMs <= timeMs && !(wholeTransactions && hasTransactions);
}

/** Whether the topic's own records follow the copy's, at their offsets. */
export function keepsOwnRecords(replacement: Replacement, copy: TopicCopy): boolean {
  return replacement.kind === "emptied" || lacksRecordsUntil(replacement, copy);
}

/** The name of the topic for newer records whose partitions are unknown. */
export function separateTopicOf({ saved }: Replacement): string {
  return saved.slice(saved.lastIndexOf("/") + 1);
}

export function separationReason(replacement: Replacement): string {
  return hasConflictingIds(replacement)
    ? "their ids may be those of restored schemas"
    : "the backup does not show in which partitions their keys belong";
}
