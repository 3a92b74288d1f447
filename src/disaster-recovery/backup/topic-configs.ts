import { hasRestoreMark } from "../../kafka/marks/marks.ts";
import { hasLostConfigs, LOST_CONFIGS, resumeRetention } from "../../kafka/marks/suspended-retention.ts";
import type { TopicCopy } from "./format/manifest.ts";

/** Which of a topic's stored configs a restore sets. */

export type Configs = Readonly<Record<string, string>>;

/** They name the source's brokers, or would turn the restored batches into an old format, or make the topic read-only. */
const NEVER_RESTORED =
  /^((leader|follower)\.replication\.throttled\.replicas|message\.format\.version|odradek\.standby)$/;

export function restorableConfigs(copy: Pick<TopicCopy, "configs" | "replicationFactor">, replicas: number): Configs {
  const own = Object.fromEntries(Object.entries(copy.configs).filter(([key]) => !NEVER_RESTORED.test(key)));
  if (replicas < copy.replicationFactor && Number(own["min.insync.replicas"]) > replicas)
    own["min.insync.replicas"] = String(replicas);
  // Otherwise the restored topic would count as unfinished for ever.
  if (hasRestoreMark(own)) own["retention.bytes"] = "-1";
  return withoutLagConflict(own);
}

/**
 * The two compaction lags may conflict if one was a default. Brokers refuse that in a topic's own configs, and the minimum
 * wins anyway. So this raises the maximum.
 */
function withoutLagConflict(configs: Configs): Configs {
  const minLag = configs["min.compaction.lag.ms"];
  const conflicts = minLag !== undefined && Number(minLag) > Number(configs["max.compaction.lag.ms"]);
  return conflicts ? { ...configs, "max.compaction.lag.ms": minLag } : configs;
}

export function hasCompaction(configs: Configs | undefined): boolean {
  return configs?.["cleanup.policy"]?.includes("compact") === true;
}

export function hasDeletion(configs: Configs): boolean {
  return configs["cleanup.policy"]?.includes("delete") === true;
}

export function effectiveConfigs({ configs, inherited }: Pick<TopicCopy, "configs" | "inherited">): Configs {
  return { ...inherited, ...configs };
}

export function wasDescribed({ configs, inherited }: Pick<TopicCopy, "configs" | "inherited">): boolean {
  return Object.keys({ ...configs, ...inherited }).length > 0;
}

/** False if no run could read the configs, or if those that it read were put there by a recovery or a restore. */
export function hasOwnConfigs(copy: Pick<TopicCopy, "configs" | "inherited">): boolean {
  const areStandIns = hasLostConfigs(copy.configs) || hasRestoreMark(copy.configs);
  return wasDescribed(copy) && !areStandIns;
}

/** The configs that somebody chose for the topic, without what a recovery has made of them. */
export function chosenConfigs(configs: Configs): Configs {
  if (!hasLostConfigs(configs)) return resumeRetention(configs);
  return resumeRetention(
    Object.fromEntries(Object.entries(configs).filter(([key, value]) => LOST_CONFIGS[key] !== value)),
  );
}
