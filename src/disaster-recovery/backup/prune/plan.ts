import { assertNever, must } from "../../../lib/assert.ts";
import { isRetentionSuspended } from "../../../kafka/marks/suspended-retention.ts";
import type { TopicSettings } from "../cluster-reads.ts";
import type { Manifest, TopicCopy } from "../format/manifest.ts";
import { hasOwnConfigs } from "../topic-configs.ts";
import { copiesBeingRestored, newestFragments } from "../unfinished-restores.ts";
import { decodeHolds, deletedBefore } from "./holds.ts";

/** Decides, without I/O, what may be pruned once `--keep` has passed. A run and its preview both follow this plan. */

export interface PruningPlan {
  /** The copies that are not listed stay as they are, and no time counts for them. */
  readonly copies: readonly Prunable[];
  /** A cluster without records may have lost them all. Time then counts, but nothing is removed. */
  readonly isPostponed: boolean;
}

export type Prunable =
  /** The copy's time begins anew. */
  | { readonly kind: "nothing"; readonly copy: TopicCopy }
  | { readonly kind: "whole-copy"; readonly copy: TopicCopy }
  /** The records before each partition's start, and those that a snapshot leaves out. */
  | { readonly kind: "obsolete-records"; readonly copy: TopicCopy; readonly starts: readonly number[] };

/**
 * For a run that found topics with these `settings`. An unfinished restore still needs its copy. A run that has
 * `selected` some topics cannot tell whether the others are being restored.
 */
export function planPruning(
  manifest: Manifest,
  settings: Iterable<TopicSettings>,
  selected: readonly string[] | undefined,
): PruningPlan {
  const substitutes = newestFragments(manifest).map(({ substitute }) => substitute);
  const neededByRestores = new Set([...copiesBeingRestored(manifest, settings), ...substitutes]);
  const copies = [...decodeHolds(manifest)].flatMap(([copy, holds]): Prunable | [] => {
    if (selected?.includes(copy.name) === false) return [];
    if (neededByRestores.has(copy)) return [];
    if (holds.some(({ kind }) => kind === "truncated-copy")) return [];
    if (!hasReliableConfigs(copy)) return { kind: "nothing", copy };
    if (copy.retiredMs !== undefined) return { kind: "whole-copy", copy };
    // The starts stay before what a changed policy has deleted, and snapshots keep the missing values.
    return { kind: "obsolete-records", copy, starts: copy.partitions.map((partition) => deletedBefore(partition)) };
  });
  return { copies, isPostponed: !manifest.topics.some(hasLiveRecords) };
}

/** After a recovery, the topic's configs may be wrong or unknown. */
export function hasReliableConfigs(topic: TopicCopy): boolean {
  return hasOwnConfigs(topic) && !isRetentionSuspended(topic.configs);
}

/** The partition's records before this offset may be pruned without a snapshot. */
export function prunableBefore(prunable: Prunable, partition: number): number {
  switch (prunable.kind) {
    case "nothing":
      return 0;
    case "whole-copy":
      return Infinity;
    case "obsolete-records":
      return must(prunable.starts[partition], "the partition's start");
    default:
      return assertNever(prunable);
  }
}

function hasLiveRecords({ retiredMs, partitions }: TopicCopy): boolean {
  if (retiredMs !== undefined) return false;
  return partitions.some(({ last, sourceStart = 0 }) => last !== undefined && last.offset >= sourceStart);
}
